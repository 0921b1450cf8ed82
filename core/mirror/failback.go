package mirror

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// After a failback, a log begins with batches that this mirror has not copied
// (docs/internals/design/recovery.md#failback).

// endsAtTruncation reports whether the last batch of the log is such a batch, whose header therefore does not name its
// leader epoch in the source.
func (p *partition) endsAtTruncation(log *event.MirrorProbed) bool {
	t, last := p.truncation, record.Batch(log.Last)
	return t.Offset > 0 && log.End == t.Offset && (last == nil || last.LeaderEpoch() < t.Epoch)
}

// resumeTransactions notes the transactions that were open at the truncation, and still are. The source has their
// markers, but under the ID that it gave to the producer when it was the copy.
func (p *partition) resumeTransactions(open []event.ProducerState) {
	p.resumed = nil
	if mutant.Enabled(mutant.FailbackLeavesOpen) {
		return
	}
	for _, txn := range open {
		if txn.TxnStart >= p.truncation.Offset {
			continue
		}
		if p.resumed == nil {
			p.resumed = map[int64]int64{}
		}
		p.resumed[copiedProducer(copiedProducer(txn.ID))] = txn.ID
	}
}

// restoreProducer gives a fetched batch the producer ID of the open transaction that it continues or ends, if any.
func (p *partition) restoreProducer(batch record.Batch) {
	original, found := p.resumed[batch.ProducerID()]
	if !found {
		return
	}
	if _, isMarker := batch.Marker(); isMarker {
		delete(p.resumed, batch.ProducerID())
	}
	batch.SetProducer(original, batch.BaseSequence())
}
