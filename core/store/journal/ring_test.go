package journal

import (
	"bytes"
	"reflect"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"pgregory.net/rapid"
)

// world pairs a journal on a fault-injecting disk with a model that records every staged entry by frame.
type world struct {
	t     *rapid.T
	cfg   Config
	disk  *disk
	out   event.Buf
	j     *Journal
	super Superblock
	from  uint64 // frames below are checkpointed
	now   event.Time
	ios   uint64

	staged map[uint64][]stagedEntry
	acked  uint64 // largest Durable seen
	late   bool   // register chunks in a separate step, not immediately
	next   uint64 // first unused sequence number
}

type stagedEntry struct {
	entry   Entry
	payload []byte
}

func newWorld(t *rapid.T) *world {
	w := &world{t: t, disk: newDisk(), staged: map[uint64][]stagedEntry{}}
	w.out.Probing = true
	w.cfg = Config{
		Store:     event.Shard0,
		ChunkSize: int64(rapid.SampledFrom([]int{4, 5, 8, 16}).Draw(t, "chunk blocks")) * event.BlockSize,
		MaxChunks: rapid.IntRange(3, 5).Draw(t, "chunks"),
		MaxFrame:  4 * event.BlockSize,
		InFlight:  rapid.IntRange(1, 4).Draw(t, "in flight"),
		Reserve:   2 * event.BlockSize,
		SealAfter: event.Millisecond,
		Alloc:     func(n int) *event.Buffer { return event.NewBuffer(make([]byte, n), event.Machine{}) },
		NextIO:    func() event.IOID { w.ios++; return event.NewIOID(event.Shard0, w.ios) },
	}
	w.cfg.Writing = rapid.IntRange(1, w.cfg.InFlight).Draw(t, "being written")
	w.cfg.PackFrames = rapid.Bool().Draw(t, "packed")
	w.cfg.FillBytes = rapid.IntRange(0, 4).Draw(t, "fill") * event.BlockSize
	w.super = Superblock{Secret: [16]byte{1, 2, 3}, Incarnation: 1, First: 1, Durable: 1, ChunkSize: w.cfg.ChunkSize}
	w.from = 1
	w.begin()
	return w
}

func (w *world) begin() {
	if w.j == nil {
		w.j = New(w.cfg)
	}
	w.j.Begin(w.now, w.super, &w.out)
	w.acked = w.super.First
	w.staged = map[uint64][]stagedEntry{}
	for !w.j.Ready() {
		w.disk.take(&w.out)
		w.j.OnIO(w.disk.finish(0, w.now), &w.out)
	}
	w.registerChunks()
	w.disk.take(&w.out)
}

// stage stages an entry in both the journal and the model.
func (w *world) stage(e Entry, payload []byte) {
	seq, stored, _ := w.j.Stage(e, payload)
	if !bytes.Equal(stored, payload) {
		w.t.Fatalf("stored %d bytes differ from the %d staged", len(stored), len(payload))
	}
	w.staged[seq] = append(w.staged[seq], stagedEntry{e, bytes.Clone(payload)})
	w.next = seq + 1
}

func (w *world) append() {
	available := min(w.j.Available(), int64(w.j.MaxPayload()))
	if available <= 0 {
		return
	}
	n := rapid.OneOf(rapid.IntRange(0, int(min(available, 300))), rapid.IntRange(0, int(available))).Draw(w.t,
		"payload")
	e := Entry{Kind: EntryAppend, TP: event.TP{Partition: int32(n % 7)}, Epoch: 3, Base: int64(w.next), End: int64(n)}
	if n%5 == 0 {
		e.Kind = EntryPrefix
	}
	w.stage(e, bytes.Repeat([]byte{byte(w.next), byte(n), 7}, n/3+1)[:n])
}

func (w *world) control() {
	if w.j.Available() > 0 || len(w.j.closed) == 0 {
		w.stage(Entry{Kind: EntryTruncate, TP: event.TP{Partition: 1}, Base: int64(w.next), Pos: 9}, nil)
	}
}

func (w *world) complete() {
	if len(w.disk.pending) == 0 {
		return
	}
	i := rapid.IntRange(0, len(w.disk.pending)-1).Draw(w.t, "completes")
	if !w.j.OnIO(w.disk.finish(i, w.now), &w.out) {
		w.t.Fatal("OnIO = false for the journal's own operation")
	}
	if !w.late {
		w.registerChunks()
	}
	w.disk.take(&w.out)
	w.acked = max(w.acked, w.j.Durable())
}

// registerChunks records every prepared chunk in the superblock.
func (w *world) registerChunks() {
	w.super.Chunks = w.j.Chunks()
	w.j.RegisterChunks(w.super.Chunks)
}

func (w *world) endTurn() { w.j.EndTurn(w.now, &w.out); w.disk.take(&w.out) }

func (w *world) tick() {
	w.now += event.Millisecond
	w.j.OnTick(w.now, &w.out)
	w.next = w.j.Open() + uint64(min(1, len(w.j.open.entries)))
	w.disk.take(&w.out)
}

func (w *world) checkpoint() {
	if w.acked > w.from {
		w.from += uint64(rapid.IntRange(1, int(w.acked-w.from)).Draw(w.t, "covered"))
		w.j.Reuse(w.from)
	}
}

// completeAll completes all pending I/O.
func (w *world) completeAll() {
	for len(w.disk.pending) > 0 {
		w.complete()
	}
}

// drain runs the journal until it is idle and sealed.
func (w *world) drain() {
	for range 10_000 {
		if w.j.Idle() && len(w.disk.pending) == 0 {
			return
		}
		w.endTurn()
		if len(w.disk.pending) > 0 {
			w.complete()
		} else if w.j.staged() {
			w.from = w.acked
			w.j.Reuse(w.from)
		} else {
			w.tick()
		}
	}
	w.t.Fatal("journal did not become idle")
}

// recover runs a full recovery from the disk.
func (w *world) recover() *Recovery {
	w.j = New(w.cfg)
	w.out.Reset()
	w.j.Recover(w.super, w.from, &w.out)
	for {
		if r, ok := w.j.Recovery(); ok {
			w.out.Reset()
			return r
		}
		w.disk.take(&w.out)
		w.j.OnIO(w.disk.finish(0, w.now), &w.out)
	}
}

func (w *world) images() []ChunkImage {
	var list []ChunkImage
	for _, n := range w.disk.numbers() {
		list = append(list, ChunkImage{Number: n, Data: w.disk.files[n].data})
	}
	return list
}

// restart begins the next incarnation after recovery r.
func (w *world) restart(r *Recovery) {
	w.super.Incarnation++
	w.super.First, w.super.Durable, w.from, w.next = r.Next, r.Next, r.Next, r.Next
	w.super.Chunks = 0
	w.begin()
}

// checkFrames checks that the recovered frames are contiguous from the checkpoint, include every acknowledged frame,
// and match the model.
func (w *world) checkFrames(r *Recovery) {
	first := max(w.super.First, w.from)
	for i, f := range r.Frames {
		if f.Seq != first+uint64(i) || f.Seq >= w.next {
			w.t.Fatalf("got frame %d at index %d, want contiguous frames in [%d, %d)", f.Seq, i, first, w.next)
		}
		want := w.staged[f.Seq]
		if want == nil { // a seal that a tick staged
			want = []stagedEntry{{entry: Entry{Kind: EntrySeal}}}
		}
		if len(f.Entries) != len(want) || len(f.Payload) != len(want) {
			w.t.Fatalf("frame %d: got %d entries, want %d", f.Seq, len(f.Entries), len(want))
		}
		for k := range want {
			checkEntry(w.t, f.Seq, f.Entries[k], f.Payload[k], want[k])
		}
	}
	if end := first + uint64(len(r.Frames)); end < w.acked {
		w.t.Fatalf("acknowledged frames [%d, %d) are lost: %+v", end, w.acked, r.Lost)
	}
	if r.Next < w.minNext() || r.Next < r.Durable {
		w.t.Fatalf("next frame %d collides with frames that exist below %d", r.Next, w.minNext())
	}
}

// minNext returns the sequence number below which frames certainly reached the disk.
func (w *world) minNext() uint64 { return max(w.acked, w.super.First, w.from) }

func checkEntry(t *rapid.T, seq uint64, got Entry, payload []byte, want stagedEntry) {
	plain := got
	plain.Len, plain.CRC = 0, 0
	if plain != want.entry || !bytes.Equal(payload, want.payload) {
		t.Fatalf("frame %d: recovered %+v, staged %+v", seq, got, want.entry)
	}
}

func (w *world) checkClean(r *Recovery) {
	w.checkFrames(r)
	if len(r.Damage) > 0 || r.Lost != "" {
		w.t.Fatalf("damage reported without corruption: %+v %q", r.Damage, r.Lost)
	}
}

// run performs up to steps random operations.
func (w *world) run(steps int) {
	for range rapid.IntRange(0, steps).Draw(w.t, "steps") {
		switch rapid.IntRange(0, 10).Draw(w.t, "step") {
		case 0, 1, 2:
			w.append()
		case 3:
			w.control()
		case 4, 5:
			w.endTurn()
		case 6, 7:
			w.complete()
		case 8:
			w.tick()
		case 9:
			w.checkpoint()
		case 10:
			w.registerChunks()
		}
	}
}

func TestJournal_RecoversEveryAckedFrameAfterAnyCrash(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		for range rapid.IntRange(1, 4).Draw(t, "incarnations") {
			w.run(60)
			w.disk.crash(t)
			r := w.recover()
			w.checkClean(r)
			if again := w.recover(); !reflect.DeepEqual(r, again) {
				t.Fatalf("recovered twice, %+v then %+v", r, again)
			}
			images := w.images()
			slices.Reverse(images)
			if again := (Layout{}).Validate(w.super, w.from, images); !reflect.DeepEqual(r, again) {
				t.Fatalf("chunk order changes the result from %+v to %+v", r, again)
			}
			w.restart(r)
		}
	})
}

func TestJournal_LapsTheRing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		size := w.j.MaxPayload() / rapid.IntRange(1, 3).Draw(t, "share")
		for i := range 40 {
			w.completeAll()
			if w.j.Available() < int64(size) {
				t.Fatalf("append %d: %d bytes available in an empty ring, want %d; occupied %d",
					i, w.j.Available(), size, w.j.Occupied())
			}
			w.stage(Entry{Kind: EntryAppend, Base: int64(i)}, bytes.Repeat([]byte{byte(i)}, size))
			w.drain()
			w.from = w.acked
			w.j.Reuse(w.from)
			if w.j.Occupied() != 0 {
				t.Fatalf("got %d bytes occupied after a full checkpoint, want 0", w.j.Occupied())
			}
		}
		w.disk.crash(t)
		r := w.recover()
		w.checkClean(r)
		if len(r.Frames) != 0 || r.Torn {
			t.Fatalf("%d frames recovered, all were checkpointed", len(r.Frames))
		}
	})
}

// If the caller respects Available and checkpoints when it reaches zero, control entries always fit and space always
// returns.
func TestJournal_AvailableExcludesReserve(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		for range 30 {
			for w.completeAll(); w.j.Available() > 0; w.completeAll() {
				w.append()
				w.endTurn()
			}
			w.control()
			w.endTurn()
			if len(w.j.closed) > 0 {
				t.Fatalf("control entry does not fit: available %d, free %d", w.j.Available(), w.j.ring.space())
			}
			if used := w.j.Capacity() - w.j.Occupied(); used > w.cfg.Reserve+2*int64(w.cfg.MaxFrame)+w.cfg.ChunkSize {
				t.Fatalf("no space available although %d bytes are unoccupied", used)
			}
			w.drain()
			w.checkpoint()
			w.from = w.acked
			w.j.Reuse(w.from)
			w.completeAll()
			if w.j.Available() < int64(w.j.MaxPayload()) {
				t.Fatalf("got %d bytes available in an empty ring, want MaxPayload", w.j.Available())
			}
		}
	})
}
