package shard

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
)

// checkMirroring returns the error for a batch that must not be appended because of where it comes from: a mirrored log
// takes only its mirror's batches, each at the offset that it has in the source, and no other log takes any (H-14).
// The router has already rejected clients. This check covers the broker's own writers, and a batch that was routed
// before the role of the topic changed.
func checkMirroring(p *partition, item *event.ShardProduceItem) (event.Code, string) {
	mirrored := p.mirror == event.Mirrored
	if mutant.Enabled(mutant.MirrorWritable) {
		mirrored = mirrored && item.Mirrored
	}
	switch base, end := record.Batch(item.Batch).BaseOffset(), p.Log().End(); {
	case mirrored && !item.Mirrored:
		return event.CodePolicyViolation, fmt.Sprintf("topic %s is a read-only mirror", p.Name())
	case !item.Mirrored:
		return checkFailback(p, item)
	case !mirrored:
		return event.CodePolicyViolation, "the mirror has been promoted"
	case base != end:
		return event.CodeOffsetOutOfRange, fmt.Sprintf("a batch starts at offset %d, but the log ends at %d", base, end)
	}
	return event.CodeNone, ""
}

// mirrorProbe is a ProbeMirror request that waits for the last batch.
type mirrorProbe struct {
	from      event.Machine
	requestID event.RequestID
	reply     event.MirrorProbed
}

func probeMirror(s *Shard, ev *event.Event, m *event.ProbeMirror, out *event.Buf) {
	w, p := &mirrorProbe{from: ev.From, requestID: ev.RequestID}, s.partitions[m.TP]
	r, rejected := s.produceRejection(p, -1)
	switch {
	case rejected:
		w.reply.Code, w.reply.Reason = r.Code, r.Reason
	case p.Replica().Epoch() != m.LeaderEpoch:
		w.reply.Code = event.CodeNotLeaderOrFollower
	case p.Replica().HighWatermark() < p.Log().End():
		w.reply.Code, w.reply.Reason = event.CodeOffsetNotAvailable, "the end of the log is not committed yet"
	case p.Stored().Rebuilding():
		w.reply.Code, w.reply.Reason = event.CodeOffsetNotAvailable, "the leader is still restoring its producer state"
	default:
		w.reply.Start, w.reply.End, w.reply.Open = p.logStart(), p.Log().End(), openMirrored(p)
	}
	if w.reply.Code == event.CodeNone && p.isRemote(w.reply.End-1) {
		w.readRemote(p, out)
	}
	if w.reply.Code != event.CodeNone || p.Log().Start() == w.reply.End {
		out.SendMachine(w.from, w.requestID, &w.reply)
		return
	}
	read := store.Read{TP: m.TP, From: w.reply.End - 1, To: w.reply.End, Whole: true, Beyond: true}
	done, now := s.readLog(read, w, 0, out)
	if now {
		w.onRead(s, 0, &done, out)
	}
}

// readRemote finds the last batch of p in remote storage. The mirror needs its leader epoch at the source to tell a
// truncation from a deposed leader. If the read fails, the mirror continues without it.
func (w *mirrorProbe) readRemote(p *partition, out *event.Buf) {
	found, availability := tier.Records{}, tier.Loading
	if p.tier.leader != nil {
		found, availability = p.tier.leader.Read(w.reply.End-1, w.reply.End, 0, true)
	}
	if availability == tier.Loading {
		w.reply.Code, w.reply.Reason = event.CodeOffsetNotAvailable, "the last batch is being read from remote storage"
	} else if len(found.Batches) > 0 {
		out.Hit("shard/mirror-probe-remote")
		w.reply.Last = slices.Clone(found.Batches[0][:record.HeaderSize])
	}
	for _, memory := range found.Held {
		out.Drop(memory)
	}
}

// onRead implements readReceiver.
func (w *mirrorProbe) onRead(_ *Shard, _ int, done *store.ReadDone, out *event.Buf) {
	if len(done.Batches) > 0 {
		w.reply.Last = slices.Clone(done.Batches[0][:record.HeaderSize])
	} else if done.Code != event.CodeOffsetOutOfRange { // which means that the log has been emptied
		w.reply.Code, w.reply.Reason = event.CodeKafkaStorageError, "cannot read the last batch"
	}
	done.Drop(out)
	out.SendMachine(w.from, w.requestID, &w.reply)
}

// openMirrored returns the producers that have an open transaction in the log of p which no coordinator of this
// cluster will end: those of the source, and those whose markers a failback has discarded.
func openMirrored(p *partition) (open []event.ProducerState) {
	for x := range p.Producers().Describe() {
		if x.TxnStart >= 0 && (x.ID&event.MirroredProducers != 0 || p.precedesTruncation(x.TxnStart)) {
			open = append(open, x)
		}
	}
	return open
}

// abortMirrored aborts the transactions that a forced promotion has left open in the log of leader p. No coordinator
// of this cluster knows them. The caller repeats it while any is open, so the response is not needed.
func abortMirrored(s *Shard, p *partition, out *event.Buf) {
	if mutant.Enabled(mutant.MirrorLeavesOpen) {
		return
	}
	m := &event.ShardProduce{Acks: 1, Wait: event.Second, Deadline: s.now + event.Second}
	for _, x := range openMirrored(p) {
		m.Items = append(m.Items, event.ShardProduceItem{
			TP: p.TP(), Batch: record.NewMarker(event.Marker{Producer: x.Producer}, s.wall), Internal: true,
			LeaderEpoch: p.Replica().Epoch(),
		})
	}
	if len(m.Items) > 0 {
		s.onProduce(&event.Event{From: event.MirrorManager()}, m, out)
	}
}
