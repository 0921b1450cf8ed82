// Package operator runs the administrative operations of a plan, with the code of the real commands
// (docs/internals/design/simulator.md#structure).
//
//	plan's lines --> Operator --starts--> process: server/backup, server/admin, ...
//	                    |                    |  process.Runtime: coroutines on the simulated clock
//	                    v                    |  admin.Router ------> the plan's cluster, or a new one
//	                 Report --> checker      |  objectstore.Store -> the location of the backups, in memory
//
// Each line starts one command, as a process of its own, and by default the next line waits for its end. A command may
// be killed, interrupted, repeated or run twice at once (fault.Op.Mishap). The operator expects nothing of a command,
// and only records what it has reported and done. A checker verifies that at the end of the run.
//
// The operator loses data only in topics of its own, but its backups and moves concern all topics. A restore fills
// another cluster, and so does the standby, whose broker runs server/mirror/standby. Each of those has one broker.
//
// It does not run franz-go, or the parsing of flags and the output of cmd/highwater.
//
// The caller of world.Run passes the result of For, so that a test which has no operator does not compile the commands.
// Start with operator.go, then process.go, backups.go and check.go.
package operator
