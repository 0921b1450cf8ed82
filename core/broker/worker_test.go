package broker

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
)

func newWorldWithWorkers(t *testing.T, n int, seed uint64) *world {
	w := newWorld(t)
	w.order = rand.New(seed)
	w.change = func(c *Config) { c.SetShards(n, rand.New(uint64(n))) }
	return w
}

// A single worker delivers all messages itself. stepWorker checks the routing between several workers.
func TestWorkers_SingleWorkerEmitsNoMessages(t *testing.T) {
	w := newWorldWithWorkers(t, 1, 1)
	w.manual = true
	w.start()
	w.create("a", 4)
	w.produce("a", 0, "x")
	w.stop()
	if len(w.messages) > 0 {
		t.Fatalf("got %d cross-worker messages, want 0", len(w.messages))
	}
}

// Every connection can reach every partition, in any message order and across a restart.
func TestWorkers_ServeEveryConnection(t *testing.T) {
	for seed := range uint64(20) {
		w := newWorldWithWorkers(t, 4, seed)
		w.start()
		for conn := range event.ConnID(8) {
			w.conn = conn
			name := fmt.Sprintf("t%d", conn)
			if r := w.create(name, 8); r.Topics[0].Code != event.CodeNone {
				t.Fatalf("create: %+v", r)
			}
			for p := range int32(8) {
				w.conn = (conn + event.ConnID(p)) % 8
				if r := w.produce(name, p, "x"); r.Code != event.CodeNone || r.BaseOffset != 0 {
					t.Fatalf("seed %d: the first produce to %s-%d through connection %d: %+v", seed, name, p, w.conn, r)
				}
			}
		}
		w.stop()
		w.start()
		for conn := range event.ConnID(8) {
			w.conn = conn
			for p := range int32(8) {
				if got := w.fetch(fmt.Sprintf("t%d", 7-conn), p, 0); len(got) != 1 || got[0] != "x" {
					t.Fatalf("seed %d: partition %d after a restart: %v", seed, p, got)
				}
			}
		}
	}
}

// K-3: CreateTopics is acknowledged only after every shard has applied its assignment and every router has adopted
// the image.
func TestWorkers_ResponseWaitsForPublication(t *testing.T) {
	for held := range 8 {
		w := newWorldWithWorkers(t, 4, uint64(held))
		w.start()
		w.conn = 1
		w.manual = true
		create := w.send(&event.CreateTopics{TimeoutMs: 60_000, Topics: []event.CreateTopic{{
			Name: "a", Partitions: 16, Replicas: 1,
		}}})
		// Withhold one update to another worker, or its acknowledgement.
		var kept *event.Event
		for range 500 {
			switch {
			case len(w.messages) == 0 && len(w.completions) > 0:
				ev := w.completions[0]
				w.completions = w.completions[1:]
				w.step(ev)
			case len(w.messages) == 0:
				w.now += event.Millisecond
				w.step(event.Event{Kind: event.KindTick})
			default:
				ev := w.messages[0]
				w.messages = w.messages[1:]
				if kept == nil && isPublishMessage(&ev, held) {
					kept = &ev
					continue
				}
				w.stepWorker(WorkerOf(ev.To), ev)
			}
		}
		if kept == nil {
			t.Fatalf("message %d was never sent", held)
		}
		if w.replies[create] != nil {
			t.Errorf("got a response while %T from %s to %s was in flight", kept.Body, kept.From, kept.To)
		}
		w.messages = append(w.messages, *kept)
		w.manual = false
		w.run(func() bool { return w.replies[create] != nil })
	}
}

// isPublishMessage reports whether ev is the n-th of the eight publication messages to and from workers 1 and 2.
func isPublishMessage(ev *event.Event, n int) bool {
	worker := uint8(1 + n/4)
	switch ev.Body.(type) {
	case *event.ShardAssign:
		return n%4 == 0 && ev.To.Index == worker
	case *event.ShardAssigned:
		return n%4 == 1 && ev.From.Index == worker
	case *event.ImageUpdate:
		return n%4 == 2 && ev.To.Index == worker
	case *event.ImageAdopted:
		return n%4 == 3 && ev.From.Index == worker
	}
	return false
}

// Each router allocates producer IDs from its own block.
func TestWorkers_ProducerIDsAreUnique(t *testing.T) {
	w := newWorldWithWorkers(t, 3, 1)
	seen := map[int64]event.ConnID{}
	for range 2 {
		w.start()
		for conn := range event.ConnID(9) {
			w.conn = conn
			r := call[*event.InitProducerIDReply](w, &event.InitProducerID{ProducerID: -1, ProducerEpoch: -1})
			if at, twice := seen[r.ProducerID]; twice || r.Code != event.CodeNone {
				t.Fatalf("connection %d: got ID %d, code %d; already issued to connection %d",
					conn, r.ProducerID, r.Code, at)
			}
			seen[r.ProducerID] = conn
		}
	}
}

// Closing a connection cancels its requests on the shards of all workers.
func TestWorkers_DisconnectCancelsOnAllShards(t *testing.T) {
	w := newWorldWithWorkers(t, 4, 1)
	w.start()
	w.create("a", 16)
	w.conn = 2
	parts := make([]event.FetchPartition, 16)
	for p := range parts {
		parts[p] = event.FetchPartition{
			Name: "a", Partition: int32(p), CurrentEpoch: -1, LastFetchedEpoch: -1, MaxBytes: 1000,
		}
	}
	fetch := w.send(&event.Fetch{ReplicaID: -1, MaxWaitMs: 60_000, MinBytes: 1, MaxBytes: 1000, Partitions: parts})
	w.step(event.Event{Kind: event.KindConnClosed, RequestID: event.RequestID{Conn: 2}})
	w.conn = 3
	for p := range int32(16) {
		w.produce("a", p, "x")
	}
	if w.replies[fetch] != nil {
		t.Fatal("got a response on a closed connection")
	}
}

// A failed write only makes the shard read-only. The next shutdown halts its worker, which then ignores all events
// (K-4).
func TestWorkers_HaltedWorkerIgnoresEvents(t *testing.T) {
	w := newWorldWithWorkers(t, 2, 1)
	w.start()
	w.create("a", 16)
	w.hold = true
	for p := range int32(16) {
		w.send(&event.Produce{Acks: -1, TimeoutMs: 60_000,
			Partitions: []event.ProducePartition{{Name: "a", Partition: p, Batch: batch("x")}}})
	}
	one := event.Machine{Role: event.RoleShard, Index: 1}
	for i := range w.completions {
		if ev := w.completions[i]; ev.IO.Machine() == one && !w.broker.Workers()[1].Stats().Shard.Store.ReadOnly {
			ev.Status = event.StatusIOError
			w.step(ev)
		}
	}
	var out event.Buf
	c := w.broker.Workers()[1]
	if w.halted != nil || !c.Stats().Shard.Store.ReadOnly || !w.broker.Ready() {
		t.Fatalf("after a failed write: halt is %+v, want a running broker with shard 1 read-only", w.halted)
	}
	c.Step(&event.Event{
		Kind: event.KindMessage, From: event.MetadataManager, To: one, Now: w.now, Body: &event.ShardStop{},
	}, &out)
	if n := out.Len(); n == 0 || out.Effects()[n-1].Halt != event.HaltDisk {
		t.Fatalf("shutdown emitted %d effects, want the last to be HaltDisk", n)
	}
	out.Reset()
	c.Step(&event.Event{Kind: event.KindTick, Now: w.now + event.Second}, &out)
	if out.Len() > 0 || c.Ready() || c.NextDeadline() != event.Never || w.broker.Ready() {
		t.Errorf("halted worker is still active: %d effects", out.Len())
	}
}
