// Package lifecycle tracks the state of one broker incarnation from startup to shutdown.
//
//	Starting --> Recovering --> Registering --> Running --> Stopping --> Stopped
//	    |            |               |             |            |
//	    +------------+---------------+-------------+------------+----> Stopped (refused to start, or disk failure)
//
// Each incarnation registers with a new ID, so that its actions cannot be confused with an earlier one's (REPL16).
//
// Invariants:
//
//	Y-1  States are entered in the order above. Only a failure or a shutdown skips states.
//
// Heartbeats, fencing and controlled shutdown are implemented in core/broker and core/controller/active.
package lifecycle
