package mirror

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
)

// If an unclean election replaces copied records, and the source deletes those offsets before the next fetch, no leader
// epoch is left to reveal the truncation. The copy deletes the offsets too. But a transaction that began among them
// stays open, and blocks read_committed consumers. The source's last stable offset reveals that.
//
// A source can also forget a transaction that is still open, because a replica that starts after its first records
// never sees them. The two cases differ only in that the coordinator then still writes a marker, at the latest
// soon after the transaction's timeout. So the copy waits that long if the source has deleted the first records.

// openTransactions follows the transactions that are open at the end of a partition's queue.
type openTransactions struct {
	byProducer map[int64]openTransaction
	overdue    *overdue // nil unless the source's last stable offset has passed the oldest
}

type openTransaction struct {
	first  int64
	seenAt event.Time // when it was queued or last probed, which is after its timeout began
}

// overdue is a transaction that is open in the copy, but not at the source. Usually its marker has yet to be fetched.
type overdue struct {
	first       int64
	sourceEpoch int32 // of the leader that has reported it as ended; another leader may have lost the marker
	markerBelow int64 // a high watermark of that leader after the transaction has ended, or -1
}

func newOpenTransactions(open []event.ProducerState, now event.Time) openTransactions {
	o := openTransactions{byProducer: map[int64]openTransaction{}}
	for _, txn := range open {
		o.byProducer[txn.ID] = openTransaction{txn.TxnStart, now}
	}
	return o
}

// apply notes a batch that has been queued.
func (o *openTransactions) apply(b record.Batch, now event.Time) {
	if !b.Transactional() {
		return
	}
	if b.Control() {
		delete(o.byProducer, b.ProducerID())
	} else if _, isOpen := o.byProducer[b.ProducerID()]; !isOpen {
		o.byProducer[b.ProducerID()] = openTransaction{b.BaseOffset(), now}
	}
}

// findHanging returns the first offset of a transaction whose marker will never come. result is from the source's
// leader in sourceEpoch, and has been queued up to position. The transactions that were seen by expired have timed out.
func (o *openTransactions) findHanging(
	result *event.FetchPartitionReply, sourceEpoch int32, position int64, expired event.Time,
) (first int64, found bool) {
	open := slices.SortedFunc(maps.Values(o.byProducer), func(a, b openTransaction) int {
		return cmp.Compare(a.first, b.first)
	})
	// A last stable offset is never below the log start offset, even if a transaction is open there.
	if len(open) == 0 || result.LastStable <= max(open[0].first, result.LogStart) {
		o.overdue = nil
		return 0, false
	}
	oldest := open[0]
	mayBeForgotten := oldest.first < result.LogStart && oldest.seenAt > expired
	if o.overdue == nil || o.overdue.first != oldest.first || o.overdue.sourceEpoch != sourceEpoch || mayBeForgotten {
		// A source need not read the offsets of a response at one instant, so only the next one bounds the marker.
		o.overdue = &overdue{first: oldest.first, sourceEpoch: sourceEpoch, markerBelow: -1}
		return 0, false
	}
	if o.overdue.markerBelow < 0 {
		o.overdue.markerBelow = result.HighWatermark
	}
	return oldest.first, position >= o.overdue.markerBelow
}

// checkHanging stops the partition if a fetch that it has accepted proves that one of its transactions will never end.
func (p *partition) checkHanging(result *event.FetchPartitionReply, sourceEpoch int32) {
	if mutant.Enabled(mutant.MirrorKeepsHanging) {
		return
	}
	// A skip aborts every open transaction. An operator who skips compacted records has accepted missing markers.
	if !p.probed || p.skip != nil || p.skipsCompacted {
		p.open.overdue = nil
		return
	}
	timeout := p.manager.cfg.MarkerWait
	if mutant.Enabled(mutant.MirrorSkipsMarkerWait) {
		timeout = 0
	}
	if first, found := p.open.findHanging(result, sourceEpoch, p.position, p.manager.now-timeout); found {
		p.stop(event.StopHanging, fmt.Sprintf("a transaction from offset %d is open in the copy and blocks "+
			"read_committed consumers, but the source is stable up to offset %d and has no marker for it: an unclean "+
			"election has replaced it, compaction has removed the marker, or the source has deleted its first "+
			"records and has not ended it within the transaction timeout", first, result.LastStable))
	}
	p.progress.Open = p.progress.Open || p.open.overdue != nil
}
