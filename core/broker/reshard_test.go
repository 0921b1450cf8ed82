package broker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
)

// hard reads the metadata store's hard state from disk.
func (w *world) hard() store.HardState { return w.hardOf(event.MetadataManager) }

func (w *world) hardOf(m event.Machine) store.HardState {
	w.t.Helper()
	small := &store.Files{
		Machine:  m,
		Hard:     w.disk.Files[event.File{Kind: event.FileHardState, Store: m}],
		Identity: w.disk.Files[event.File{Kind: event.FileIdentity, Store: m}],
	}
	for i := range small.Checkpoints {
		small.Checkpoints[i] = w.disk.Files[event.File{Kind: event.FileCheckpoint, Store: m, Base: int64(i)}]
	}
	for f := range w.disk.Files {
		if f.Kind == event.FileChunk && f.Store == m {
			small.Chunks = append(small.Chunks, journal.ChunkImage{Number: f.Base})
		}
	}
	s := store.Examine(small)
	if s.Refusal != nil {
		w.t.Fatal(s.Refusal.Text)
	}
	return s.Hard
}

func (w *world) config(shards int) Config {
	cfg := Tiny(rand.New(w.seed))
	w.seed++
	cfg.Node, cfg.Endpoints = 1, []event.Endpoint{{Name: "PLAINTEXT", Host: "localhost", Port: 9092}}
	cfg.SetShards(shards, cfg.Rand)
	return cfg
}

// reshard runs a Reshard for at most the given number of events. It returns the halt effect, or nil if it was
// interrupted.
func (w *world) reshard(shards, events int) *event.Effect {
	w.t.Helper()
	m, err := NewReshard(w.config(shards), w.hard())
	if err != nil {
		w.t.Fatal(err)
	}
	todo := []event.Event{{Kind: event.KindStart}}
	var out event.Buf
	var halted *event.Effect
	for range events {
		ev := event.Event{Kind: event.KindTick}
		if len(todo) > 0 && (todo[0].Kind == event.KindStart || m.NextDeadline() > w.now) {
			ev, todo = todo[0], todo[1:]
			w.now += 20 * event.Microsecond
		} else if next := m.NextDeadline(); next != event.Never {
			w.now = max(next, w.now+1)
		} else {
			w.t.Fatal("resharding made no progress")
		}
		ev.Now, ev.Wall = w.now, int64(w.now/event.Millisecond)
		out.Reset()
		m.Step(&ev, &out)
		for i, e := range out.Effects() {
			switch e.Op {
			case event.OpHalt:
				halted = &event.Effect{Halt: e.Halt, Text: e.Text}
			case event.OpRelease:
			case event.OpSendMachine, event.OpReply, event.OpCloseConn, event.OpSendRequest, event.OpObject:
				w.t.Fatalf("unexpected effect during resharding: %s", &e)
			default:
				todo = append(todo, w.disk.Do(&out.Effects()[i]))
			}
		}
		if halted != nil {
			return halted
		}
	}
	return nil
}

// reshardFully reshards until the directory has the given shard count.
func (w *world) reshardFully(shards int) {
	w.t.Helper()
	for NeedsReshard(w.hard(), shards) {
		if h := w.reshard(shards, 1<<20); h == nil || h.Halt != event.HaltClean {
			w.t.Fatalf("resharding to %d shards halted with %d: %s", shards, h.Halt, h.Text)
		}
	}
}

// Every partition stays readable and writable through a series of reshards, each interrupted by many crashes.
func TestReshard_PreservesPartitionsAcrossCrashes(t *testing.T) {
	testsize.Require(t, testsize.CI, "crashes at many steps")
	const partitions = 8
	w := newWorld(t)
	w.change = func(c *Config) { c.SetShards(1, c.Rand) }
	w.start()
	w.create("a", partitions)
	var want [partitions][]string
	kills := 0
	for round, shards := range []int{1, 3, 2, 5, 1, 4} {
		if round > 0 {
			for k := 1; ; k += 1 + k/40 {
				if h := w.reshard(shards, k); h != nil {
					if h.Halt != event.HaltClean {
						t.Fatalf("resharding to %d shards halted with %d: %s", shards, h.Halt, h.Text)
					}
					break
				}
				kills++
			}
			if NeedsReshard(w.hard(), shards) {
				t.Fatalf("resharding to %d shards is incomplete: %+v", shards, w.hard())
			}
		}
		w.change = func(c *Config) { c.SetShards(shards, c.Rand) }
		w.start()
		for p := range int32(partitions) {
			if got := w.fetch("a", p, 0); !slices.Equal(got, want[p]) {
				t.Fatalf("%d shards: partition %d holds %v, want %v", shards, p, got, want[p])
			}
			v := fmt.Sprintf("round %d", round)
			if r := w.produce("a", p, v); r.Code != event.CodeNone || r.BaseOffset != int64(len(want[p])) {
				t.Fatalf("%d shards: produce to %d: %+v", shards, p, r)
			}
			want[p] = append(want[p], v)
		}
		if round%2 == 0 {
			w.stop() // odd rounds crash instead
		}
	}
	t.Logf("%d kills", kills)
}

// An interrupted reshard is finished before one to a different count starts.
func TestReshard_FinishesInterruptedRunFirst(t *testing.T) {
	w := newWorld(t)
	w.start()
	w.create("a", 5)
	w.produce("a", 3, "x")
	w.stop()
	for k := 1; w.hard().ReshardTo == 0; k++ {
		if w.reshard(4, k) != nil {
			t.Fatal("resharding finished without being recorded")
		}
	}
	if b, err := New(w.config(4)); err != nil || b == nil {
		t.Fatal(err)
	}
	w.change = func(c *Config) { c.SetShards(4, c.Rand) }
	w.boot()
	w.run(func() bool { return w.halted != nil })
	if w.halted.Halt != event.HaltRefused || !strings.Contains(w.halted.Text, "is being resharded from 1 to 4 shards") {
		t.Fatalf("start on a partly resharded directory: got %+v, want a refusal", w.halted)
	}
	w.reshardFully(2)
	w.change = func(c *Config) { c.SetShards(2, c.Rand) }
	w.start()
	if got := w.fetch("a", 3, 0); !slices.Equal(got, []string{"x"}) {
		t.Fatalf("got %v", got)
	}
}

// A reshard runs without connections, so it must not contact the source of a mirror.
func TestReshard_LeavesMirrorsAlone(t *testing.T) {
	w := newWorld(t)
	w.start()
	reply := call[*event.AdminReply](w, &event.CreateMirror{
		Mirror: "east", State: metadata.MirrorRunning,
		Configs: []event.ConfigEntry{
			{Key: metadata.MirrorServers, Value: "east:9092"}, {Key: metadata.MirrorTopics, Value: ".*"},
		},
	})
	if reply.Code != event.CodeNone {
		t.Fatalf("create a mirror: got %+v, want success", reply)
	}
	w.stop()

	// A shard that aborts a mirrored transaction addresses the result to the mirror manager.
	m, err := NewReshard(w.config(3), w.hard())
	if err != nil {
		t.Fatal(err)
	}
	m.Step(&event.Event{Kind: event.KindMessage, To: event.MirrorManager(), Body: &event.ShardProduced{}}, &event.Buf{})
	w.reshardFully(3)
}

// WAL8: resharding runs the startup checks, so a lost store is not mistaken for an empty one.
func TestReshard_RefusesLostShard(t *testing.T) {
	for _, before := range []int{2, 3} { // original shards, and shards created by resharding
		w := newWorld(t)
		w.change = func(c *Config) { c.SetShards(2, c.Rand) }
		w.start()
		w.create("a", 4)
		w.produce("a", 0, "x")
		w.stop()
		w.reshardFully(before)
		w.disk.Remove(event.File{Kind: event.DirStore, Store: event.Machine{Role: event.RoleShard, Index: 1}})
		h := w.reshard(1, 1<<20)
		if h == nil || h.Halt != event.HaltRefused || !strings.Contains(h.Text, "shard-1 is missing") {
			t.Fatalf("%+v", h)
		}
	}
}
