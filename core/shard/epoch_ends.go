package shard

import "github.com/highwater-log/highwater/core/event"

// onFindEpochEnds tells clients where leader epochs end. The books say it: nothing of that waits.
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
		r.Code = elsewhere
		return r
	}
	if r.Code = leads(p, item.CurrentEpoch); r.Code != event.CodeNone {
		return r
	}
	epoch, end := endOfEpoch(p, item.Epoch)
	if damagedAt(p, end) { // it ended later, and a client would take for untrue what it has read
		r.Code = event.CodeKafkaStorageError
		return r
	}
	r.Epoch, r.End = epoch, end
	return r
}

// endOfEpoch is the largest epoch of a leader's log that is <= epoch, and its end, as clients are told. Where they differ from what replicas are
// told, Kafka's do: an epoch of which nothing is left ends where the log begins, so that who has read all of it goes on there. Nothing is known of
// epochs that nobody has led in: (-1, -1).
func endOfEpoch(p *partition, epoch int32) (known int32, end int64) {
	if epoch < 0 || epoch > p.replica.Epoch() {
		return -1, -1
	}
	if known, end = p.replica.EndOffsetFor(epoch); known < 0 {
		return epoch, p.log.Log().Start()
	}
	return known, end
}

// part compares what a client has read with the log of p: last is the leader epoch of the record before offset. It notes in st where they part.
func part(p *partition, last int32, offset int64, st *event.ShardFetchState) {
	known, end := endOfEpoch(p, last)
	switch {
	case known < 0:
		st.Code = event.CodeOffsetOutOfRange
	case known < last || end < offset:
		st.Diverging, st.DivergingEpoch, st.DivergingEnd = true, known, end
	}
}
