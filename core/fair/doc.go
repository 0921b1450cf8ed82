// Package fair divides a limited resource among principals, so that none of them can take all of it
// (docs/internals/design/coordinators.md#shared-pools).
//
// A principal may hold a percentage of what the other principals leave. With a share of 75:
//
//	|<------------------------- limit ------------------------->|
//	|   others   |     75%: this principal may hold     |  25%  |
//
// The owner of a resource keeps a Pool. It asks Admit before a principal takes more, and calls Add for every change.
// The rule needs no list of principals, and the next principal finds a part of the pool free.
//
// Invariants:
//
//	FA-1  A principal releases no more than it holds.
//
// The package does not wait, evict or lock: each owner does that in the way that suits its resource. Start reading at
// pool.go.
package fair
