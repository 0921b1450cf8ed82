package replication

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/store"
)

// IsEssential reports whether p is written even on a full disk.
func (s *Set) IsEssential(p *Partition) bool {
	return s.cfg.IsEssential != nil && s.cfg.IsEssential(p.name)
}

func (s *Set) isEssentialBatch(p *Partition, b record.Batch) bool {
	return b.Control() || s.IsEssential(p)
}

// PrepareAppend is store.PrepareAppend for a batch of p. On a full disk, it still admits what consumers depend on: the
// state of coordinators, and the markers that end transactions.
func (s *Set) PrepareAppend(p *Partition, batch record.Batch, maxTimestamp int64, out *event.Buf) store.Admission {
	admission := s.store.PrepareAppend(s.now, p.stored, len(batch), maxTimestamp, out)
	if admission != store.NoSpace || !s.isEssentialBatch(p, batch) {
		return admission
	}
	admission = s.store.EssentialAdmission(len(batch))
	if admission == store.Admitted {
		out.Hit("shard/essential-append")
	}
	return admission
}

// Append gives batch the next offset and the leader epoch, and adds it to the log of p. Followers get it at the end of
// the turn. p must lead, and PrepareAppend must have admitted the batch in this step.
func (s *Set) Append(p *Partition, batch record.Batch, out *event.Buf) {
	s.checkLeader(p, "appending to")
	l := p.Log()
	epoch, start, due := p.replica.EpochStart()
	if due {
		s.store.EpochStart(p.stored, epoch, start, out)
	}
	if last := l.LastEpoch(); last != epoch {
		invariant.Violated("H-6: appending a batch of epoch %d, but the last recorded epoch is %d", epoch, last)
	}

	batch.Stamp(l.End(), epoch)
	s.store.Append(p.stored, batch, out)
	p.appendedBytes += int64(len(batch))
	p.replica.OnAppended(s.now)
	p.uncommitted.onAppended(s.now, batch.BaseOffset(), int64(len(batch)))
	s.markUpdated(p)
}

// TrimResult says whether Trim has begun to delete records, or why not.
type TrimResult uint8

// Results of Trim.
const (
	TrimStaged TrimResult = iota // Owner.OnProgress follows when the new log start offset is durable.
	// TrimAwaitsRepair means that the trim would hide damage without restoring the producer state that it has cost,
	// which another replica can do. A leader in that state is about to resign.
	TrimAwaitsRepair
	TrimAwaitsJournal // The journal is full until the next checkpoint.
)

// Trim advances the log start offset of p to start, and the followers then do the same. p must lead, and start must not
// exceed its high watermark.
func (s *Set) Trim(p *Partition, start int64, out *event.Buf) TrimResult {
	s.checkLeader(p, "trimming")
	return s.advanceLogStart(p, start, out)
}

// advanceLogStart is Trim for a leader or a follower.
func (s *Set) advanceLogStart(p *Partition, start int64, out *event.Buf) TrimResult {
	if p.hasInferiorState() {
		out.Hit("shard/trim-awaits-repair")
		return TrimAwaitsRepair
	}
	if !s.store.CanTrim() {
		return TrimAwaitsJournal
	}
	if end := p.replica.HighWatermark(); start > end {
		invariant.Violated("H-7: advancing log start offset of %s-%d to %d, beyond high watermark %d",
			p.name, p.tp.Partition, start, end)
	}
	s.store.Trim(p.stored, start, out)
	return TrimStaged
}

// Restart discards the log of p and begins an empty one at start, for an owner that has the earlier records elsewhere.
// producers is the state after those records. The log takes its first page, and InheritProducers adds the others.
// Restart returns false, and changes no log, if the journal has no space. p must lead, and be suspended until
// store.IsCreateDurable holds.
func (s *Set) Restart(p *Partition, start int64, producers *producer.Table, out *event.Buf) bool {
	s.checkSuspended(p, "restarting")
	restarted := s.resetLog(p, start, producers.Page(start, 0, s.pageBytes(s.store.MaxBatch())), out)
	if restarted {
		s.onRoleChanged(p)
		p.owner.OnDeposed(out)
	}
	return restarted
}

// InheritProducers copies the next page that p lacks from producers, which is the state below its log start offset. It
// does nothing if the journal has no space, so the caller repeats it until p.Producers().Missing() is 0. p must lead,
// and be suspended until then.
func (s *Set) InheritProducers(p *Partition, producers *producer.Table, out *event.Buf) {
	s.checkSuspended(p, "adding producers to")
	page := producers.Page(p.Log().Start(), p.Producers().Missing(), s.pageBytes(s.store.MaxBatch()))
	s.inheritPage(p, page, out)
}

// checkLeader verifies that p is a leader in s (H-20).
func (s *Set) checkLeader(p *Partition, action string) {
	s.checkMember(p)
	if role := p.replica.Role(); role != replica.Leader {
		invariant.Violated("H-20: %s %s-%d, whose role is %s", action, p.name, p.tp.Partition, role)
	}
}

// checkSuspended verifies that p is a leader in s that serves no follower (H-21).
func (s *Set) checkSuspended(p *Partition, action string) {
	s.checkLeader(p, action)
	if !p.owner.IsSuspended() {
		invariant.Violated("H-21: %s %s-%d, which is not suspended", action, p.name, p.tp.Partition)
	}
}
