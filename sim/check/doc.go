// Package check verifies the invariants that a simulated run must satisfy under any faults. Each checker observes the
// run through world.Hooks:
//
//	hooks                  file             subject                                  invariants
//	OnStepped, OnStopped   quorum.go        the metadata log on all nodes            O35 O36 O37 O38
//	OnStepped              replicas.go      replica state during the run             O3 O4 O7
//	OnHealed, OnStopped    convergence.go   replica logs at the end of the run       O17
//	OnEvent, OnReply       idempotence.go   responses to idempotent producers        O11
//	OnEvent, OnReply       configs.go       partition counts and configs             O30 O31 O32
//	OnEvent, OnReply       topics.go        visibility of created topics             O26
//	OnReply                fetch_size.go    size of fetch responses                  O25
//	OnEvent, OnReply       timeout.go       how long requests wait                   O34
//	OnEvent, OnEffect      resources.go     pinned memory and bytes read             O41 O42
//	OnBoot                 recovery.go      recover(recover(disk)) = recover(disk)   O22
//	OnEvent, OnRecovered   restart.go       log contents across restarts             O1 O10 O22 O24
//	OnEnd                  history.go       client history, checked directly         O1 O2 O5 O11 O14 O15 O24
//	OnEnd                  history.go       linearizability search, in windows       O2-search
//
// The first violation fails the run, with the invariant's number and a description. If an assertion in the core
// fails, during the run or while recovering a disk copy, it is reported under the core's own number.
//
// Invariants, in addition to those of linearizability/check:
//
//	O1         The final reader reaches the end of every log. A log is reported as damaged only if a fault
//	           damaged it.
//	O3         Within one process, a partition's high watermark never decreases. O14 covers what clients see.
//	O4         Any two replicas have identical batches at the offsets that both consider committed.
//	O5         A batch acknowledged with acks=1 is either at its acknowledged offset or absent.
//	O7         At most one process leads a partition in each leader epoch, and no process returns to an older
//	           epoch.
//	O10        A batch that a recovery did not find never reappears, unless a client sent it again.
//	O11        A retried batch is acknowledged at its original offset. A producer's last five batches are never
//	           rejected with DUPLICATE_SEQUENCE_NUMBER.
//	O17        After the final shutdown, in-sync replicas have byte-identical logs.
//	O18        Within 20 seconds without faults or writes, every partition has a leader, its whole log is
//	           committed, and every replica is in sync and caught up, unless replication is still making
//	           progress (sim/world).
//	O22        Recovery yields the same logs when it is repeated, killed midway, or followed by a kill or power
//	           loss (WAL9, WAL10). A power loss during recovery preserves at least what was durable before.
//	           Whatever one recovery found, the next finds too or reports as damaged. The log start offset
//	           never decreases.
//	O24        A recovered log has no gap below its high watermark.
//	O27        A broker that refuses to start because some of a store's files are stale leaves that store
//	           unmodified. Once the current files are restored, no data is missing (sim/world).
//	O28        A broker rejects a stale journal, identity file or hard state that lacks acknowledged data
//	           (WAL8, sim/world).
//	O33        No crash makes a shard look like a stale copy of itself (K-8, sim/world).
//	O30        A topic never has fewer partitions than were acknowledged, reported on the same connection, or
//	           reported before a restart, and never more than were requested.
//	O31        A config has the value of the last acknowledged change, or of a concurrent or later one.
//	O32        Once a change of max.message.bytes is acknowledged, new batches are accepted or rejected by that
//	           limit.
//	O25        A fetch returns no more bytes than requested, summed over all shards, except that the first
//	           batch is returned whole.
//	O34        An empty fetch response or a produce timeout is sent only after the requested time has elapsed,
//	           regardless of the wall clock.
//	O26        Once a response shows that a topic exists, later requests find it: on every connection after
//	           CreateTopics, and on the connections of the same worker after Metadata.
//	O35        At most one process leads the metadata quorum in each epoch.
//	O36        All nodes that apply the metadata log up to an offset have the same records and the same image.
//	O37        After a clean shutdown, all metadata logs have identical batches up to the offset that every
//	           node had applied.
//	O38        Topic creations and deletions are linearizable across brokers.
//	O39        A broker never serves from another broker's disk (sim/world).
//	O40        If all voters are up and connected, the quorum has a leader within 15 seconds (sim/world).
//	O41        The buffers that written batches keep alive, and the saved index entries that are not in use, fit
//	           in their caches.
//	O42        The shards read no more batches for a fetch than its limit allows. Each read of a segment exceeds
//	           its own limit by at most a few index intervals and batches.
//	O43        A replica's producer state equals a replay of its log, apart from producers that were idle for
//	           long enough to expire (producer_state.go).
//	O85        After faults end, every transaction ends within its timeout (transactions.go).
//	O86        A read_committed response passes no transaction with an uncommitted marker, and stops at no other.
//	O87        The same holds for the last stable offset of every replica, after every step.
//	O120       A share group does not receive a record after its acceptance or rejection was confirmed.
//	O121       A leader does not deliver a record that is locked.
//	O122       Acquired records are in the response, committed, and within the record and delivery limits.
//	O123       When a share group reports no lag, every record was accepted or has a dead letter.
//	O124       A dead letter's record was rejected or reached the delivery limit, and a copy has its content.
//	O130  Every committed manifest names objects that exist and hold, without gaps, the batches that leaders
//	      appended below the last stable offset (tier.go).
//	O131  No object is overwritten, or deleted while the committed manifest names it.
//	O132  A leader deletes local records only below the committed end of remote storage.
//	O133  The start of a tiered log advances only as total retention or DeleteRecords allows.
//	O134  A fetch from a tiered topic returns the appended bytes and, once they are uploaded, the uploaded ones.
//	O135  After faults end, all sealed segments are uploaded, local retention is applied, and no orphan or
//	      object of a deleted topic remains (sim/world).
//	O136  A leader appends only at or above the committed end of remote storage, also after an unclean election.
//	O70  A copy of a running store recovers the same logs. With one bad block in its journal or direct writes, it
//	     reports what that block held and loses nothing else (store_trial.go).
//	O71  A journal chunk is overwritten only when the checkpoint on disk covers all its frames (journal.go).
//	O72  A tick before a worker's deadline has no effect (sim/world).
//	O50        A partition has one owner per group generation or member epoch.
//	O51        A commit is rejected once another member owns the partition in a later generation.
//	O52        The committed offset of each group and partition is a linearizable register, which only deletion and
//	           the end of the retention time reset. A replaced coordinator may return an earlier value,
//	           but not with RequireStable.
//	O55        Every replica and fetch response of a compacted partition is a subsequence of what its leaders
//	           appended. O4, O17 and O22 compare bytes only above the compacted part.
//	O56        After the final shutdown, every replica of a compacted partition gives each key the same latest
//	           value as the uncompacted history, and has the last record.
//	O57        A fetch skips only tombstones and records whose key was written again, and has no empty batch.
//	O75        A commit is rejected once the partition has moved to another member. Unlike O50 and O51, this also
//	           holds if the group is deleted or changes type.
//	O76        A static member is fenced only after another process has joined with its instance ID.
//	O77        After faults end, a group's members reach one generation, with one owner for each partition.
//	O2-search  The client history is linearizable: some sequential order of the operations explains it.
//
// Checkers never modify the run. They recover copies of disks, so the digest is the same with or without them.
//
// Run also attaches package reference, which checks O60 to O69.
//
// External holds the checkers that need no plan, for clients from outside the simulator.
//
// Package world itself checks liveness, and that acknowledged batches are durable (O9).
//
// Start with run.go and checkers.go. The expensive checks are in recovery.go and log_content.go.
package check
