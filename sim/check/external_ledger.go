package check

import (
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/workload"
	"github.com/highwater-log/highwater/sim/world"
)

// maxLedger is the number of batches after which a ledger records no more.
const maxLedger = 1 << 20

// ledger records the batches that were acknowledged with acks=all or fetched. They must never change (stable-offsets),
// and must be in the final logs (lost-record).
type ledger struct {
	batches map[event.TP]map[int64]seenBatch // by base offset
	size    int
	txns    txnOutcomes
}

type seenBatch struct {
	checksum uint32 // of the records
	node     int
	how      string // "acknowledged" or "served"
}

func (l *ledger) onReply(w *world.World, node int, req, reply event.Body) violation {
	switch resp := reply.(type) {
	case *event.ProduceReply:
		if req, ok := req.(*event.Produce); ok && req.Acks == -1 {
			return l.onProduce(w, node, req, resp)
		}
	case *event.InitProducerIDReply:
		if req, ok := req.(*event.EndTxn); ok {
			l.txns.onEnd(req, resp)
		}
	case *event.FetchReply:
		return l.onFetch(w, node, req.(*event.Fetch), resp)
	}
	return violation{}
}

func (l *ledger) onProduce(w *world.World, node int, req *event.Produce, resp *event.ProduceReply) violation {
	for i, got := range resp.Partitions {
		p := &req.Partitions[i]
		t := topicOn(w, node, p.Name, p.ID)
		if t == nil || got.Code != event.CodeNone {
			continue
		}
		seen := seenBatch{record.Checksum(workload.RecordsOf(p.Batch)), node, "acknowledged"}
		if v := l.add(w, t, p.Partition, got.BaseOffset, seen); v != (violation{}) {
			return v
		}
	}
	return violation{}
}

func (l *ledger) onFetch(w *world.World, node int, req *event.Fetch, resp *event.FetchReply) violation {
	named := resp.Named
	if named == nil {
		named = req.Partitions
	}
	for i := range resp.Partitions {
		p, got := &named[i], &resp.Partitions[i]
		t, next := topicOn(w, node, p.Name, p.ID), p.Offset
		if t != nil && req.ReadCommitted {
			l.txns.onRead(event.TP{Topic: t.ID, Partition: p.Partition}, got)
		}
		for data := slices.Concat(got.Records...); t != nil && len(data) > 0; {
			b, rest, err := record.Parse(data)
			if err != nil || record.Verify(b) != nil {
				return violated(property.CommittedReads, "%s-%d: broker %d served a corrupt batch at offset %d", t.Name,
					p.Partition, node, next)
			}
			tp, committed := event.TP{Topic: t.ID, Partition: p.Partition}, got.HighWatermark
			// A follower may have reset its log since the read.
			if held, ok := w.Replica(event.NodeID(node), tp); ok && held.Replica.Role() == replica.Leader {
				committed = min(committed, held.Replica.HighWatermark())
			}
			_, mirror := w.Image(node).Origin(t.Name) // a copy has the gaps of its source; see property.MirrorSkips
			skips := b.BaseOffset() > max(next, w.Rewritten(tp)) && mirror == event.NotMirrored
			if b.NextOffset() > committed || skips {
				return violated(property.CommittedReads,
					"%s-%d: broker %d served offsets [%d, %d), expected a batch from offset %d and below the high "+
						"watermark %d", t.Name, p.Partition, node, b.BaseOffset(), b.NextOffset(), next, committed)
			}
			seen := seenBatch{record.Checksum(workload.RecordsOf(b)), node, "served"}
			if v := l.add(w, t, p.Partition, b.BaseOffset(), seen); v != (violation{}) {
				return v
			}
			data, next = rest, b.NextOffset()
		}
	}
	return checkFetchSize(req, resp)
}

func (l *ledger) add(w *world.World, t *metadata.Topic, partition int32, offset int64, b seenBatch) violation {
	tp := event.TP{Topic: t.ID, Partition: partition}
	switch first, known := l.batches[tp][offset]; {
	case offset < w.Rewritten(tp):
	case known && first.checksum != b.checksum:
		return violated(property.StableOffsets,
			"%s-%d: broker %d %s a batch at offset %d, but broker %d had %s another", t.Name, partition, b.node, b.how,
			offset, first.node, first.how)
	case !known && l.size < maxLedger:
		if l.batches[tp] == nil {
			l.batches[tp] = map[int64]seenBatch{}
		}
		l.batches[tp][offset] = b
		l.size++
	}
	return violation{}
}

// onStopped checks the files of every replica. All had caught up before the shutdown.
func (l *ledger) onStopped(w *world.World) violation {
	for node := range w.Plan().Header.NodeCount() {
		for held := range w.Replicas(node) {
			if l.batches[held.TP] == nil {
				continue
			}
			if v := l.checkLog(w, node, &held); v != (violation{}) {
				v.text = fmt.Sprintf("%s-%d: the final log of broker %d %s",
					held.Replica.Assignment().Name, held.TP.Partition, node, v.text)
				return v
			}
		}
	}
	return violation{}
}

func (l *ledger) checkLog(w *world.World, node int, held *shard.ReplicaView) violation {
	from := max(held.Log.Start(), w.Rewritten(held.TP))
	stored, sequences := map[int64]uint32{}, map[[3]int64]int64{}
	data := readLogFiles(w, node, held.TP, held.Log)
	for b, rest, err := record.Parse(data); err == nil; b, rest, err = record.Parse(rest) {
		stored[b.BaseOffset()] = record.Checksum(workload.RecordsOf(b))
		if b.BaseOffset() < from || b.ProducerID() < 0 || b.BaseSequence() < 0 {
			continue
		}
		id := [3]int64{b.ProducerID(), int64(b.ProducerEpoch()), int64(b.BaseSequence())}
		if first, known := sequences[id]; known {
			return violated(property.Idempotence,
				"has sequence %d of producer %d at offsets %d and %d, expected it once", b.BaseSequence(),
				b.ProducerID(), first, b.BaseOffset())
		}
		sequences[id] = b.BaseOffset()
	}
	seen := l.batches[held.TP]
	for _, offset := range slices.Sorted(maps.Keys(seen)) {
		if b := seen[offset]; offset >= from && stored[offset] != b.checksum {
			return violated(property.LostRecord, "lacks the batch that broker %d %s at offset %d", b.node, b.how,
				offset)
		}
	}
	return l.txns.checkLog(held.TP, data, from)
}
