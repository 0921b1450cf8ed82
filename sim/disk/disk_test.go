package disk

import (
	"bytes"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

var (
	hard    = event.File{Kind: event.FileHardState, Store: event.Shard0}
	chunk   = event.File{Kind: event.FileChunk, Store: event.Shard0, Base: 3}
	segment = event.File{Kind: event.FileSegment, Store: event.Shard0, Topic: event.UUID{7}, Partition: 1, Base: 42}
)

// harness submits and completes one operation at a time.
type harness struct {
	*Disk
	t   tester
	ids uint64
	buf event.Buf
}

// tester is implemented by both *testing.T and *rapid.T.
type tester interface {
	Helper()
	Fatalf(format string, args ...any)
}

func newHarness(t tester) *harness { return &harness{Disk: New(), t: t} }

func (h *harness) io() event.IOID {
	h.ids++
	return event.NewIOID(event.Shard0, h.ids)
}

// submit submits the last buffered effect and returns its ID.
func (h *harness) submit() event.IOID {
	e := h.buf.Effects()[h.buf.Len()-1]
	h.Submit(&e)
	return e.IO
}

func (h *harness) complete(io event.IOID) event.Event {
	var ev event.Event
	if !h.Complete(io, &ev) {
		h.t.Fatalf("operation %x is not in flight", io)
	}
	return ev
}

func (h *harness) do() event.Event { return h.complete(h.submit()) }

func (h *harness) ok() event.Event {
	h.t.Helper()
	ev := h.do()
	if ev.Status != event.StatusOK {
		h.t.Fatalf("status %s", ev.Status)
	}
	return ev
}

func (h *harness) create(f event.File)            { h.buf.CreateFile(h.io(), f); h.ok() }
func (h *harness) truncate(f event.File, n int64) { h.buf.TruncateFile(h.io(), f, n); h.ok() }
func (h *harness) remove(f event.File)            { h.buf.RemoveFile(h.io(), f); h.ok() }
func (h *harness) rename(f, to event.File)        { h.buf.RenameFile(h.io(), f, to); h.ok() }
func (h *harness) syncFile(f event.File)          { h.buf.SyncFile(h.io(), f); h.ok() }
func (h *harness) syncDir(f event.File)           { h.buf.SyncDir(h.io(), f); h.ok() }
func (h *harness) syncFs()                        { h.buf.SyncFs(h.io()); h.ok() }
func (h *harness) write(f event.File, off int64, fill byte, durable bool) {
	h.buf.WriteFile(h.io(), f, off, block1(fill), durable)
	h.ok()
}

// newHarnessWithFile returns a harness in which f is durable and has one block per fill byte.
func newHarnessWithFile(t tester, f event.File, fill ...byte) *harness {
	r := newHarness(t)
	r.create(f)
	for i, b := range fill {
		r.write(f, int64(i)*event.BlockSize, b, false)
	}
	r.syncFs()
	return r
}

func block1(fill byte) []byte { return bytes.Repeat([]byte{fill}, event.BlockSize) }

// renderBlocks renders a file as one character per block: its fill byte, "." for zeros or "?" for mixed contents. A
// missing file is "-".
func renderBlocks(d *Disk, f event.File) string {
	image, ok := d.Image(f)
	if !ok {
		return "-"
	}
	out := []byte{}
	for len(image) > 0 {
		n := min(len(image), event.BlockSize)
		c := image[0]
		if !bytes.Equal(image[:n], bytes.Repeat([]byte{c}, n)) {
			c = '?'
		} else if c == 0 {
			c = '.'
		}
		out = append(out, c)
		image = image[n:]
	}
	return string(out)
}

// This table specifies durability. For each sequence of operations it gives the segment's contents after a power loss
// with KeepNone and with KeepAll.
func TestPowerLoss_KeepsSyncedState(t *testing.T) {
	dir := segment.Dir()
	tomb := event.File{Kind: event.DirTombstone, Store: dir.Store, Topic: dir.Topic, Partition: dir.Partition}
	for _, tc := range []struct {
		name      string
		start     []byte
		do        func(r *harness)
		none, all string
	}{
		{"a write is volatile", []byte("ab"), func(r *harness) { r.write(segment, 0, 'x', false) }, "ab", "xb"},
		{"a durable write survives", []byte("ab"), func(r *harness) { r.write(segment, 0, 'x', true) }, "xb", "xb"},
		{"a durable write makes no earlier write durable", []byte("ab"), func(r *harness) {
			r.write(segment, 0, 'x', false)
			r.write(segment, event.BlockSize, 'y', true)
		}, "ay", "xy"},
		{"a durable write persists the file size it needs", []byte("a"), func(r *harness) {
			r.write(segment, 2*event.BlockSize, 'x', false)
			r.write(segment, event.BlockSize, 'y', true)
		}, "ay", "ayx"},
		{"a durable write after a truncation", []byte("abc"), func(r *harness) {
			r.truncate(segment, 0)
			r.write(segment, event.BlockSize, 'y', true)
		}, "ayc", ".y"},
		{"SyncFile covers content and size", []byte("a"), func(r *harness) {
			r.write(segment, event.BlockSize, 'y', false)
			r.syncFile(segment)
			r.write(segment, 0, 'x', false)
		}, "ay", "xy"},
		{"growth is volatile", []byte("a"), func(r *harness) {
			r.buf.AllocateFile(r.io(), segment, 3*event.BlockSize)
			r.ok()
		}, "a", "a.."},
		{"a truncation is volatile", []byte("ab"), func(r *harness) {
			r.truncate(segment, event.BlockSize)
		}, "ab", "a"},
		{"a synced truncation survives", []byte("ab"), func(r *harness) {
			r.truncate(segment, event.BlockSize)
			r.syncFile(segment)
			r.truncate(segment, 2*event.BlockSize)
		}, "a", "a."},
		{"a removal is volatile", []byte("a"), func(r *harness) { r.remove(segment) }, "a", "-"},
		{"a synced removal survives", []byte("a"), func(r *harness) { r.remove(segment); r.syncDir(dir) }, "-", "-"},
		{"a new file needs SyncDir", []byte("a"), func(r *harness) {
			r.remove(segment)
			r.syncDir(dir)
			r.create(segment)
			r.write(segment, 0, 'x', false)
			r.syncFile(segment)
		}, "-", "x"},
		{"SyncDir is not SyncFile", []byte("a"), func(r *harness) {
			r.remove(segment)
			r.create(segment)
			r.write(segment, 0, 'x', false)
			r.syncDir(dir)
		}, "", "x"},
		{"a durable write makes no entry durable", []byte("a"), func(r *harness) {
			r.remove(segment)
			r.syncDir(dir)
			r.create(segment)
			r.write(segment, 0, 'x', true)
		}, "-", "x"},
		{"SyncDir covers the parents", []byte("a"), func(r *harness) {
			r.remove(dir)
			r.syncFs()
			r.create(segment)
			r.syncDir(dir)
		}, "", ""},
		{"files move with a renamed directory", []byte("a"), func(r *harness) {
			r.rename(dir, tomb)
			r.syncDir(dir.Dir())
		}, "-", "-"},
		{"a rename is volatile", []byte("a"), func(r *harness) { r.rename(dir, tomb) }, "a", "-"},
		{"SyncFs covers everything", []byte("a"), func(r *harness) {
			r.remove(segment)
			r.create(segment)
			r.write(segment, 0, 'x', false)
			r.syncFs()
		}, "x", "x"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			r := newHarnessWithFile(t, segment, tc.start...)
			tc.do(r)
			for keep, want := range map[Keep]string{KeepNone: tc.none, KeepAll: tc.all} {
				d := r.Clone()
				d.LosePower(Crash{Seed: 1, Data: keep, Meta: keep})
				if got := renderBlocks(d, segment); got != want {
					t.Errorf("keep %s: got %q, want %q", keep, got, want)
				}
				before := d.DigestOf(event.File{})
				d.LosePower(Crash{Seed: 2, Data: KeepNone, Meta: KeepNone})
				if d.DigestOf(event.File{}) != before {
					t.Errorf("keep %s: volatile state remains after power loss", keep)
				}
			}
		})
	}
}

func TestSync_CoversOnlyEarlierWrites(t *testing.T) {
	r := newHarnessWithFile(t, segment, 'a', 'b')
	r.write(segment, 0, 'x', false)
	r.buf.SyncFile(r.io(), segment)
	sync := r.submit()
	r.write(segment, event.BlockSize, 'y', false)
	r.complete(sync)
	r.LosePower(Crash{})
	if got := renderBlocks(r.Disk, segment); got != "xb" {
		t.Fatalf("got %q, want xb", got)
	}
}

func TestKill_KeepsTheVolatileImageVolatile(t *testing.T) {
	r := newHarnessWithFile(t, segment, 'a')
	r.write(segment, 0, 'x', false)
	r.Kill(Crash{})
	if got := renderBlocks(r.Disk, segment); got != "x" {
		t.Fatalf("after kill: got %q, want x", got)
	}
	r.LosePower(Crash{})
	if got := renderBlocks(r.Disk, segment); got != "a" {
		t.Fatalf("after power loss: got %q, want a", got)
	}
}

func TestCrash_TearsWritesInFlightBySector(t *testing.T) {
	sawTorn, sawNone, sawAll, sawHole := false, false, false, false
	for seed := range uint64(200) {
		for _, cut := range []bool{false, true} {
			r := newHarnessWithFile(t, chunk, 'a')
			r.buf.WriteFile(r.io(), chunk, 0, block1('x'), true)
			r.submit()
			c := Crash{Seed: seed, InFlight: KeepSome}
			if cut {
				r.LosePower(c)
			} else {
				r.Kill(c)
			}
			image, _ := r.Image(chunk)
			switch renderBlocks(r.Disk, chunk) {
			case "a":
				sawNone = true
			case "x":
				sawAll = true
			default:
				sawTorn = true
				sawHole = sawHole || image[0] == 'a' && image[event.BlockSize-1] == 'x'
			}
			for s := 0; s < len(image); s += event.SectorSize {
				if got := image[s : s+event.SectorSize]; !bytes.Equal(got, bytes.Repeat(got[:1], len(got))) {
					t.Fatalf("seed %d: sector %d is torn inside", seed, s)
				}
			}
			if r.Pending() != 0 {
				t.Fatal("operations outlived the crash")
			}
		}
	}
	if !sawTorn || !sawNone || !sawAll || !sawHole {
		t.Fatalf("torn %v none %v all %v hole %v", sawTorn, sawNone, sawAll, sawHole)
	}
}

func TestIsDurable(t *testing.T) {
	r := newHarnessWithFile(t, segment, 'a', 'b')
	if !r.IsDurable(segment, 0, 2*event.BlockSize) {
		t.Fatal("synced, but not durable")
	}
	r.write(segment, event.BlockSize, 'x', false)
	if r.IsDurable(segment, 0, 2*event.BlockSize) || !r.IsDurable(segment, 0, event.BlockSize) {
		t.Fatal("want only the block with the unsynced write to be non-durable")
	}
	r.write(segment, event.BlockSize, 'y', true)
	if !r.IsDurable(segment, 0, 2*event.BlockSize) {
		t.Fatal("not durable after a durable write")
	}
	r.remove(segment)
	r.create(segment)
	if r.IsDurable(segment, 0, 0) {
		t.Fatal("re-created file is reported as durable")
	}
}

func TestFaults(t *testing.T) {
	r := newHarnessWithFile(t, chunk, 'a', 'b', 'c')
	readAll := func() event.Status {
		r.buf.ReadFile(r.io(), chunk, 0, 3*event.BlockSize)
		return r.do().Status
	}
	r.FailReads(chunk, event.BlockSize, 2)
	if a, b, c := readAll(), readAll(), readAll(); a != event.StatusIOError || b != event.StatusIOError ||
		c != event.StatusOK {
		t.Fatalf("transient read error: got %s %s %s, want two errors, then ok", a, b, c)
	}
	r.FailReads(chunk, event.BlockSize, -1)
	for range 3 {
		if s := readAll(); s != event.StatusIOError {
			t.Fatalf("permanent read error: got %s, want an I/O error", s)
		}
	}
	if c := r.Clone(); !c.consumeReadError(c.index[chunk], 0, 3*event.BlockSize) {
		t.Fatal("clone lost the bad block")
	}
	r.write(chunk, event.BlockSize, 'x', true)
	if s := readAll(); s != event.StatusOK {
		t.Fatalf("read after overwrite: got %s, want ok", s)
	}
	if !r.FlipBit(chunk, 5, 0) || r.FlipBit(chunk, 3*event.BlockSize, 0) {
		t.Fatal("FlipBit: want true within the file and false past its end")
	}
	for range 2 {
		image, _ := r.Image(chunk)
		if image[5] != 'a'^1 {
			t.Fatal("flipped bit did not persist")
		}
		r.LosePower(Crash{})
	}
}

func TestFail_LeavesPartialWrite(t *testing.T) {
	seen := map[string]bool{}
	for seed := range uint64(50) {
		r := newHarnessWithFile(t, chunk, 'a')
		r.buf.WriteFile(r.io(), chunk, 0, block1('x'), true)
		var ev event.Event
		if !r.Fail(r.submit(), event.StatusIOError, seed, &ev) || ev.Status != event.StatusIOError || ev.N != 0 {
			t.Fatalf("%+v", ev)
		}
		seen[renderBlocks(r.Disk, chunk)] = true
	}
	if !seen["a"] || !seen["x"] || !seen["?"] {
		t.Fatalf("outcomes %v", seen)
	}
}

func TestCapacity(t *testing.T) {
	r := newHarnessWithFile(t, chunk, 'a')
	r.SetCapacity(2 * event.BlockSize)
	r.buf.AllocateFile(r.io(), chunk, 3*event.BlockSize)
	if ev := r.do(); ev.Status != event.StatusNoSpace {
		t.Fatal(ev.Status)
	}
	r.write(chunk, event.BlockSize, 'b', true)
	r.buf.WriteFile(r.io(), chunk, 2*event.BlockSize, block1('c'), true)
	if ev := r.do(); ev.Status != event.StatusNoSpace || renderBlocks(r.Disk, chunk) != "ab" {
		t.Fatal(ev.Status)
	}
	r.buf.CreateFile(r.io(), segment)
	if ev := r.do(); ev.Status != event.StatusNoSpace {
		t.Fatal(ev.Status)
	}
	r.remove(chunk)
	if r.Used() != 0 {
		t.Fatalf("empty disk uses %d bytes, want 0", r.Used())
	}
}

func TestInvariants_AreChecked(t *testing.T) {
	two := int64(2 * event.BlockSize)
	for name, submit := range map[string]func(r *harness){
		"V-1 same id": func(r *harness) {
			r.buf.StatFile(7, hard)
			r.submit()
			r.buf.StatFile(7, hard)
			r.submit()
		},
		"V-2 overlapping writes": func(r *harness) {
			inFlight(r, 0, two)
			inFlight(r, event.BlockSize, two)
		},
		"V-2 read during write": func(r *harness) {
			inFlight(r, 0, two)
			r.buf.ReadFile(r.io(), chunk, 0, two)
			r.submit()
		},
		"V-2 write during create": func(r *harness) {
			r.buf.CreateFile(r.io(), chunk)
			r.submit()
			inFlight(r, 0, two)
		},
		"V-2 truncate during write": func(r *harness) {
			inFlight(r, 0, two)
			r.buf.TruncateFile(r.io(), chunk, 1)
			r.submit()
		},
		"V-2 directory removed during write": func(r *harness) {
			inFlight(r, 0, two)
			r.buf.RemoveFile(r.io(), chunk.Dir())
			r.submit()
		},
		"IO-5 unaligned offset": func(r *harness) {
			r.buf.WriteFile(r.io(), chunk, 512, block1('x'), true)
			r.submit()
		},
		"IO-5 unaligned length":     func(r *harness) { r.buf.ReadFile(r.io(), chunk, 0, 100); r.submit() },
		"IO-5 not a disk operation": func(r *harness) { r.buf.Halt(event.HaltClean, ""); r.submit() },
		"V-4 bytes change": func(r *harness) {
			data := block1('x')
			r.buf.WriteFile(r.io(), chunk, 0, data, true)
			io := r.submit()
			data[9] = 'y'
			r.complete(io)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newHarnessWithFile(t, chunk, 'a', 'b', 'c', 'd')
			defer func() {
				v, ok := recover().(invariant.Violation)
				if !ok || v.Text[:3] != name[:3] {
					t.Fatalf("got %v", v)
				}
			}()
			submit(r)
			t.Fatal("no violation")
		})
	}
	r := newHarnessWithFile(t, chunk, 'a', 'b', 'c', 'd')
	inFlight(r, 0, two)
	inFlight(r, two, two)
	r.buf.TruncateFile(r.io(), chunk, 4*event.BlockSize)
	r.submit()
}

func inFlight(r *harness, off, n int64) {
	r.buf.WriteFile(r.io(), chunk, off, make([]byte, n), false)
	r.submit()
}

func BenchmarkDurableWrite(b *testing.B) {
	r := newHarnessWithFile(b, chunk, make([]byte, 16)...)
	data := make([]byte, 2*event.BlockSize)
	var ev event.Event
	b.ReportAllocs()
	for i := range b.N {
		r.buf.Reset()
		r.buf.WriteFile(event.NewIOID(event.Shard0, uint64(i)), chunk, int64(i%8)*2*event.BlockSize, data, true)
		e := &r.buf.Effects()[0]
		r.Submit(e)
		r.Complete(e.IO, &ev)
	}
}

func TestHoldsDurably(t *testing.T) {
	r := newHarnessWithFile(t, chunk, 'a', 'b', 'c')
	r.write(chunk, 0, 'x', true)
	r.write(chunk, event.BlockSize, 'y', false)
	for needle, want := range map[string]bool{"xxx": true, "aaa": false, "yyy": false, "bbb": true, "ccc": true,
		"xxbb": true} {
		if got := r.HoldsDurably([]byte(needle)); got != want {
			t.Errorf("%s: %v", needle, got)
		}
	}
}

// A batch written directly to its segment may have its head, its tail, both or neither in the journal. Other batches
// may follow it in the segment.
func TestHoldsInPieces(t *testing.T) {
	r := newHarnessWithFile(t, chunk, 't', 'h')
	r.create(segment)
	r.write(segment, 0, 'a', true)
	r.write(segment, event.BlockSize, 'b', true)
	r.syncFs()
	r.write(segment, 2*event.BlockSize, 'v', false)
	whole := strings.Repeat("b", event.BlockSize)
	for needle, want := range map[string]bool{
		"hh" + whole + "tt":  true,
		"aa" + whole + "tt":  true,
		"hhbbb":              true,  // other batches follow in the block
		"hhaaa":              true,  // likewise, in the first block
		"hh" + whole + "vv":  false, // the tail is not durable
		"hhvvv":              false,
		"xx" + whole + "tt":  false,
		"hhtt":               false, // no part is in the segment
		"aatt":               true,
		"hh" + whole + "ttx": false,
	} {
		if got := r.HoldsInPieces([]byte(needle), event.FileSegment); got != want {
			t.Errorf("%.2s..., %d bytes, ...%s: %v", needle, len(needle), needle[len(needle)-3:], got)
		}
	}
}

// EverHeld finds data of a removed segment that became durable through a sync rather than a durable write.
func TestEverHeld_FindsSyncedData(t *testing.T) {
	for _, loss := range []string{"file", "directory", "truncation"} {
		r := newHarnessWithFile(t, chunk, 't')
		r.KeepHistory()
		r.create(segment)
		r.write(segment, 0, 'a', false)
		r.syncFs()
		r.write(segment, 0, 'v', false)
		switch loss {
		case "file":
			r.buf.RemoveFile(r.io(), segment)
		case "directory":
			r.buf.RemoveFile(r.io(), segment.Dir())
		default:
			r.buf.TruncateFile(r.io(), segment, 0)
		}
		r.ok()
		if !r.EverHeld([]byte("aaa")) || r.EverHeld([]byte("vvv")) {
			t.Errorf("%s: EverHeld: synced = %v, unsynced = %v; want true, false", loss,
				r.EverHeld([]byte("aaa")), r.EverHeld([]byte("vvv")))
		}
	}
}

func TestDurableWrite_NewestFirst(t *testing.T) {
	r := newHarnessWithFile(t, chunk, 'a', 'b', 'c')
	r.create(hard)
	for i := range int64(3) {
		r.write(chunk, i*event.BlockSize, 'x', true)
		r.write(hard, 0, 'h', true)
	}
	r.write(chunk, 0, 0, true) // An erasure proves no frame durable.
	for rank, want := range []int64{2, 1, 0} {
		if f, off, n, ok := r.DurableWrite(event.FileChunk, event.Shard0, rank); !ok || f != chunk ||
			off != want*event.BlockSize || n != event.BlockSize {
			t.Errorf("rank %d: %s %d %d %v", rank, f, off, n, ok)
		}
	}
	if _, _, _, ok := r.DurableWrite(event.FileChunk, event.Shard0, 3); ok {
		t.Error("found a fourth write, want only three")
	}
}

func TestPowerLoss_GarblesOnlyUnsyncedBlocks(t *testing.T) {
	flight, unsynced := false, false
	for seed := range uint64(60) {
		r := newHarnessWithFile(t, segment, 'a', 'b', 'c')
		r.write(segment, event.BlockSize, 'x', false)
		r.buf.WriteFile(r.io(), segment, 2*event.BlockSize, block1('y'), true)
		r.submit()
		r.LosePower(Crash{Seed: seed, Shorn: true})
		image, _ := r.Image(segment)
		if !bytes.Equal(image[:event.BlockSize], block1('a')) {
			t.Fatalf("seed %d: a synced block was damaged", seed)
		}
		unsynced = unsynced || renderBlocks(r.Disk, segment)[1] == '?'
		flight = flight || renderBlocks(r.Disk, segment)[2] == '?'
		if !r.IsDurable(segment, 0, 3*event.BlockSize) {
			t.Fatal("volatile state remains after power loss")
		}
	}
	if !flight || !unsynced {
		t.Fatalf("in flight %v, unsynced %v", flight, unsynced)
	}
}

// Recovery may accept a direct write that never completed, so a fault injector must know of it. An interrupted journal
// write may be torn, and must not count as a frame.
func TestRecent_IncludesInterruptedSegmentWrites(t *testing.T) {
	for name, crash := range map[string]func(*Disk, Crash){"kill": (*Disk).Kill, "power loss": (*Disk).LosePower} {
		for file, want := range map[event.File]bool{segment: true, chunk: false} {
			r := newHarnessWithFile(t, file, 'a')
			r.buf.WriteFile(r.io(), file, event.BlockSize, block1('x'), true)
			r.submit()
			crash(r.Disk, Crash{InFlight: KeepAll})
			got := false
			r.Recent(func(f event.File, off, n int64) bool {
				got = f == file && off == event.BlockSize && n == event.BlockSize
				return false
			})
			if got != want {
				t.Errorf("%s: the write to %s is listed = %t, want %t", name, file.Path(), got, want)
			}
		}
	}
}
