// Package fetchsize adapts the size of fetch responses to a slow link. With a fixed size, a response that cannot arrive
// before its timeout would be requested again for ever.
//
//	largest --- overdue or timed out ---> smallest
//	        <--- responses in good time --
//
// The caller measures each request, and asks its Limit for the size of the next. The package reads no clock, and knows
// nothing of memory or rate limits.
package fetchsize
