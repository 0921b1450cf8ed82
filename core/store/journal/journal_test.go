package journal

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// smallConfig returns a configuration whose limits are easy to reach.
func smallConfig() Config {
	ios := uint64(0)
	return Config{
		Store: event.MetadataManager, ChunkSize: 8 * event.BlockSize, MaxChunks: 3, MaxFrame: 4 * event.BlockSize,
		InFlight: 2, Writing: 2,
		Reserve: 2 * event.BlockSize, SealAfter: event.Millisecond,
		Alloc:  func(n int) *event.Buffer { return event.NewBuffer(make([]byte, n), event.Machine{}) },
		NextIO: func() event.IOID { ios++; return event.NewIOID(event.MetadataManager, ios) },
	}
}

// fixture is a journal with a test disk.
type fixture struct {
	*testing.T
	disk *disk
	out  event.Buf
	j    *Journal
}

var testSuper = Superblock{Secret: testSecret, Incarnation: 1, First: 1, Durable: 1}

func newFixture(t *testing.T, cfg Config) *fixture {
	b := &fixture{T: t, disk: newDisk(), j: New(cfg)}
	b.out.Probing = true
	b.j.Begin(0, testSuper, &b.out)
	b.disk.take(&b.out)
	return b
}

func (b *fixture) finishAll() {
	for len(b.disk.pending) > 0 {
		b.finish(0, event.StatusOK)
	}
}

// finish completes operation i with status s and returns the probes hit.
func (b *fixture) finish(i int, s event.Status) []string {
	ev := b.disk.finish(i, 0)
	if s != event.StatusOK {
		ev.Status, ev.N = s, 0
	}
	b.j.OnIO(ev, &b.out)
	b.j.RegisterChunks(b.j.Chunks())
	probes := slices.Clone(b.out.Probes())
	b.disk.take(&b.out)
	return probes
}

func (b *fixture) endTurn() {
	b.j.EndTurn(0, &b.out)
	b.disk.take(&b.out)
}

func (b *fixture) ops() string {
	names := []string{}
	for _, e := range b.disk.pending {
		names = append(names, map[event.Op]string{
			event.OpCreateFile: "create", event.OpAllocateFile: "allocate", event.OpSyncFile: "sync",
			event.OpSyncDir: "syncdir", event.OpWriteFile: "write", event.OpTruncateFile: "truncate",
			event.OpRemoveFile: "remove",
		}[e.Op])
	}
	return strings.Join(names, " ")
}

func violated(f func()) (text string) {
	defer func() {
		if v, ok := recover().(invariant.Violation); ok {
			text = v.Text
		}
	}()
	f()
	return ""
}

func TestConfig_Check(t *testing.T) {
	tests := []struct {
		name   string
		change func(c *Config)
		ok     bool
	}{
		{"small", func(*Config) {}, true},
		{"unaligned chunk size", func(c *Config) { c.ChunkSize++ }, false},
		{"chunk too large", func(c *Config) { c.ChunkSize = 2 << 30 }, false},
		{"frame larger than chunk", func(c *Config) { c.MaxFrame = int(c.ChunkSize) + event.BlockSize }, false},
		{"frame of the chunk's size", func(c *Config) {
			c.MaxFrame, c.Reserve = int(c.ChunkSize), event.BlockSize
		}, true},
		{"frame too small", func(c *Config) { c.MaxFrame = event.BlockSize }, false},
		{"one chunk", func(c *Config) { c.MaxChunks = 1 }, false},
		{"nothing in flight", func(c *Config) { c.InFlight = 0 }, false},
		{"too much in flight", func(c *Config) { c.InFlight = 5 }, false},
		{"no reserve", func(c *Config) { c.Reserve = 0 }, false},
		{"reserve fills the ring", func(c *Config) { c.Reserve = 3 * c.ChunkSize }, false},
		{"no seal", func(c *Config) { c.SealAfter = 0 }, false},
	}
	for _, tt := range tests {
		c := smallConfig()
		tt.change(&c)
		if err := c.Check(); (err == nil) != tt.ok {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

func TestPrepare_ChunkIsDurableBeforeItIsUsed(t *testing.T) {
	b := newFixture(t, smallConfig())
	for _, step := range slices.Repeat([]string{"create", "allocate", "sync", "syncdir"}, 2) {
		if b.ops() != step || b.j.Ready() {
			t.Fatalf("want %q and not ready, got %q, ready %t", step, b.ops(), b.j.Ready())
		}
		b.finish(0, event.StatusOK)
	}
	if !b.j.Ready() || b.ops() != "" {
		t.Fatalf("got ready %t and I/O %q, want ready after two chunks", b.j.Ready(), b.ops())
	}
}

func TestPrepare_FullFileSystemIsTriedAgain(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finish(0, event.StatusOK)
	if probes := b.finish(0, event.StatusNoSpace); !slices.Contains(probes, "journal/no-space") {
		t.Fatalf("probes %v", probes)
	}
	if failed, reason := b.j.Failed(); failed || b.ops() != "" || b.j.NextDeadline() != growRetry {
		t.Fatalf("got failure %q, I/O %q, deadline %d; want only a scheduled retry",
			reason, b.ops(), b.j.NextDeadline())
	}
	b.j.OnTick(growRetry-1, &b.out)
	b.j.OnTick(growRetry, &b.out)
	b.disk.take(&b.out)
	if b.ops() != "allocate" {
		t.Fatalf("retried with %q, want allocate", b.ops())
	}
	b.finishAll()
	if !b.j.Ready() {
		t.Fatal("not ready after space returned")
	}
}

func TestPrepare_ResizesOrRemovesExistingFiles(t *testing.T) {
	cfg := smallConfig()
	disk := newDisk()
	for n, size := range []int64{cfg.ChunkSize, 100, cfg.ChunkSize + 1, cfg.ChunkSize, cfg.ChunkSize} {
		disk.files[int64(n)] = &file{data: make([]byte, size)}
	}
	b := &fixture{T: t, disk: disk, j: New(cfg)}
	b.j.Recover(testSuper, 0, &b.out)
	b.disk.take(&b.out)
	b.finishAll()
	if r, ok := b.j.Recovery(); !ok || r.Lost != "" || len(r.Frames) != 0 {
		t.Fatalf("%+v %t", r, ok)
	}
	super := testSuper
	super.Incarnation++
	b.j.Begin(0, super, &b.out)
	b.disk.take(&b.out)
	var ops []string
	for len(b.disk.pending) > 0 {
		ops = append(ops, b.ops())
		b.finish(0, event.StatusOK)
	}
	want := "sync syncdir allocate sync syncdir truncate sync syncdir remove syncdir remove syncdir"
	if got := strings.Join(ops, " "); got != want {
		t.Fatalf("got  %q\nwant %q", got, want)
	}
	for n := range int64(3) {
		if f := disk.files[n]; int64(len(f.data)) != cfg.ChunkSize || !f.dirSynced || f.syncedSize != len(f.data) {
			t.Fatalf("chunk %d has %d bytes, %d of them durable, entry durable %t",
				n, len(f.data), f.syncedSize, f.dirSynced)
		}
	}
	if len(disk.files) != 3 {
		t.Fatalf("got chunks %v, want 3 chunks", disk.numbers())
	}
}

func TestJournal_DurableAdvancesByContiguousPrefix(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finishAll()
	for range 2 {
		b.j.Stage(Entry{Kind: EntryRoll})
		b.endTurn()
	}
	b.j.Stage(Entry{Kind: EntryRoll})
	b.endTurn()
	if b.ops() != "write write" || b.j.Submitted() != 3 || b.j.Open() != 3 {
		t.Fatalf("%q in flight, submitted below %d, open is %d", b.ops(), b.j.Submitted(), b.j.Open())
	}
	probes := b.finish(1, event.StatusOK)
	if b.j.Durable() != 1 || !slices.Contains(probes, "journal/out-of-order-completion") {
		t.Fatalf("only frame 2 completed: got durable bound %d, want 1; probes %v", b.j.Durable(), probes)
	}
	b.finish(0, event.StatusOK)
	if b.j.Durable() != 3 {
		t.Fatalf("frames 1 and 2 completed: got durable bound %d, want 3", b.j.Durable())
	}
}

func TestJournal_SealsOnceWhenIdle(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finishAll()
	if !b.j.Idle() || b.j.NextDeadline() != event.Never {
		t.Fatal("empty journal is not idle")
	}
	b.j.Stage(Entry{Kind: EntryRoll})
	b.endTurn()
	if b.j.Idle() || b.j.NextDeadline() != event.Never {
		t.Fatal("journal is idle or has scheduled a seal while a frame is in flight")
	}
	b.finish(0, event.StatusOK)
	if b.j.Idle() || b.j.NextDeadline() != event.Millisecond {
		t.Fatalf("seal due at %d, want 1 ms", b.j.NextDeadline())
	}
	b.j.OnTick(event.Millisecond-1, &b.out)
	b.j.OnTick(event.Millisecond, &b.out)
	b.j.OnTick(event.Millisecond, &b.out)
	b.disk.take(&b.out)
	if b.ops() != "write" || b.j.Submitted() != 3 {
		t.Fatalf("%q, submitted below %d", b.ops(), b.j.Submitted())
	}
	b.finish(0, event.StatusOK)
	if !b.j.Idle() || b.j.NextDeadline() != event.Never {
		t.Fatal("journal is not idle after the seal")
	}
	r := Layout{}.Validate(testSuper, 0, []ChunkImage{{Number: 0, Data: b.disk.files[0].data}})
	if r.Durable != 2 || len(r.Frames) != 2 || r.Next != 3 {
		t.Fatalf("got D %d, %d frames, next %d; want 2, 2, 3", r.Durable, len(r.Frames), r.Next)
	}
}

func TestJournal_FailureIsLatched(t *testing.T) {
	for _, status := range []event.Status{event.StatusIOError, event.StatusNoSpace} {
		b := newFixture(t, smallConfig())
		b.finishAll()
		for range 2 {
			b.j.Stage(Entry{Kind: EntryRoll})
			b.endTurn()
		}
		b.finish(1, status)
		b.finish(0, event.StatusOK)
		b.j.Stage(Entry{Kind: EntryRoll})
		b.endTurn()
		failed, reason := b.j.Failed()
		if !failed || !strings.Contains(reason, "frame 2") || b.j.Durable() != 1 || b.ops() != "" || b.j.Idle() ||
			b.j.Available() > 0 {
			t.Fatalf("after a write error: failed %t %q, durable bound %d, I/O %q, %d bytes available",
				failed, reason, b.j.Durable(), b.ops(), b.j.Available())
		}
	}
}

func TestJournal_FailedPreparationIsLatched(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finish(0, event.StatusIOError)
	if failed, _ := b.j.Failed(); !failed || b.ops() != "" {
		t.Fatalf("got failed %t and I/O %q, want failed and no I/O", failed, b.ops())
	}
}

func TestJournal_TogetherKeepsEntriesInOneFrame(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finishAll()
	big := make([]byte, b.j.MaxPayload()-100)
	first, _, _ := b.j.Stage(Entry{Kind: EntryAppend}, big)
	b.j.KeepTogether(2, 60+60)
	prefix, _, _ := b.j.Stage(Entry{Kind: EntryPrefix}, big[:60])
	batch, _, _ := b.j.Stage(Entry{Kind: EntryAppend}, big[:60])
	if prefix != first+1 || batch != prefix {
		t.Fatalf("got frames %d, %d, %d; want the last two together in a new frame", first, prefix, batch)
	}
	if b.j.Available() > 0 {
		t.Fatalf("got %d bytes available with a frame queued, want none", b.j.Available())
	}
}

// A ring that is never freed accepts control entries up to the reserve, then panics rather than hang.
func TestJournal_FullRing(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finishAll()
	for b.j.Available() > 0 {
		b.j.Stage(Entry{Kind: EntryAppend}, make([]byte, b.j.Available()))
		b.endTurn()
		b.finishAll()
	}
	frames := 0
	text := violated(func() {
		for !b.j.staged() {
			seq, _, _ := b.j.Stage(Entry{Kind: EntryHighWater})
			b.j.ForceSubmit(seq, 0, &b.out)
			b.endTurn()
			b.finishAll()
			frames++
		}
		if !b.j.Stuck(b.j.Open() - 1) {
			t.Fatal("Stuck = false for a frame that does not fit")
		}
		for range b.j.cfg.maxEntries() * 8 {
			b.j.Stage(Entry{Kind: EntryHighWater})
			b.j.EndTurn(0, &b.out)
		}
	})
	if frames < int(b.j.cfg.Reserve/event.BlockSize) || !strings.HasPrefix(text, "J-6") {
		t.Fatalf("%d control frames fit into the reserve, then %q", frames, text)
	}
	if !slices.Contains(b.out.Probes(), "journal/full") {
		t.Fatal("journal/full was not reached")
	}
}

// Control entries collect in one frame until forced, instead of using up the reserve frame by frame.
func TestJournal_ControlEntriesSpendTheReserveOnDemand(t *testing.T) {
	cfg := smallConfig()
	cfg.Reserve = 4 * event.BlockSize // Both frames fit in the half that a seal may use.
	b := newFixture(t, cfg)
	b.finishAll()
	for b.j.Available() > 0 {
		b.j.Stage(Entry{Kind: EntryAppend}, make([]byte, b.j.Available()))
		b.endTurn()
		b.finishAll()
	}
	held := b.j.Open()
	for range 20 {
		b.j.Stage(Entry{Kind: EntryCreate})
		b.endTurn()
		b.finishAll()
	}
	if b.j.Submitted() != held || b.j.Stuck(held) {
		t.Fatalf("got submitted bound %d, want frame %d deferred", b.j.Submitted(), held)
	}
	b.j.ForceSubmit(held, 0, &b.out)
	b.endTurn()
	b.finishAll()
	if b.j.Durable() != held+1 {
		t.Fatalf("got durable bound %d after forcing frame %d", b.j.Durable(), held)
	}
	b.j.Stage(Entry{Kind: EntryCreate})
	b.endTurn()
	if b.j.Submitted() != held+1 {
		t.Fatal("forcing one frame also submitted the next")
	}
	if due := b.j.NextDeadline(); due == event.Never {
		t.Fatal("no seal scheduled while a frame is deferred")
	}
	b.j.OnTick(b.j.NextDeadline(), &b.out)
	b.endTurn()
	b.finishAll()
	if b.j.Durable() != held+2 || len(b.j.open.entries) > 0 {
		t.Fatalf("got durable bound %d: the deferred frame was not used as the seal", b.j.Durable())
	}
}

// A trickle of control entries and seals during a slow checkpoint must leave space for the frame that the next
// checkpoint needs.
func TestJournal_SealsDoNotSpendTheReserve(t *testing.T) {
	cfg := smallConfig()
	cfg.Reserve = 4 * event.BlockSize
	b := newFixture(t, cfg)
	b.finishAll()
	for b.j.Available() > 0 {
		b.j.Stage(Entry{Kind: EntryAppend}, make([]byte, b.j.Available()))
		b.endTurn()
		b.finishAll()
	}
	var last uint64
	for range 10 {
		last, _, _ = b.j.Stage(Entry{Kind: EntryHighWater})
		b.j.OnTick(b.j.sealAt, &b.out)
		b.endTurn()
		b.finishAll()
	}
	if seq, ok := b.j.Unsealable(); !ok || seq != b.j.Durable()-1 {
		t.Errorf("Unsealable() = %d, %t, want the last durable frame, %d", seq, ok, b.j.Durable()-1)
	}
	if got := b.j.ring.space(); got < cfg.Reserve/2 {
		t.Errorf("seals have left %d bytes, want at least %d", got, cfg.Reserve/2)
	}
	b.j.ForceSubmit(last, 0, &b.out)
	b.endTurn()
	b.finishAll()
	if b.j.Durable() <= last {
		t.Errorf("forced frame %d, but the durable bound is %d", last, b.j.Durable())
	}
}

func TestJournal_WaitsForTheRingInMemory(t *testing.T) {
	b := newFixture(t, smallConfig())
	b.finishAll()
	for !b.j.staged() {
		b.j.Stage(Entry{Kind: EntryRoll})
		b.endTurn()
		b.finishAll()
	}
	waiting := b.j.Submitted()
	b.j.Reuse(b.j.Durable())
	b.endTurn()
	b.finishAll()
	if b.j.Durable() != waiting+1 || b.j.Oldest() != waiting {
		t.Fatalf("got durable bound %d, want waiting frame %d to be durable", b.j.Durable(), waiting)
	}
}

// chunkAfterErasureBegan empties a ring of two chunks while chunk 0 is being erased, and chunk 1 holds the newest
// frames. It returns the chunk of the next frame.
func chunkAfterErasureBegan(t *testing.T) int64 {
	cfg := smallConfig()
	cfg.MaxChunks = 2
	b := newFixture(t, cfg)
	b.finishAll()
	write := func() {
		b.j.Stage(Entry{Kind: EntryRoll})
		b.endTurn()
		b.finishAll()
	}
	for range 5 { // The zeros take two writes.
		write()
	}
	b.j.Reuse(b.j.Durable())
	b.j.Expire()
	write()
	write()
	b.j.Erase(0, &b.out)
	b.disk.take(&b.out)
	if b.ops() != "write" {
		t.Fatalf("got the operations %q, want a write of zeros", b.ops())
	}

	b.j.Reuse(b.j.Durable())
	b.j.Stage(Entry{Kind: EntryRoll})
	b.endTurn()
	b.finish(0, event.StatusOK)
	b.j.Erase(0, &b.out)
	b.endTurn()
	if b.j.InFlight() != 1 {
		t.Fatal("the frame waits for more than one write of zeros")
	}
	return b.j.inFlight[0].chunk
}

func TestJournal_SparesTheNewestFramesOfAnEmptyRing(t *testing.T) {
	if got := chunkAfterErasureBegan(t); got != 0 {
		t.Errorf("got the frame in chunk %d, over the newest frames, want it in chunk 0", got)
	}
}

// Two concurrent writes could both be torn, so the second must not return to the chunk that the first has left.
func TestJournal_SparesTheNewestFramesUntilALaterOneIsDurable(t *testing.T) {
	cfg := smallConfig()
	cfg.ChunkSize, cfg.MaxChunks = 6*event.BlockSize, 2
	b := newFixture(t, cfg)
	b.finishAll()
	b.j.Stage(Entry{Kind: EntryRoll})
	b.endTurn()
	b.finishAll()
	b.j.Reuse(b.j.Durable())
	for range 2 {
		b.j.Stage(Entry{Kind: EntryAppend}, make([]byte, b.j.MaxPayload()))
		b.endTurn()
	}
	if got := b.j.InFlight(); got != 1 {
		t.Fatalf("got %d frames in flight, want the second to wait", got)
	}
	b.finishAll()
	b.endTurn()
	if got := b.j.InFlight(); got != 1 {
		t.Errorf("got %d frames in flight after the first is durable, want the second", got)
	}
}

func TestJournal_Invariants(t *testing.T) {
	tests := []struct {
		id   string
		work func(b *fixture)
	}{
		{"J-4", func(b *fixture) { b.j.Reuse(2) }},
		{"J-7", func(b *fixture) { b.j.Stage(Entry{Kind: EntryAppend}, make([]byte, b.j.MaxPayload()+1)) }},
		{"J-7", func(b *fixture) { b.j.Stage(Entry{Kind: EntryRoll}, []byte{1}) }},
		{"J-7", func(b *fixture) { b.j.Begin(0, testSuper, &b.out) }},
		{"J-7", func(b *fixture) { newFixture(b.T, smallConfig()).j.Stage(Entry{Kind: EntryRoll}) }},
		{"J-7", func(*fixture) { New(Config{}) }},
		{"J-3", func(b *fixture) { b.j.KeepTogether(1000, 0) }},
		{"J-8", func(b *fixture) {
			j := New(smallConfig())
			j.Recover(testSuper, 0, &b.out)
			j.Begin(0, testSuper, &b.out)
		}},
	}
	for _, tt := range tests {
		b := newFixture(t, smallConfig())
		b.finishAll()
		if text := violated(func() { tt.work(b) }); !strings.HasPrefix(text, tt.id) {
			t.Errorf("%s: %q", tt.id, text)
		}
	}
}

func TestRecover_ReadErrors(t *testing.T) {
	b := &fixture{T: t, disk: newDisk(), j: New(smallConfig())}
	b.out.Probing = true
	b.disk.files[0] = &file{data: make([]byte, 4*event.BlockSize)}
	b.disk.bad = map[int64][]Span{0: {{2 * event.BlockSize, 3 * event.BlockSize}}}
	b.j.Recover(testSuper, 0, &b.out)
	b.disk.take(&b.out)
	reads := map[int64]int{}
	for len(b.disk.pending) > 0 {
		if e := b.disk.pending[0]; e.Op == event.OpReadFile && e.Length == event.BlockSize {
			reads[e.Offset/event.BlockSize]++
		}
		b.finish(0, event.StatusOK)
	}
	if reads[2] != readTries || reads[3] != 1 {
		t.Fatalf("reads of single blocks: %v", reads)
	}
	if want := []Span{{2 * event.BlockSize, 3 * event.BlockSize}}; !slices.Equal(b.j.reader.images[0].Unreadable,
		want) {
		t.Fatalf("got unreadable ranges %v, want block 2", b.j.reader.images[0].Unreadable)
	}
}

func TestRecover_ListErrors(t *testing.T) {
	b := &fixture{T: t, disk: newDisk(), j: New(smallConfig())}
	b.j.Recover(testSuper, 5, &b.out)
	b.disk.take(&b.out)
	for range readTries {
		b.finish(0, event.StatusIOError)
	}
	if r, ok := b.j.Recovery(); !ok || r.Lost == "" || r.Next != 5 {
		t.Fatalf("%+v %t", r, ok)
	}
}

func TestRecover_NoDirectory(t *testing.T) {
	for _, tt := range []struct {
		from uint64
		lost bool
	}{{0, false}, {1, false}, {2, true}} {
		b := &fixture{T: t, disk: newDisk(), j: New(smallConfig())}
		b.j.Recover(testSuper, tt.from, &b.out)
		b.disk.take(&b.out)
		b.finish(0, event.StatusNotFound)
		if r, ok := b.j.Recovery(); !ok || (r.Lost != "") != tt.lost || len(r.Frames) != 0 {
			t.Fatalf("from %d: %+v %t", tt.from, r, ok)
		}
	}
}

// BenchmarkJournal_Turn stages 100 appends of 1 KiB into one frame, then submits and completes it.
func BenchmarkJournal_Turn(b *testing.B) {
	cfg := smallConfig()
	cfg.ChunkSize, cfg.MaxChunks, cfg.MaxFrame, cfg.Reserve = 16<<20, 4, 4<<20, 1<<20
	var out event.Buf
	j := New(cfg)
	j.Begin(0, testSuper, &out)
	payload := make([]byte, 1024)
	b.SetBytes(100 * 1024)
	b.ReportAllocs()
	complete := func() {
		for out.Len() > 0 {
			e := out.Effects()[0]
			out.Reset()
			if e.Op == event.OpRelease {
				continue
			}
			j.OnIO(&event.Event{IO: e.IO, N: int64(len(e.Data))}, &out)
			j.RegisterChunks(j.Chunks())
		}
	}
	complete()
	for b.Loop() {
		for range 100 {
			j.Stage(Entry{Kind: EntryAppend}, payload)
		}
		j.EndTurn(0, &out)
		complete()
		j.Reuse(j.Durable())
	}
}
