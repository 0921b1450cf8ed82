// Package fault defines and generates plans. A plan is the configuration, client operations and faults of one
// simulated run, as text that can be edited, minimized and replayed.
//
//	seed --Generate--> Plan --Write--> JSON lines --Read--> Plan --world.Run--> digest, history, verdict
//	                     |                                   ^
//	                     +---- the shrinker deletes lines ---+
//
// Generation and execution are separate, so a saved plan survives changes to the generator, and deleting a line does
// not change the others. The remaining randomness of a run (delays, torn sectors, tie-breaks) is derived by key from
// the seeds in the plan.
//
// A plan has four kinds of line:
//
//	{"line":"header", ...}   format, seed, profile, label, topics, clients, sizes, delays
//	{"line":"op", ...}       one client operation; each client runs its own in order
//	{"line":"fault", ...}    a fault and its trigger
//	{"line":"verdict", ...}  the result, if the plan has been run
//
// A trigger is a logical condition rather than a time: "on node 0, before the third durable write reaches the disk".
// If the condition is not met by event number Trigger.Event, the fault fires then. A fault that never fires is
// reported as stale.
//
// Faults are grouped into families. Each family is enabled independently and has its own random stream.
//
// Start with plan.go, then trigger.go and generate.go.
//
// # Stable API
//
// A test outside this module starts from [Cluster], which tunes the simulator, and adds operations and faults. It may
// rely on Cluster, [Read], [Write], [Producer], [Consumer], [Admin], the Role constants, the actions that are declared
// with [DoKill], [Point] and its constants, and [Verdict]. The comments of [Plan], [Header], [Topic], [Client], [Op],
// [Fault] and [Trigger] list their stable fields and methods. Everything else may change in any release; see
// docs/using/go-packages.md.
package fault
