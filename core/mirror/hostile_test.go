package mirror

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/record"
)

// hostileWorld answers the requests of one mirrored partition in random order. The source sends arbitrary offsets and
// leaders, and the local log is honest but often fails.
type hostileWorld struct {
	t       *testing.T
	rng     *rand.Source
	manager *Manager
	link    *link
	pending []pendingReply
	logEnd  int64
	broken  bool // an append has failed since the last probe, so later ones may not fit
	appends int  // batches appended
}

type pendingReply struct {
	id   event.RequestID
	body event.Body
}

// No response of the source, and no order of responses, violates MI-1, MI-2, MI-5, MI-6, MI-7 or MI-8.
func TestPartition_SurvivesHostileSource(t *testing.T) {
	settings, err := metadata.NewSettings(nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	appends, skipped := 0, uint64(0)
	for seed := range uint64(300) {
		m := New(Config{Shards: 1})
		m.settings = settings
		m.image = metadata.New(event.UUID{1})
		m.out = &event.Buf{}
		w := &hostileWorld{t: t, rng: rand.New(seed), manager: m, link: newLink(m)}
		for range 300 {
			w.step()
		}

		w.link.close()
		for len(w.pending) > 0 {
			w.deliver()
		}
		if m.buffered != 0 || m.calls.Len() != 0 {
			t.Fatalf("seed %d: %d bytes and %d calls are left", seed, m.buffered, m.calls.Len())
		}
		appends += w.appends
		skipped += w.link.skipped
	}
	if appends < 1000 || skipped == 0 {
		t.Errorf("only %d batches were appended and %d offsets skipped", appends, skipped)
	}
}

func (w *hostileWorld) oneIn(n int) bool { return w.rng.IntN(n) == 0 }

func (w *hostileWorld) step() {
	m, l := w.manager, w.link
	if len(l.partitions) == 0 || l.partitions[0].stopped() && w.oneIn(3) || w.oneIn(100) {
		w.startLeaderEpoch()
	}
	if w.oneIn(20) {
		l.def.State = []string{"", "", metadata.MirrorPaused, metadata.MirrorPromoting}[w.rng.IntN(4)]
	}
	if len(w.pending) > 0 && !w.oneIn(4) {
		w.deliver()
		return
	}

	m.now += retryDelay()
	m.wall += int64(retryDelay() / event.Millisecond)
	l.checkpointer.load()
	l.refresh()
	l.partitions[0].advance()
	l.partitions[0].resumeStream()
	l.checkpointer.save()
	w.serve()
}

func (w *hostileWorld) startLeaderEpoch() {
	l, epoch := w.link, int32(0)
	for _, old := range l.partitions {
		epoch = old.leaderEpoch + 1
		old.close()
	}
	p := newPartition(l, "t", event.TP{}, epoch, event.Origin{})
	p.tombstoneMs = 1 << 40
	p.skipsDeleted = !w.oneIn(3)
	l.partitions = []*partition{p}
}

func (w *hostileWorld) deliver() {
	i := w.rng.IntN(len(w.pending))
	reply := w.pending[i]
	w.pending = slices.Delete(w.pending, i, i+1)
	w.manager.calls.Complete(reply.id, reply.body)
	w.serve()
}

// serve executes the requests that have been sent, and holds their responses.
func (w *hostileWorld) serve() {
	for _, e := range w.manager.out.Effects() {
		var reply event.Body
		switch req := e.Body.(type) {
		case *event.MirrorCall:
			reply = &event.MirrorResult{Reply: w.serveCall(req.Request)}
			if w.oneIn(20) {
				reply = &event.MirrorResult{Error: "unreachable"}
			}
		case *event.ProbeMirror:
			w.broken = false
			reply = &event.MirrorProbed{End: w.logEnd, Open: make([]event.ProducerState, w.rng.IntN(3))}
		case *event.ShardProduce:
			reply = w.append(req)
		case *event.ShardDeleteRecords:
			reply = &event.ShardDeletedRecords{Results: make([]event.DeleteRecordsPartitionReply, 1)}
		}
		w.pending = append(w.pending, pendingReply{e.RequestID, reply})
	}
	w.manager.out = &event.Buf{}
}

func (w *hostileWorld) append(req *event.ShardProduce) event.Body {
	reply := &event.ShardProduced{Results: make([]event.ProducePartitionReply, len(req.Items))}
	for i, item := range req.Items {
		b := record.Batch(item.Batch)
		if !w.broken && b.BaseOffset() != w.logEnd {
			w.t.Fatalf("a batch starts at offset %d, but the log ends at %d", b.BaseOffset(), w.logEnd)
		}
		if w.broken || w.oneIn(30) {
			w.broken = true
			reply.Results[i].Code = event.CodeNotEnoughReplicas
			continue
		}
		w.logEnd = b.NextOffset()
		w.appends++
	}
	return reply
}

func (w *hostileWorld) serveCall(req event.Body) event.Body {
	switch req := req.(type) {
	case *event.Metadata:
		leader := event.Leader{Node: event.NodeID(w.rng.IntN(5) - 1)}
		return &event.MetadataReply{Topics: []event.MetadataTopicReply{
			{Name: "t", Partitions: []event.MetadataPartition{{Leader: leader}}},
		}}
	case *event.Fetch:
		return &event.FetchReply{Partitions: []event.FetchPartitionReply{w.fetch(req.Partitions[0].Offset)}}
	case *event.ListOffsets:
		reply := event.NewListOffsetsReply(len(req.Partitions), event.CodeNone)
		for i := range reply.Partitions {
			reply.Partitions[i].Offset = w.near(w.logEnd + 5)
		}
		return reply
	case *event.OffsetFetch:
		return &event.OffsetFetchReply{}
	default:
		return &event.GroupReply{Items: make([]event.Code, 1)}
	}
}

// near returns offset, or sometimes another one close to it.
func (w *hostileWorld) near(offset int64) int64 {
	if w.oneIn(4) {
		return max(offset+int64(w.rng.IntN(9))-3, 0)
	}
	return offset
}

func (w *hostileWorld) fetch(offset int64) (result event.FetchPartitionReply) {
	if w.oneIn(6) {
		result.Code = event.CodeOffsetOutOfRange
		return result
	}
	for range w.rng.IntN(4) {
		base, epoch := w.near(offset), int32(w.rng.IntN(4))-1
		builder := record.NewBuilder()
		builder.BaseOffset = base
		builder.LeaderEpoch = epoch
		for range 1 + w.rng.IntN(4) {
			builder.Add(0, nil, nil)
		}
		b := builder.Build()
		if w.oneIn(3) {
			b = record.Filler(base, base+1+int64(w.rng.IntN(5)), epoch)
		}
		result.Records = append(result.Records, b)
		offset = b.NextOffset()
	}
	result.HighWatermark = w.near(offset)
	result.LastStable = w.near(offset)
	result.LogStart = w.near(offset / 2)
	return result
}
