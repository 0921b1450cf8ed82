package node

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/metrics"
)

// stopReporter turns the safe stops in one worker's stats into conditions.
type stopReporter struct {
	lasting    []conditionKey         // reported at the last poll
	mismatches []replication.Mismatch // the first one of each follower, until either replica is removed
	// The events that have been seen.
	seenMismatches, seenOrphans, seenRollbacks int
	seenOwnRollback                            bool
}

type conditionKey struct {
	kind    *finding.Kind
	subject string
}

// report renews the conditions that last, and clears those that have ended.
func (r *stopReporter) report(server *Server, s *metrics.Snapshot) {
	previous, current := r.lasting, map[conditionKey]bool{}
	r.lasting = nil
	add := func(kind *finding.Kind, subject, detail string) {
		if key := (conditionKey{kind, subject}); !current[key] {
			current[key] = true
			r.lasting = append(r.lasting, key)
			server.conditions.Report(kind, subject, detail)
		}
	}

	for _, d := range s.Damaged {
		if d.TP != metadata.LogTP() && d.Name != "" {
			add(finding.ReplicaDamaged, fmt.Sprintf("%s-%d", d.Name, d.TP.Partition),
				fmt.Sprintf("offsets [%d, %d): %s", d.Damage.From, d.Damage.To, d.Damage.Reason))
		}
	}
	r.updateMismatches(server, s)
	for _, m := range r.mismatches {
		add(finding.ReplicaMismatch, fmt.Sprintf("%s-%d", m.Name, m.TP.Partition),
			fmt.Sprintf("broker %d has other records at the offsets [%d, %d)", m.Node, m.From, m.To))
	}
	if s.LoadFailure != "" {
		add(finding.CoordinatorStopped, "coordinator", s.LoadFailure)
	}
	if s.MetadataReadOnly {
		add(finding.MetadataReadOnly, metadata.LogName,
			"it is damaged or on a failed disk, so metadata cannot change here")
	}

	for _, key := range previous {
		if !current[key] {
			server.conditions.Clear(key.kind, key.subject)
		}
	}
	r.reportOrphans(server, s)
	r.reportRollbacks(server, s)
}

// reportRollbacks names the brokers that have returned without records which they had acknowledged.
func (r *stopReporter) reportRollbacks(server *Server, s *metrics.Snapshot) {
	report := func(n event.NodeID, detail string) {
		if server.conditions.Report(finding.DiskRolledBack, fmt.Sprintf("about broker %d", n), detail) {
			server.log.Warn("a broker has less data than it had acknowledged, and copies it from the other replicas",
				"broker", n, "reason", detail)
		}
	}
	if s.RolledBack && !r.seenOwnRollback {
		r.seenOwnRollback = true
		report(event.NodeID(server.config.NodeID), "its data directories are from before its previous start")
	}
	for _, x := range s.Shard.Replication.RolledBack.Since(r.seenRollbacks) {
		report(x.Node, fmt.Sprintf("it lacked committed records of %s-%d", x.Name, x.TP.Partition))
	}
	r.seenRollbacks = s.Shard.Replication.RolledBack.Total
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
		server.conditions.Report(finding.TransactionsEnded, cmp.Or(o.ID, fmt.Sprint("producer ", producer.ID)),
			fmt.Sprintf("%s in %s-%d from offset %d", outcome, o.Name, o.TP.Partition, o.Txn.First))
	}
	r.seenOrphans = s.Shard.Orphans.Total
}
