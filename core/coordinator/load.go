package coordinator

import (
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/timer"
)

// load creates the State of a partition and starts replaying its log.
func (r *Runtime) load(tp event.TP, assignment *metadata.Partition) *Partition {
	p := &Partition{
		rt:        r,
		id:        r.requests.NextNumber(),
		tp:        tp,
		epoch:     assignment.LeaderEpoch,
		charges:   charges{bytes: map[string]int64{}},
		calls:     map[uint64]*Call{},
		callbacks: map[uint64]func(){},
		notLoaded: event.Failure{Code: event.CodeCoordinatorLoadInProgress},
		writer:    writer{open: record.NewBuilder()},
		backoff:   timer.Backoff{Min: minBackoff, Max: maxBackoff},

		uncleanEpoch: assignment.UncleanEpoch,
	}
	p.state = r.cfg.NewState(p)
	r.byID[p.id] = p
	p.findLogEnd()
	return p
}

// findLogEnd requests the latest offset. The shard refuses until the high watermark reaches the start of the leader
// epoch (KIP-207), and only this Partition appends in that epoch, so the result is the end of the log (CO-2).
func (p *Partition) findLogEnd() {
	req := &event.ShardListOffsets{
		Index: []int{0}, TP: []event.TP{p.tp},
		Items: []event.ListOffsetsPartition{{CurrentEpoch: p.epoch, Timestamp: event.TimestampLatest}},
	}
	send(p, p.shard(), req, func(reply *event.ShardListedOffsets) { p.onLogEnd(&reply.Results[0]) })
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
		p.predatesLoss = false
		p.backoff.Reset()
		p.state.Loaded()
		return
	}
	item := event.ShardFetchItem{
		TP: p.tp, CurrentEpoch: p.epoch, LastFetchedEpoch: -1, Offset: p.loadNext, MaxBytes: int32(p.batchTarget()),
	}
	req := &event.ShardRead{
		Items: []event.ShardGrant{{Item: item, Bytes: int64(item.MaxBytes), Whole: true}}, Internal: true,
	}
	send(p, p.shard(), req, func(data *event.ShardData) { p.onPage(&data.Results[0], data.Purged) })
}

// onPage replays a page. Loading starts again if compaction has meanwhile removed tombstones that were still to be
// read, because the State may hold the values that they deleted. Nothing is appended during loading, so this
// terminates.
func (p *Partition) onPage(r *event.FetchPartitionReply, purged int64) {
	missedTombstones := p.loadNext > 0 && purged > max(p.purged, p.loadNext)
	p.purged = max(p.purged, purged)
	if missedTombstones {
		p.restartLoading()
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
	p.Schedule(&p.retry, 0, p.readPage) // A cached log would otherwise be replayed in a single step.
}

// restartLoading discards the State, and replays the log into a new one.
func (p *Partition) restartLoading() {
	p.releaseCharges()
	p.state = p.rt.cfg.NewState(p)
	p.loadNext = 0
	p.retryLater(p.readPage)
}

var errCompressed = errors.New("the batch is compressed, so no coordinator wrote it")

// replay applies whole batches. Compaction may have removed any of their records, or the batches between them.
func (p *Partition) replay(batches []byte) error {
	for len(batches) > 0 {
		batch, rest, err := record.Parse(batches)
		if err != nil {
			return err
		}
		p.predatesLoss = batch.LeaderEpoch() < p.uncleanEpoch
		if err := p.replayBatch(batch); err != nil {
			return err
		}
		p.rt.out.Touch(1)
		p.loadNext = batch.NextOffset()
		batches = rest
	}
	return nil
}

func (p *Partition) replayBatch(batch record.Batch) error {
	txns, hasTxns := p.state.(TxnState)
	switch {
	case batch.Count() == 0:
		return nil
	case batch.Control():
		if marker, ok := batch.Marker(); ok && hasTxns {
			txns.ReplayMarker(marker)
		}
		return nil
	case batch.Codec() != record.CodecNone:
		return errCompressed
	case batch.Transactional() && hasTxns:
		producer := event.Producer{ID: batch.ProducerID(), Epoch: batch.ProducerEpoch()}
		return p.replayAsOwner(batch, func(key, value []byte) error { return txns.ReplayTxn(producer, key, value) })
	default:
		return p.replayAsOwner(batch, p.state.Replay)
	}
}
