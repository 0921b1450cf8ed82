// Package broker assembles a broker's state machines into workers, one per thread, and implements the metadata
// manager.
//
//	            Step(event)                              effects: disk, responses, halt
//	                |                                                     ^
//	                v                                                     |
//	+---------------------------- worker 0 -----------------------------------+
//	|  router 0 <--- requests and disconnects of its connections              |
//	|    |  ^             local messages are delivered in FIFO order          |
//	|    v  |             within the step                                     |
//	|  shard 0  <--- disk completions of its store                            |
//	|    |  ^                                                                 |
//	|    v  |                                                                 |
//	|  metadata manager <--- disk completions, requests from other brokers    |
//	|    metadata log + image + controller + lifecycle                        |
//	+-------------------------------------------------------------------------+
//	        |  ^        messages between workers go through the I/O layer,
//	        v  |        in FIFO order for each pair of workers
//	+------------ worker 1 ------------+ +------------ worker 2 ------------+
//	|        router 1, shard 1         | |        router 2, shard 2         | ...
//	+----------------------------------+ +----------------------------------+
//
// There is one worker per shard. Each connection stays with one router, which sends requests to the shards of all
// workers.
//
// At startup every store is opened (startup.go). A broker with an empty directory joins or bootstraps a cluster
// (bootstrap.go). The metadata manager then joins the quorum and applies committed records. Once it has caught up and
// the shards have recovered, it registers with the active controller, which bumps the leader epoch of every partition
// it leads (registration.go). It publishes the resulting image to the shards, then to the routers, which start
// serving.
//
// At shutdown a cluster member first moves its leaderships away (controlled_shutdown.go). Then the shards stop, then
// the metadata store (shutdown.go).
//
// A controller request such as CreateTopics goes from a router to the metadata manager and on to the local or remote
// active controller (metadata_forward.go), which decides it against the committed image (core/controller/active). The
// quorum commits the records, and this broker applies them (metadata_apply.go) and publishes the new image
// (metadata_publish.go). Only then does the client get its response, so the topic is usable on any connection to this
// broker. In a large cluster, the deciding, applying and publishing run as tasks on other threads (wait.TaskSlot).
//
// Every broker sends the active controller heartbeats (heartbeat.go), which name the brokers that it cannot reach
// (links.go) and carry its load (load_report.go). It also runs a controller of its own, which acts while the broker
// leads the quorum (active_controller.go).
//
// Resharding is an offline step before startup (reshard.go). A broker can also gain empty shards (layout.go) and
// replace a damaged one (rebuild.go), and it reopens its stores after a write error (reopen.go).
//
// Invariants:
//
//	K-1  A broker with a new directory takes no part in the quorum until its cluster ID is durable.
//	     (by construction)
//	K-2  Only committed records are applied, in offset order, from the bytes that were appended or read.
//	     (by construction)
//	K-3  A controller request gets its response only after its records are committed, every affected shard has
//	     applied them, and every router has adopted the image. Routers never get an image before the shards.
//	K-4  A halted worker does nothing further.
//	K-5  Batches received in one turn share a group commit: every store owner stepped in a turn is notified of its
//	     end, unless it has no work left.
//	K-6  A broker refuses to start unless its ID and its stores, apart from added ones, match its registration, or
//	     none of its stores is registered.
//	K-7  No partition log has a leader epoch that is missing from the metadata log, because shards learn only of
//	     durable epochs. If one does, the broker refuses to start, on every attempt.
//	K-8  The metadata store never records a later shard incarnation than the shard itself. A shard that is behind is
//	     a stale copy and is not opened. A shard serves only after its incarnation is recorded.
//	K-9  Controlled shutdown stops the shards only when all local state machines know the new leaders, a majority of
//	     voters is unreachable, or the timeout expires.
//	K-20  A broker registers only with a shard count that has every shard to which its replicas are assigned.
//	      (by construction)
//	K-21  A damaged shard is replaced only while other brokers lead all its partitions. (by construction)
//	K-22  A broker reopens its stores only through recovery, and never sooner than its backoff allows.
//	K-23  ImageConfirmed follows an image that has every election from before its request, unless a majority of the
//	      voters is not running or, for a shard, the peers have shown that the cluster has no controller.
//	K-30  A broker expires nothing by a time that only its own clock has reached, and dates nothing earlier than all
//	      the other clocks that it has read.
//
// Start reading at worker.go, then metadata_manager.go.
package broker
