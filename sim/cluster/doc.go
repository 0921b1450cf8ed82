// Package cluster is a simulated Highwater cluster: hosts, their disks, the network and an object store, on one
// simulated clock and one goroutine. It has no plan, no workload and no checkers. Its caller supplies the configuration
// of the brokers, the clients and the faults.
//
//	             +------------------------- Cluster -------------------------+
//	Schedule --> |  event queue, ordered by (time, random tie-break, ID)     | --> Hooks, Ledger
//	             |     |                                                     |
//	Dial,    --> |  Link --bytes--> netsim --bytes--> node <--netsim--> other nodes
//	Accept       |                                     | net/conn, net/peer, server/api
//	             |                                     v                     |
//	Inject   --> |           worker inbox ---turn---> core/broker worker     | --> Outcome
//	             |              ^    ^                     | effects         |
//	             |              |    +------ sim/disk <----+--> responses    |
//	             |              +-- other workers <--------+                 |
//	             +-----------------------------------------------------------+
//
// A node runs the production code: net/conn for framing, server/api for the protocol and core/broker for the logic.
// The cluster replaces only the I/O layer. Each worker has its own inbox and timer, as if it ran on its own thread. A
// turn is one iteration of its event loop: the clock is read once, and every event but the last has More set. Disk
// operations complete in any order, and ticks fire at or shortly after NextDeadline. Messages between two workers
// arrive in order, after a random delay.
//
// A crash happens at an injection point or between two events, and the node's next action is not executed. The disk
// keeps what would survive a kill or a power loss, and connections close or go silent. The node later restarts from its
// disk alone.
//
// The cluster records what happens to the partitions in a ledger (recorder.go), and each fault issues waivers when it
// takes effect (waivers.go). Checkers attach through Hooks, count their cases with Count and Exempt, and pass their
// violations to Report, which fails the cluster unless a waiver matches (checks.go). The cluster itself checks only
// what it needs to keep running: panics and failed assertions, halts that no fault explains, leaked buffers, and that
// it converges when the caller waits for that.
//
// Every random value is a hash of the seed and the value's purpose. A cluster does not depend on the real clock, the
// environment or map order, so the same calls always produce the same digest.
//
// Start with config.go and cluster.go, then node.go, worker.go, step.go and inject.go.
package cluster
