package ledger

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/waiver"
)

// This file decides which losses explain that something committed is absent
// (docs/internals/design/simulator.md#the-ledger-and-waivers). Everything else must be present. A checker limits a
// scope to the offsets and events that it has observed, and passes it to cluster.Report.

// Deletable returns the offset below which requests or retention may have deleted the records of p.
func (p *Partition) Deletable() int64 { return max(p.Trimmed, p.Expired) }

// HighestStart returns the offset below which the leader of some branch has stopped serving the records of p.
func (p *Partition) HighestStart() (start int64) {
	for _, b := range p.Branches {
		start = max(start, b.Start)
	}
	return start
}

// Forked reports whether p has had an unclean election.
func (p *Partition) Forked() bool { return len(p.Branches) > 1 }

// Replacement returns the scope in which an unclean election may have replaced committed records of p.
func (p *Partition) Replacement() waiver.Scope { return waiver.Of(waiver.Records).In(p.TP) }

// Damage returns the scope in which the log of p may be damaged beyond repair.
func (p *Partition) Damage() waiver.Scope { return waiver.Of(waiver.Damage).In(p.TP) }

// Loss returns the scope in which p may lack committed records for either reason.
func (p *Partition) Loss() waiver.Scope { return waiver.Of(waiver.Records | waiver.Damage).In(p.TP) }

// ProducerLoss returns the scope in which the replicas of p may have forgotten the producers of deleted batches.
func (p *Partition) ProducerLoss() waiver.Scope { return waiver.Of(waiver.Producers).In(p.TP) }

// CopyLoss returns the scope in which one node's replica of p may lack records that it had flushed.
func (p *Partition) CopyLoss(node event.NodeID) waiver.Scope {
	return waiver.Of(waiver.Copy).In(p.TP).On(node)
}

// UncleanElection returns the scope in which a replica that lacks committed records may become the leader of p.
func (p *Partition) UncleanElection() waiver.Scope { return waiver.Of(waiver.Election).In(p.TP) }

// MetadataLoss returns the scope in which the cluster may lack committed metadata.
func MetadataLoss() waiver.Scope { return waiver.Of(waiver.Metadata) }

// InTopics applies loss, such as (*Partition).Damage, to every partition of the named topics.
func (l *Ledger) InTopics(loss func(*Partition) waiver.Scope, names ...string) (scopes []waiver.Scope) {
	for _, p := range l.ordered {
		if slices.Contains(names, p.Name) {
			scopes = append(scopes, loss(p))
		}
	}
	return scopes
}

// TransactionLoss returns the scopes in which the given partitions may lack records, or the coordinators the outcomes
// of their transactions.
func (l *Ledger) TransactionLoss(partitions ...*Partition) []waiver.Scope {
	scopes := l.InTopics((*Partition).Loss, metadata.TransactionsTopic)
	for _, p := range partitions {
		scopes = append(scopes, p.Loss())
	}
	return scopes
}

// CoordinatorDamage returns the scopes in which a transaction may never get its markers. An unclean election does not
// explain that, because the leaders then end the transaction themselves.
func (l *Ledger) CoordinatorDamage() []waiver.Scope {
	return l.InTopics((*Partition).Damage, metadata.TransactionsTopic)
}

// MarkerLoss returns the scopes of the markers that ended the transaction of the record at offset, and that the newest
// branch lacks, from event number since. The producer's next marker then decides the transaction again.
func (p *Partition) MarkerLoss(offset int64, since uint64) (scopes []waiver.Scope) {
	newest := p.Newest().Committed
	for _, branch := range p.Branches {
		rest := branch.Committed.From(offset)
		if len(rest) == 0 || !rest[0].Header.Transactional() {
			continue
		}
		i := slices.IndexFunc(rest, func(b *Batch) bool {
			return b.Header.Control() && b.Header.ProducerID() == rest[0].Header.ProducerID()
		})
		if i > 0 && !slices.Contains(newest, rest[i]) {
			scopes = append(scopes, p.Replacement().Since(since).Offsets(rest[i].Base, rest[i].Next))
		}
	}
	return scopes
}

// RetryLoss returns the scopes in which no replica knows the batch at the offsets [base, next), so that a retry is
// stored at offset again: since the given event number, an unclean election has replaced the batch, or it was destroyed
// and its offsets were then deleted. Until that deletion, a damaged log must reject the retry.
func (p *Partition) RetryLoss(base, next, again, logStart int64, since uint64) []waiver.Scope {
	return []waiver.Scope{
		p.Replacement().Offsets(0, max(base, again)+1).Since(since),
		p.Damage().Offsets(base, min(next, logStart)).Since(since),
	}
}

// TruncatedCopies returns the CopyLoss of each replica whose log has lost committed records from its end.
func (p *Partition) TruncatedCopies() (scopes []waiver.Scope) {
	for _, r := range p.replicas {
		if slices.ContainsFunc(r.Truncated, func(b *Batch) bool { return p.BranchWith(b.Path) != nil }) {
			scopes = append(scopes, p.CopyLoss(r.Node))
		}
	}
	return scopes
}

// AbandonedProducers returns for each producer the offset, up to limit, below which its batches in r had a later batch
// or marker that an unclean election has lost. A replica that was copying a compacted log when it was elected lacks
// those that the later batch displaced, and so do its followers. The caller must not iterate over the result.
func (r *Replica) AbandonedProducers(limit int64) map[int64]int64 {
	p := r.Partition
	if limit == 0 || len(p.Branches) == 1 {
		return nil
	}
	own, producers := p.BranchAt(r.Epoch), map[int64]int64{}
	for _, earlier := range p.Branches[:slices.Index(p.Branches, own)] {
		kept := earlier.Committed.Common(own.Committed)
		shared := max(kept.End(), earlier.Committed.Common(r.Path).End())
		for _, b := range earlier.Committed[len(kept):] {
			id := b.Header.ProducerID()
			producers[id] = max(producers[id], min(shared, b.Base, limit))
		}
	}
	return producers
}
