// Package controller implements the controller's decisions: it turns requests into metadata records.
//
//	request ----> Controller ----> records ----> metadata log ----> commit ----> Image
//	                  ^     \----> response (held until the records are committed)
//	                  |
//	                Image: committed metadata, plus earlier decisions of the same batch
//
// Its only state is a cache: a decision depends only on the image, the request and the random source. The caller,
// core/controller/active, keeps one batch in flight, applies each decision to a draft image before requesting the
// next, and responds only after the batch is committed.
//
// A broker is active if it is registered, not fenced and not in controlled shutdown. The ELR is the set of eligible
// leader replicas (KIP-966).
//
// Invariants:
//
//	C-1  A decision's records apply cleanly to the image that it was based on (M-3).
//	C-2  A topic ID is never zero, reserved or reused.
//	C-3  A registration bumps the leader epoch of every partition that the broker leads before it is acknowledged
//	     (REPL16). Registering the same incarnation again changes nothing.
//	C-4  Producer ID blocks never overlap.
//	C-5  No record removes a partition from a topic. (by construction)
//	C-6  A request changes a resource's configuration atomically, and only to values valid at topic creation.
//	C-7  A leader is unfenced and in the ISR. A partition has a leader whenever an electable replica is active,
//	     except for C-23.
//	C-8  Every member of the ISR or ELR (KIP-966) has all committed records.
//	C-9  An ISR proposal is accepted only with the current leader and partition epochs, and only if its members
//	     still have the broker epochs that the leader saw.
//	C-10  If the controller fails over between the batches of a fencing or registration, the remaining changes
//	      are made when the broker is next fenced, is unfenced, or retries.
//	C-11  A new partition's replicas span as many racks as possible, and leaders are spread evenly (KIP-36).
//	C-12  A reassignment removes an ISR or ELR member only when min.insync.replicas others are in sync. It completes
//	      only when the added replicas are in sync or, if it lowers the replication factor, when all that remain are.
//	C-13  Automatic rebalancing elects a preferred leader only after it has been stable for some time.
//	C-14  Automatic replication of an internal topic only adds replicas, and never changes or undoes an operator's
//	      reassignment. (by construction)
//	C-15  A broken link moves a leadership only to an ISR or ELR member, and never leaves a partition leaderless.
//	C-16  The controller's own moves keep the replication factor, drop no added replica that is electable, and never
//	      change an operator's reassignment.
//	C-20  No new replica is placed in a cordoned directory (KIP-1066). (by construction)
//	C-21  A move between shards changes neither the ISR nor the ELR. Each of its steps starts a leader epoch.
//	C-22  A handover names an ISR or ELR member other than the leader.
//	C-23  An ELR member does not replace a broker that has stopped cleanly with uncommitted acks=1 records, unless
//	      that broker returns without them or an operator decides so.
//
// A new partition's active replicas form its ISR, and the first one leads (create_topics.go). The leader then
// requests each ISR shrink or expand (alter_partition.go). A broker loses its leaderships and ISR memberships when it
// is fenced (fence.go) or stops (controlled_shutdown.go), and takes over leaderless partitions when it returns
// (register.go). partition_change.go derives the leader, ISR and ELR in all these cases. reassign.go and
// elect_leaders.go handle reassignments and preferred and unclean elections. links.go moves
// leaderships away from brokers that others cannot reach. heal.go builds the records for core/controller/heal.
//
// The package does no I/O, has no clock, and does not balance by load.
//
// Start with controller.go and create_topics.go. partition_change.go can be read on its own.
package controller
