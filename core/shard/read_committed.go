package shard

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/store"
)

// checkTxnState returns CodeNone if the transaction state of p matches its log.
func (p *partition) checkTxnState() event.Code {
	switch {
	case !p.Producers().Transactional():
	case p.Stored().DerivedHasGaps(): // a lost batch may be the abort marker of readable records
		return event.CodeKafkaStorageError
	case p.Stored().Rebuilding():
		return event.CodeNotLeaderOrFollower
	}
	return event.CodeNone
}

// lastStable returns the last stable offset of p for a high watermark. It is the log start offset while the
// transaction state is unusable.
func (p *partition) lastStable(highWatermark int64) int64 {
	start := min(p.Log().Start(), highWatermark)
	if p.checkTxnState() != event.CodeNone {
		return start
	}
	return max(p.Producers().LastStable(highWatermark), start)
}

// readableEnd returns the offset at which a consumer's fetch ends.
func readableEnd(item *event.ShardFetchItem, st *event.ShardFetchState) int64 {
	if item.ReadCommitted {
		return st.LastStable
	}
	return st.HighWatermark
}

// abortedLookup is a search for aborted transactions that reads ahead for markers, because the index omits some.
type abortedLookup struct {
	p      *partition
	log    *store.Partition
	purged int64 // when the search began; compaction raises it when it removes markers
	search *producer.Search
	then   func(producer.Aborted, event.Code, *event.Buf)
}

// lookaheadBytes is the size of one read of an abortedLookup.
const lookaheadBytes = 64 << 10

// findAborted calls then, now or later, with the aborted transactions of the batches just read from p, or with a
// retriable error.
func findAborted(
	s *Shard, p *partition, read *store.ReadDone, then func(producer.Aborted, event.Code, *event.Buf), out *event.Buf,
) {
	switch code := p.checkTxnState(); {
	case code != event.CodeNone || !p.Producers().Transactional():
		then(nil, code, out)
	case read.From < p.Log().Start(): // a trim during the read has released index entries
		then(nil, event.CodeNotLeaderOrFollower, out)
	case !p.Producers().HasAbortedFrom(read.From):
		then(nil, event.CodeNone, out)
	default:
		x := &abortedLookup{p, p.Stored(), p.Log().Compaction().Purged, p.Producers().SearchAborted(read.Batches), then}
		x.advance(s, out)
	}
}

func (x *abortedLookup) advance(s *Shard, out *event.Buf) {
	for {
		from, more := x.search.Next()
		if mutant.Enabled(mutant.TxnNoLookahead) {
			more = false
		}
		end := x.log.Log().End()
		if !more || from >= end {
			x.then(x.search.Result(), event.CodeNone, out)
			return
		}
		out.Hit("shard/marker-lookahead")
		r := store.Read{
			TP: x.p.TP(), From: from, To: end, Bytes: min(lookaheadBytes, s.cfg.Store.MaxReadBytes), Whole: true,
			Beyond: true,
		}
		done, now := s.readLog(r, x, 0, out)
		if !now {
			return
		}
		if !x.consume(&done, out) {
			return
		}
	}
}

// onRead implements readReceiver.
func (x *abortedLookup) onRead(s *Shard, _ int, done *store.ReadDone, out *event.Buf) {
	if x.consume(done, out) {
		x.advance(s, out)
	}
}

// consume passes a read to the search, or ends the lookup with an error and returns false.
func (x *abortedLookup) consume(done *store.ReadDone, out *event.Buf) bool {
	defer done.Drop(out)
	switch {
	case done.Code == event.CodeKafkaStorageError:
		x.then(nil, done.Code, out)
	case len(done.Batches) == 0 || x.p.Stored() != x.log || x.log.Log().Compaction().Purged != x.purged:
		x.then(nil, event.CodeNotLeaderOrFollower, out)
	default:
		x.search.Continue(done.Batches)
		return true
	}
	return false
}
