// Package world is the deterministic simulator. It runs a plan's nodes, disks, clients and network on one simulated
// clock and one goroutine.
//
//	           +-------------------------- World ---------------------------+
//	plan ----> |  event queue, ordered by (time, random tie-break, ID)      | ----> Result: digest, history,
//	           |     |                                                      |       verdict
//	           |     v                                                      |
//	           |  client --bytes--> netsim --bytes--> node <--netsim--> other nodes
//	           |                                       | net/conn, net/peer, server/api
//	           |                                       v                    |
//	           |             worker inbox ---turn---> core/broker worker    |
//	           |                ^    ^                     | effects        |
//	           |                |    +------ sim/disk <----+--> responses   |
//	           |                +-- other workers <--------+                |
//	           +------------------------------------------------------------+
//
// A node runs the production code: net/conn for framing, server/api for the protocol and core/broker for the logic.
// The world replaces only the I/O layer. Each worker has its own inbox and timer, as if it ran on its own thread. A
// turn is one iteration of its event loop: the clock is read once, and every event but the last has More set. Disk
// operations complete in any order, and ticks fire at or shortly after NextDeadline. Messages between two workers
// arrive in order, after a random delay.
//
// Each node has its own disk and clocks. Several nodes form a cluster, whose brokers are the voters of one metadata
// quorum.
//
// A run has these phases:
//
//	chaos   clients work while faults are injected
//	heal    faults stop, crashed nodes restart, clients finish, metadata converges and replicas catch up
//	        (with fault.Header.Outage, the liveness phase follows, and then the heal phase again: a minority of the
//	        brokers stays broken while canary clients must progress; see feature_outage.go)
//	stop    clean shutdown, then a power loss that drops all unflushed data (there must be none)
//	rejoin  clusters only: the restarted nodes converge again; Header.NoFinalRestart skips stop and rejoin
//	read    a final client reads every log, once the brokers have forgotten the failed reads of the object store
//
// A crash happens at the injection point named by the fault's trigger, and the node's next action is not executed.
// The disk keeps what would survive a kill or a power loss, and connections close or go silent. The node later
// restarts from its disk alone.
//
// Optional parts of a run, such as consumer groups or tiered storage, implement the interface in feature.go. Each has
// its own feature_*.go file and state.
//
// The world records what happens to the partitions in a ledger (facts.go), and each fault issues waivers when it takes
// effect (waivers.go). Checkers attach through Hooks and pass their violations to World.Report, which ends the run
// unless a waiver matches. The world itself checks for panics and failed assertions, protocol violations, liveness and
// unexpected halts. It also checks that, when a produce response is sent, the acknowledged batch is durable on the
// leader and, for acks=all, on min.insync.replicas disks.
//
// Every random value is a hash of the plan's seed and the value's purpose. A run does not depend on the real clock,
// the environment or map order, so a plan always produces the same digest.
//
// External runs the same nodes without a plan: its caller supplies the clock, the clients and the faults.
//
// Start with world.go, then phase.go, node.go, worker.go and step.go. Cluster support is in quorum.go, replicas.go,
// bad_disk.go, peer_conn.go and net_partition.go.
package world
