package coordinator

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/timer"
)

// load creates the State of a partition and starts replaying its log.
func (r *Runtime) load(tp event.TP, epoch int32) *Partition {
	p := &Partition{
		rt: r, id: r.nextID(), tp: tp, epoch: epoch, calls: map[uint64]*Call{}, callbacks: map[uint64]func(){},
		notLoaded: event.Failure{Code: event.CodeCoordinatorLoadInProgress}, writer: writer{open: record.NewBuilder()},
		backoff: timer.Backoff{Min: minBackoff, Max: maxBackoff},
	}
	p.state = r.cfg.NewState(p)
	r.byID[p.id] = p
	p.findLogEnd()
	return p
}

// findLogEnd requests the latest offset. The shard refuses until the high watermark reaches the start of the leader
// epoch (KIP-207), and only this Partition appends in that epoch, so the result is the end of the log (CO-2).
func (p *Partition) findLogEnd() {
	p.sendToShard(&event.ShardListOffsets{
		Index: []int{0}, TP: []event.TP{p.tp},
		Items: []event.ListOffsetsPartition{{CurrentEpoch: p.epoch, Timestamp: event.TimestampLatest}},
	})
}

func (p *Partition) onLogEnd(r *event.ListOffsetsPartitionReply) {
	if r.Code != event.CodeNone {
		p.retryLater(p.findLogEnd)
		return
	}
	p.loadEnd = r.Offset
	p.readPage()
}

// readPage requests the next page, or finishes loading.
func (p *Partition) readPage() {
	if p.loadNext >= p.loadEnd {
		p.notLoaded = event.Failure{}
		p.backoff.Reset()
		p.state.Loaded()
		return
	}
	item := event.ShardFetchItem{
		TP: p.tp, CurrentEpoch: p.epoch, LastFetchedEpoch: -1, Offset: p.loadNext, MaxBytes: int32(p.batchTarget()),
	}
	p.sendToShard(&event.ShardRead{Items: []event.ShardGrant{{Item: item, Bytes: int64(item.MaxBytes), Whole: true}}})
}

// onPage replays a page. Loading starts again if compaction has meanwhile removed tombstones that were still to be
// read, because the State may hold the values that they deleted. Nothing is appended during loading, so this
// terminates.
func (p *Partition) onPage(r *event.FetchPartitionReply, purged int64) {
	missedTombstones := p.loadNext > 0 && purged > max(p.purged, p.loadNext)
	p.purged = max(p.purged, purged)
	if missedTombstones {
		p.rt.bytes, p.bytes = p.rt.bytes-p.bytes, 0
		p.state, p.loadNext = p.rt.cfg.NewState(p), 0
		p.retryLater(p.readPage)
		return
	}
	before := p.loadNext
	if r.Code == event.CodeOffsetOutOfRange {
		p.loadNext = max(p.loadNext, r.LogStart)
	}
	for _, batches := range r.Records {
		if err := p.replay(batches); err != nil {
			p.notLoaded = event.Failure{Code: event.CodeCoordinatorNotAvailable, Reason: fmt.Sprintf(
				"Cannot load %s-%d at offset %d: %v.", p.rt.cfg.Topic, p.tp.Partition, p.loadNext, err)}
			return
		}
	}
	if p.loadNext == before {
		p.retryLater(p.readPage)
		return
	}
	p.Schedule(&p.retry, 0, p.readPage) // a cached log would otherwise be replayed in a single step
}

var errCompressed = errors.New("the batch is compressed, so no coordinator wrote it")

// replay applies whole batches. Compaction may have removed any of their records, or the batches between them.
func (p *Partition) replay(batches []byte) error {
	txns, _ := p.state.(TxnState)
	for len(batches) > 0 {
		b, rest, err := record.Parse(batches)
		switch {
		case err != nil || b.Count() == 0:
		case b.Control():
			if m, ok := b.Marker(); ok && txns != nil {
				txns.ReplayMarker(m)
			}
		case b.Codec() != 0:
			err = errCompressed
		case b.Transactional() && txns != nil:
			producer := event.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}
			err = b.WalkStored(b.Records(), func(r *record.Record) error {
				return txns.ReplayTxn(producer, r.Key, r.Value)
			})
		default:
			err = b.WalkStored(b.Records(), func(r *record.Record) error { return p.state.Replay(r.Key, r.Value) })
		}
		if err != nil {
			return err
		}
		p.rt.out.Touch(1)
		p.loadNext, batches = b.NextOffset(), rest
	}
	return nil
}
