package external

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
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// maxSeen is the number of batches after which seenBatches records no more.
const maxSeen = 1 << 20

// seenBatches records the batches that were acknowledged with acks=all or fetched. They must never change
// (stable-offsets), and must be in the final logs (lost-record).
type seenBatches struct {
	batches map[event.TP]map[int64]seenBatch // by base offset
	size    int
	txns    txnOutcomes
}

type seenBatch struct {
	checksum uint32 // of the records
	node     int
	how      string // "acknowledged" or "served"
	at       uint64 // event number
}

func (l *seenBatches) onReply(cl *cluster.Cluster, node int, req, reply event.Body) {
	switch resp := reply.(type) {
	case *event.ProduceReply:
		if req, ok := req.(*event.Produce); ok && req.Acks == -1 {
			l.onProduce(cl, node, req, resp)
		}
	case *event.InitProducerIDReply:
		if req, ok := req.(*event.EndTxn); ok {
			l.txns.onEnd(req, resp)
		}
	case *event.FetchReply:
		l.onFetch(cl, node, req.(*event.Fetch), resp)
	}
}

func (l *seenBatches) onProduce(cl *cluster.Cluster, node int, req *event.Produce, resp *event.ProduceReply) {
	for i, got := range resp.Partitions {
		p := &req.Partitions[i]
		t := TopicOn(cl, node, p.Name, p.ID)
		if t == nil || got.Code != event.CodeNone {
			continue
		}
		seen := seenBatch{record.Checksum(ledger.RecordsOf(p.Batch)), node, "acknowledged", cl.Event()}
		l.add(cl, t, p.Partition, got.BaseOffset, seen)
	}
}

func (l *seenBatches) onFetch(cl *cluster.Cluster, node int, req *event.Fetch, resp *event.FetchReply) {
	named := cluster.FetchedPartitions(req, resp)
	for i := range resp.Partitions {
		p, got := &named[i], &resp.Partitions[i]
		t, next := TopicOn(cl, node, p.Name, p.ID), p.Offset
		if t != nil && req.ReadCommitted {
			l.txns.onRead(event.TP{Topic: t.ID, Partition: p.Partition}, got)
		}
		for data := slices.Concat(got.Records...); t != nil && len(data) > 0; {
			b, rest, err := record.Parse(data)
			if err != nil || record.Verify(b) != nil {
				cl.Failf(property.CommittedReads, "%s-%d: broker %d served a corrupt batch at offset %d", t.Name,
					p.Partition, node, next)
				return
			}
			tp, committed := event.TP{Topic: t.ID, Partition: p.Partition}, got.HighWatermark
			// A follower may have reset its log since the read.
			if held, ok := cl.Replica(event.NodeID(node), tp); ok && held.Replica.Role() == replica.Leader {
				committed = min(committed, held.Replica.HighWatermark())
			}
			_, mirror := cl.Image(node).Origin(t.Name) // a copy has the gaps of its source; see property.MirrorSkips
			skips := b.BaseOffset() > max(next, cl.Rewritten(tp)) && mirror == event.NotMirrored
			if b.NextOffset() > committed || skips {
				Report(cl, Violated(property.CommittedReads,
					"%s-%d: broker %d served offsets [%d, %d), expected a batch from offset %d and below the high "+
						"watermark %d", t.Name, p.Partition, node, b.BaseOffset(), b.NextOffset(), next, committed),
					cl.Ledger().History(tp).Replacement().Offsets(b.NextOffset()-1, b.NextOffset()).Since(cl.Event()))
			}
			seen := seenBatch{record.Checksum(ledger.RecordsOf(b)), node, "served", cl.Event()}
			l.add(cl, t, p.Partition, b.BaseOffset(), seen)
			data, next = rest, b.NextOffset()
		}
	}
	Report(cl, CheckFetchSize(cl, req, resp))
}

func (l *seenBatches) add(cl *cluster.Cluster, t *metadata.Topic, partition int32, offset int64, b seenBatch) {
	tp := event.TP{Topic: t.ID, Partition: partition}
	switch first, known := l.batches[tp][offset]; {
	case offset < cl.Rewritten(tp):
	case known && first.checksum != b.checksum:
		Report(cl, Violated(property.StableOffsets,
			"%s-%d: broker %d %s a batch at offset %d, but broker %d had %s another", t.Name, partition, b.node, b.how,
			offset, first.node, first.how),
			cl.Ledger().History(tp).Replacement().Offsets(offset, offset+1).Since(first.at))
		l.batches[tp][offset] = b
	case !known && l.size < maxSeen:
		if l.batches[tp] == nil {
			l.batches[tp] = map[int64]seenBatch{}
		}
		l.batches[tp][offset] = b
		l.size++
	}
}

// onStopped checks the files of every replica. All had caught up before the shutdown.
func (l *seenBatches) onStopped(cl *cluster.Cluster) {
	for node := range cl.NodeCount() {
		for held := range cl.Replicas(node) {
			if l.batches[held.TP] != nil {
				l.checkLog(cl, node, &held)
			}
		}
	}
}

func (l *seenBatches) checkLog(cl *cluster.Cluster, node int, held *shard.ReplicaView) {
	p := cl.Ledger().Partition(held.TP)
	fail := func(f Violation, scopes ...waiver.Scope) {
		f.Text = fmt.Sprintf("%s: the final log of broker %d %s", p, node, f.Text)
		Report(cl, f, scopes...)
	}
	from := max(held.Log.Start(), cl.Rewritten(held.TP))
	stored, sequences := map[int64]uint32{}, map[[3]int64]int64{}
	data := ReadLogFiles(cl, node, held.TP, held.Log)
	for b, rest, err := record.Parse(data); err == nil; b, rest, err = record.Parse(rest) {
		stored[b.BaseOffset()] = record.Checksum(ledger.RecordsOf(b))
		if b.BaseOffset() < from || b.ProducerID() < 0 || b.BaseSequence() < 0 {
			continue
		}
		id := [3]int64{b.ProducerID(), int64(b.ProducerEpoch()), int64(b.BaseSequence())}
		if first, known := sequences[id]; known {
			fail(Violated(property.Idempotence,
				"has sequence %d of producer %d at offsets %d and %d, expected it once", b.BaseSequence(),
				b.ProducerID(), first, b.BaseOffset()))
		}
		sequences[id] = b.BaseOffset()
	}
	seen := l.batches[held.TP]
	for _, offset := range slices.Sorted(maps.Keys(seen)) {
		if b := seen[offset]; offset >= from && stored[offset] != b.checksum {
			fail(Violated(property.LostRecord, "lacks the batch that broker %d %s at offset %d", b.node, b.how,
				offset), p.Replacement().Offsets(offset, offset+1).Since(b.at))
		}
	}
	l.txns.checkLog(held.TP, data, from, func(f Violation, marker int64, commits bool) {
		var scopes []waiver.Scope
		if !commits { // A loss can undo a commit, but not an abort.
			scopes = cl.Ledger().TransactionLoss()
		}
		if !commits || f.Property == property.LostTransaction { // The fetch may have read another branch.
			scopes = append(scopes, p.Replacement().Offsets(0, marker+1))
		}
		fail(f, scopes...)
	})
}
