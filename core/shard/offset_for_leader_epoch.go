package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// onFindEpochEnds serves OffsetForLeaderEpoch from the in-memory leader epoch cache, without I/O.
func (s *Shard) onFindEpochEnds(ev *event.Event, m *event.ShardFindEpochEnds, out *event.Buf) {
	out.Touch(len(m.Items))
	found := &event.ShardFoundEpochEnds{Index: m.Index, Results: make([]event.EpochEnd, len(m.Items))}
	for i := range m.Items {
		found.Results[i] = s.findEpochEnd(m.TP[i], &m.Items[i])
	}
	out.SendMachine(ev.From, ev.RequestID, found)
}

func (s *Shard) findEpochEnd(tp event.TP, item *event.EpochPartition) event.EpochEnd {
	p, r := s.partitions[tp], event.EpochEnd{Epoch: -1, End: -1}
	if p == nil {
		r.Code = codeNotHosted
		return r
	}
	r.Code = checkLeader(p, item.CurrentEpoch)
	if r.Code != event.CodeNone {
		return r
	}
	epoch, end, exact := endOfEpoch(p, item.Epoch)
	if !exact {
		r.Code = event.CodeOffsetNotAvailable
		return r
	}
	if p.Stored().DamagedAt(end) { // the real end is later, and the client would discard valid records
		r.Code = event.CodeKafkaStorageError
		return r
	}
	r.Epoch, r.End = epoch, end
	return r
}

// endOfEpoch returns the largest epoch <= epoch in the leader's log and its end offset, or (-1, -1) for a negative or
// future epoch. This is the client's view, which follows Kafka: an epoch whose records are all deleted ends at the
// log start offset, so a consumer that read all of it continues there. exact is false if the epoch may end
// earlier, among remote records whose manifest is not loaded.
func endOfEpoch(p *partition, epoch int32) (known int32, end int64, exact bool) {
	if epoch < 0 || epoch > p.Replica().Epoch() {
		return -1, -1, true
	}
	a := p.Replica().Assignment()
	foreign := epoch < a.Copy.FirstEpoch
	if mutant.Enabled(mutant.CopyDeniesEpochs) {
		foreign = false
	}
	if foreign {
		_, end, exact = endOfOwnEpoch(p, lastSharedEpoch(a))
		return epoch, end, exact
	}
	return endOfOwnEpoch(p, epoch)
}

// lastSharedEpoch returns the leader epoch up to which a copy has the records that a consumer can have read in another
// cluster, in an epoch from before the copy. That is up to the promotion. A later failback has shown that
// the clusters agree up to its truncation, and the other's later records have epochs from after the copy began.
func lastSharedEpoch(a *event.Assignment) int32 {
	if a.LeaderEpoch < a.Copy.MinEpoch {
		invariant.Violated("H-18: %s has leader epoch %d, but its topic was copied or promoted in epoch %d",
			a.TP, a.LeaderEpoch, a.Copy.MinEpoch)
	}
	if a.Copy.PromotedEpoch == 0 {
		return a.LeaderEpoch
	}
	return max(a.Copy.PromotedEpoch, a.Truncation.Epoch) - 1
}

// endOfOwnEpoch is endOfEpoch for a valid epoch of this cluster.
func endOfOwnEpoch(p *partition, epoch int32) (known int32, end int64, exact bool) {
	known, end = p.Replica().EndOffsetFor(epoch)
	if known >= 0 {
		return known, end, true
	}
	if p.tier.leader != nil {
		return p.tier.leader.EndOffsetFor(epoch, p.Log().Start())
	}
	return epoch, p.Log().Start(), true
}

// checkDivergence records in st where a consumer's position diverges from the log of p, if it does. last is the
// leader epoch of the record before offset.
func checkDivergence(p *partition, last int32, offset int64, st *event.ShardFetchState) {
	known, end, exact := endOfEpoch(p, last)
	switch {
	case !exact && p.isRemote(offset):
		// The remote read waits for the manifest, and then checks again.
	case !exact:
		// The epoch ends among the remote records, but only the manifest says where. The consumer retries.
		st.Code = event.CodeOffsetNotAvailable
	case known < 0:
		st.Code = event.CodeOffsetOutOfRange
	case known < last || end < offset:
		st.Diverging, st.DivergingEpoch, st.DivergingEnd = true, known, end
	}
}
