// Package selfcheck schedules the checks with which a broker finds out, before it matters, whether its next connection
// and its next start would work (docs/internals/design/cluster.md#health-checks).
//
//	Poll, once a second ------------------+
//	Refresh, for /syncz and the status ---+--> one goroutine per check --> problems --> condition.Table
//
// A check may block on a file system or a server. It then occupies one goroutine, callers wait for it only for a
// limited time, and the delay becomes a problem itself.
//
// The package checks nothing itself: server/node supplies the checks.
package selfcheck
