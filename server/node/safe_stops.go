package node

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
	"github.com/highwater-log/highwater/server/metrics"
)

// The table of safe stops in docs/operating/guide.md lists every kind in this file.
var (
	replicaDamaged = condition.Kind{ID: "replica-damaged", Remedy: "Start the other replicas, from which the broker " +
		"repairs it. If none has the records, give them up with `highwater topic delete-records`."}
	replicaMismatch = condition.Kind{ID: "replica-mismatch", Remedy: "Keep both data directories. Remove the wrong " +
		"replica with `highwater cluster reassign`, and then add it again."}
	coordinatorStopped = condition.Kind{ID: "coordinator-stopped", Remedy: "Run the release that wrote the record. " +
		"As a last resort, `highwater topic delete` gives up all state in that internal topic."}
	metadataReadOnly = condition.Kind{ID: "metadata-log-read-only", Remedy: "Check the disk and the broker's log. " +
		"Run `highwater backup create` before you restart a standalone broker, which may refuse to start."}
	transactionsEnded = condition.Kind{ID: "transactions-ended", Remedy: "Restart these producers, and check whether " +
		"their last transactions are complete. The broker's log lists them all."}
)

// stopReporter turns the safe stops in one worker's stats into conditions.
type stopReporter struct {
	lasting    []conditionKey         // reported at the last poll
	mismatches []replication.Mismatch // the first one of each follower, until either replica is removed
	// The events that have been seen.
	seenMismatches, seenOrphans int
}

type conditionKey struct {
	kind    condition.Kind
	subject string
}

// report renews the conditions that last, and clears those that have ended.
func (r *stopReporter) report(server *Server, s *metrics.Snapshot) {
	previous, current := r.lasting, map[conditionKey]bool{}
	r.lasting = nil
	add := func(kind condition.Kind, subject, detail string) {
		if key := (conditionKey{kind, subject}); !current[key] {
			current[key] = true
			r.lasting = append(r.lasting, key)
			server.conditions.Report(kind, subject, detail)
		}
	}

	for _, d := range s.Damaged {
		if d.TP != metadata.LogTP() && d.Name != "" {
			add(replicaDamaged, fmt.Sprintf("%s-%d", d.Name, d.TP.Partition),
				fmt.Sprintf("offsets [%d, %d): %s", d.Damage.From, d.Damage.To, d.Damage.Reason))
		}
	}
	r.updateMismatches(server, s)
	for _, m := range r.mismatches {
		add(replicaMismatch, fmt.Sprintf("%s-%d", m.Name, m.TP.Partition),
			fmt.Sprintf("broker %d has other records at the offsets [%d, %d)", m.Node, m.From, m.To))
	}
	if s.LoadFailure != "" {
		add(coordinatorStopped, "coordinator", s.LoadFailure)
	}
	if s.MetadataReadOnly {
		add(metadataReadOnly, metadata.LogName, "it is damaged or on a failed disk, so metadata cannot change here")
	}

	for _, key := range previous {
		if !current[key] {
			server.conditions.Clear(key.kind, key.subject)
		}
	}
	r.reportOrphans(server, s)
}

func (r *stopReporter) updateMismatches(server *Server, s *metrics.Snapshot) {
	for _, m := range s.Shard.Replication.Mismatches.Since(r.seenMismatches) {
		sameReplica := func(x replication.Mismatch) bool { return x.TP == m.TP && x.Node == m.Node }
		if !slices.ContainsFunc(r.mismatches, sameReplica) {
			r.mismatches = append(r.mismatches, m)
		}
	}
	r.seenMismatches = s.Shard.Replication.Mismatches.Total
	r.mismatches = slices.DeleteFunc(r.mismatches, func(m replication.Mismatch) bool {
		image := server.counters.Workers[0].Read().Image
		if image == nil {
			return false
		}
		self := event.NodeID(server.config.NodeID)
		_, p := image.Partition(m.TP)
		return p == nil || !slices.Contains(p.Replicas, m.Node) || !slices.Contains(p.Replicas, self)
	})
}

// reportOrphans names the transactions that the shard has ended after a loss of records.
func (r *stopReporter) reportOrphans(server *Server, s *metrics.Snapshot) {
	for _, o := range s.Shard.Orphans.Since(r.seenOrphans) {
		outcome := "aborted"
		if o.Committed {
			outcome = "committed"
		}
		producer := o.Txn.Producer
		server.log.Warn("transaction ended after a loss of records: it may be incomplete", "transactional_id", o.ID,
			"producer_id", producer.ID, "producer_epoch", producer.Epoch, "topic", o.Name, "partition", o.TP.Partition,
			"offset", o.Txn.First, "outcome", outcome)
		server.conditions.Report(transactionsEnded, cmp.Or(o.ID, fmt.Sprint("producer ", producer.ID)),
			fmt.Sprintf("%s in %s-%d from offset %d", outcome, o.Name, o.TP.Partition, o.Txn.First))
	}
	r.seenOrphans = s.Shard.Orphans.Total
}
