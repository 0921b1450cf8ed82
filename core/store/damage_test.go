package store

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/journal"
)

// newFilledWorld returns a Ready store with one partition of n flushed batches of the given size.
func newFilledWorld(t *testing.T, n, size int) *world {
	w := newWorld(t, 3)
	w.cfg.CheckpointAge = event.Second * 1000
	w.recoverWithCrashes()
	tp := testTP(0)
	w.do(op{kind: "create", tp: tp})
	for range n {
		for w.store.AppendCapacity() < int64(size+100) {
			w.turn()
			w.step()
		}
		w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], size)})
		w.turn()
		for p := w.store.Get(tp); p.Log().Flushed() < p.Log().End(); {
			w.step()
		}
	}
	return w
}

// flip finds text in a file of the given kind and corrupts its byte at. It reports whether text was found.
func (w *world) flip(kind event.FileKind, text []byte, at int) bool {
	for f, data := range w.disk.volatile {
		if i := bytes.Index(data, text); f.Kind == kind && i >= 0 {
			w.modifyFile(f, corrupt(i+at, i+at+1))
			return true
		}
	}
	return false
}

func (w *world) readNow(r Read) ReadDone {
	w.cookie++
	r.Cookie = w.cookie
	d, now := w.store.Read(r, &w.out)
	w.disk.submit(&w.out)
	for !now {
		w.now++
		w.store.OnIO(w.disk.complete(w.now), &w.out)
		w.disk.submit(&w.out)
		for _, x := range w.store.TakeReads() {
			if x.Cookie == r.Cookie {
				d, now = x, true
			}
		}
	}
	return d
}

func TestDamage_CorruptJournalBatchIsReportedAndPersisted(t *testing.T) {
	w := newFilledWorld(t, 12, 200)
	tp := testTP(0)
	batches := w.model()[tp].batches
	for range 50 { // let a seal prove the last batch
		w.step()
	}
	w.crash(false)
	corrupted := batches[5]
	if !w.flip(event.FileChunk, corrupted, 100) {
		t.Fatal("the batch is not in the journal")
	}
	for round := range 3 {
		if state := w.reopen(); state != Ready {
			t.Fatalf("round %d: %v: %s", round, state, w.store.Refusal().Text)
		}
		p := w.store.Get(tp)
		code, reason := p.Offline()
		if code != event.CodeKafkaStorageError || p.Damaged()[0].From != corrupted.BaseOffset() ||
			p.Damaged()[0].To != corrupted.NextOffset() {
			t.Fatalf("round %d: offline %d: %s, %+v", round, code, reason, p.Damaged())
		}
		if w.store.Stats().DamageChanges == 0 {
			t.Errorf("round %d: recovered damage was not counted as a change", round)
		}
		if p.Log().End() != batches[11].NextOffset() {
			t.Errorf("round %d: batches after the damage were dropped: log end offset %d", round, p.Log().End())
		}
		d := w.readNow(Read{TP: tp, From: 0, To: p.Log().End(), Bytes: 1 << 20, Whole: true})
		if got := bytes.Join(d.Batches, nil); d.Code != event.CodeNone ||
			!bytes.Equal(got, bytes.Join(raw(batches[:5]), nil)) {
			t.Errorf("round %d: below the damage: code %d, %d bytes", round, d.Code, len(got))
		}
		if d := w.readNow(Read{TP: tp, From: corrupted.BaseOffset(), To: p.Log().End(), Bytes: 1 << 20}); d.Code !=
			event.CodeKafkaStorageError {
			t.Errorf("round %d: at the damage: code %d", round, d.Code)
		}
		d = w.readNow(Read{TP: tp, From: corrupted.NextOffset(), To: p.Log().End(), Bytes: 1 << 20, Beyond: true})
		if got := bytes.Join(d.Batches, nil); d.Code != event.CodeNone ||
			!bytes.Equal(got, bytes.Join(raw(batches[6:]), nil)) {
			t.Errorf("round %d: read with Beyond after the damage: code %d, %d bytes", round, d.Code, len(got))
		}
		w.crash(round == 1)
	}
}

// A caller lists the damage once when DamageChanges grows, so the partitions must be visible by then.
func TestDamage_IsCountedWhenItCanBeListed(t *testing.T) {
	w := newFilledWorld(t, 12, 200)
	for range 50 {
		w.step()
	}
	w.crash(false)
	if !w.flip(event.FileChunk, w.model()[testTP(0)].batches[5], 100) {
		t.Fatal("the batch is not in the journal")
	}
	w.start()
	for w.store.State() == Opening {
		if n := w.store.Stats().DamageChanges; n > 0 {
			t.Fatalf("got %d damage changes while opening, want 0", n)
		}
		w.step()
	}
	if w.store.Stats().DamageChanges == 0 || len(w.store.Get(testTP(0)).Damaged()) == 0 {
		t.Error("damage was not reported")
	}
}

func raw(list []record.Batch) (out [][]byte) {
	for _, b := range list {
		out = append(out, b)
	}
	return out
}

func TestDamage_LostFramesHalt(t *testing.T) {
	w := newFilledWorld(t, 12, 200)
	for range 50 {
		w.step()
	}
	w.crash(false)
	for f := range w.disk.volatile {
		if f.Kind == event.FileChunk {
			w.modifyFile(f, func(p []byte) []byte {
				for at := 0; at < len(p); at += event.BlockSize {
					if at > 0 && at < 9*event.BlockSize {
						clear(p[at : at+64]) // headers of several frames in a row
					}
				}
				return p
			})
		}
	}
	if state := w.reopen(); state != Refused || w.store.Refusal().Code != event.HaltLost {
		t.Errorf("the store is %v: %s", state, w.store.Refusal().Text)
	}
}

func TestDamage_MissingSegmentIsReported(t *testing.T) {
	w := newFilledWorld(t, 60, 3000)
	w.stop()
	for f := range w.disk.volatile {
		if f.Kind == event.FileSegment && f.Base > 0 {
			delete(w.disk.volatile, f)
			delete(w.disk.durable, f)
			if state := w.reopen(); state != Ready {
				t.Fatalf("%v: %s", state, w.store.Refusal().Text)
			}
			_, reason := w.store.Get(testTP(0)).Offline()
			if from := w.store.Get(testTP(0)).Damaged()[0].From; from != f.Base ||
				!strings.Contains(reason, "not in their segment") {
				t.Errorf("damage from %d, lost segment %d: %s", from, f.Base, reason)
			}
			return
		}
	}
	t.Fatal("no second segment")
}

func TestRead_CorruptSegmentTakesPartitionOffline(t *testing.T) {
	w := newFilledWorld(t, 60, 3000)
	w.stop()
	w.reopen()
	tp := testTP(0)
	batches := w.model()[tp].batches
	corrupted := batches[10]
	if !w.flip(event.FileSegment, corrupted, 2000) {
		t.Fatal("batch not found in any segment")
	}
	d := w.readNow(Read{
		TP: tp, From: corrupted.BaseOffset(), To: batches[59].NextOffset(), Bytes: 1 << 20, Whole: true,
	})
	if d.Code != event.CodeKafkaStorageError || len(d.Batches) > 0 {
		t.Errorf("code %d, %d pieces", d.Code, len(d.Batches))
	}
	if w.disk.probes["store/read-retry"] < maxReadAttempts-1 {
		t.Error("the bad read was not retried")
	}
	if d := w.readNow(Read{TP: tp, From: 0, To: batches[59].NextOffset(), Bytes: 1 << 20, Whole: true}); d.Code !=
		event.CodeNone {
		t.Errorf("below the damage: code %d", d.Code)
	}
	if code, reason := w.store.Get(tp).Offline(); code == 0 || !strings.Contains(reason, "checksum") {
		t.Errorf("offline %d: %s", code, reason)
	}
	if s := w.store.Stats(); s.BadReads < maxReadAttempts || s.DamageChanges != 1 {
		t.Errorf("got %d bad reads and %d damage changes, want one per attempt and 1", s.BadReads, s.DamageChanges)
	}
}

func TestRead_OneBadReadIsTriedAgain(t *testing.T) {
	w := newFilledWorld(t, 60, 3000)
	w.stop()
	w.reopen()
	for range maxReadAttempts - 1 {
		w.disk.failNext = event.OpReadFile
	}
	batches := w.model()[testTP(0)].batches
	d := w.readNow(Read{TP: testTP(0), From: 0, To: batches[59].NextOffset(), Bytes: 100, Whole: true})
	if d.Code != event.CodeNone || !bytes.Equal(bytes.Join(d.Batches, nil), batches[0]) {
		t.Errorf("code %d, %d pieces", d.Code, len(d.Batches))
	}
}

func TestRead_OfABatchLargerThanAReadIsWholeOrNothing(t *testing.T) {
	w := newFilledWorld(t, 3, 15000)
	w.stop()
	w.reopen()
	first := w.model()[testTP(0)].batches[0]
	r := Read{TP: testTP(0), From: 0, To: first.NextOffset(), Bytes: 100}
	if d := w.readNow(r); d.Code != event.CodeNone || len(d.Batches) != 0 {
		t.Errorf("without Whole: got code %d, %d pieces, want an empty result", d.Code, len(d.Batches))
	}
	r.Whole = true
	if d := w.readNow(r); !bytes.Equal(bytes.Join(d.Batches, nil), first) {
		t.Errorf("with Whole: got code %d, %d pieces, want the first batch", d.Code, len(d.Batches))
	}
}

func TestRead_NeverPassesTo(t *testing.T) {
	w := newFilledWorld(t, 5, 200)
	batches := w.model()[testTP(0)].batches
	d := w.readNow(Read{TP: testTP(0), From: 0, To: batches[2].NextOffset() - 1, Bytes: 1 << 20, Whole: true})
	if want := len(batches[0]) + len(batches[1]); batches[2].LastOffsetDelta() > 0 &&
		len(bytes.Join(d.Batches, nil)) != want {
		t.Errorf("%d bytes, want %d", len(bytes.Join(d.Batches, nil)), want)
	}
	for from, want := range map[int64]event.Code{-1: event.CodeOffsetOutOfRange,
		batches[4].NextOffset() + 1: event.CodeOffsetOutOfRange} {
		if d := w.readNow(Read{TP: testTP(0), From: from, To: 1 << 40, Bytes: 10}); d.Code != want {
			t.Errorf("from %d: code %d", from, d.Code)
		}
	}
	if d := w.readNow(Read{TP: testTP(9), From: 0, To: 1, Bytes: 10}); d.Code != event.CodeUnknownTopicOrPartition {
		t.Errorf("unknown partition: code %d", d.Code)
	}
}

func TestFailure_OfAWriteIsLatched(t *testing.T) {
	for _, verb := range []event.Op{event.OpWriteFile, event.OpCreateFile, event.OpSyncFs, event.OpSyncFile} {
		w := newWorld(t, 8)
		w.noTruncation = true
		w.recoverWithCrashes()
		w.runTurns(30)
		w.disk.failNext = verb
		for range 5000 {
			if w.store.State() == ReadOnly {
				break
			}
			if w.store.State() == Ready {
				w.randomOp()
			}
			w.step()
		}
		if w.store.State() != ReadOnly || w.store.Refusal().Code != event.HaltDisk {
			t.Errorf("operation %d failed: store is %v, want read-only", verb, w.store.State())
			continue
		}
		flushed := w.durableOps
		w.disk.watch = func(e *event.Effect) {
			if e.Op != event.OpReadFile {
				t.Errorf("operation %d failed, but the store emitted %s", verb, e)
			}
		}
		for len(w.disk.inFlight) > 0 {
			w.step()
		}
		for _, p := range w.store.Partitions() {
			l := p.Log()
			d := w.readNow(Read{TP: p.TP(), From: l.Start(), To: l.Flushed(), Bytes: 1, Whole: true})
			if l.Start() < l.Flushed() && (d.Code != event.CodeNone || len(d.Batches) == 0) {
				t.Errorf("operation %d failed: reading partition %d returned no data, code %d",
					verb, p.TP().Partition, d.Code)
			}
		}
		w.disk.watch = nil
		if w.store.State() != ReadOnly || w.durableOps != flushed || w.store.AppendCapacity() != 0 {
			t.Errorf("operation %d failed, but the store still accepts or flushes writes", verb)
		}
		w.crash(true)
		w.recoverWithCrashes()
		w.verify()
	}
}

func TestHighWater_IsKnownAfterRestart(t *testing.T) {
	w := newFilledWorld(t, 5, 200)
	w.store.HighWater(w.store.Get(testTP(0)), 4, &w.out)
	w.do(op{kind: "append", tp: testTP(0), batch: w.batch(w.model()[testTP(0)], 100)})
	w.turn()
	for p := w.store.Get(testTP(0)); p.Log().Flushed() < p.Log().End(); {
		w.step()
	}
	w.crash(true)
	w.recoverWithCrashes()
	if hw := w.store.Get(testTP(0)).HighWater(); hw != 4 {
		t.Errorf("got high watermark %d, want 4", hw)
	}
}

// A bad copy that a torn write can explain is only a note. A bad copy that the hard state relies on is a finding.
func TestInspect_ATornCopyIsNoDamage(t *testing.T) {
	damage := func(p []byte) []byte {
		p = bytes.Clone(p)
		p[len(p)/2] ^= 1
		p[40] ^= 1
		return p
	}
	w := newUsedWorld(t, 150)
	w.checkpoint()
	newest := validateDir(w.files().decodeContents(newOffline(Config{
		Machine: event.Shard0, SegmentBytes: 1 << 62, IndexInterval: 4096,
	}))).copy
	for name, tc := range map[string]struct {
		change func(f *Files)
		damage bool
	}{
		"the older copy":  {func(f *Files) { f.Checkpoints[1-newest] = damage(f.Checkpoints[1-newest]) }, false},
		"the newest copy": {func(f *Files) { f.Checkpoints[newest] = damage(f.Checkpoints[newest]) }, true},
		"one hard state slot": {func(f *Files) {
			f.Hard = append(damage(f.Hard[:slotSize]), f.Hard[slotSize:]...)
		}, false},
		"both hard state slots": {func(f *Files) {
			f.Hard = append(damage(f.Hard[:slotSize]), damage(f.Hard[slotSize:])...)
		}, true},
		"both checkpoint copies": {func(f *Files) {
			f.Checkpoints = [2][]byte{damage(f.Checkpoints[0]), damage(f.Checkpoints[1])}
		}, true},
	} {
		f := w.files()
		tc.change(f)
		in := Inspect(f)
		if (len(in.Findings) > 0) != tc.damage || !tc.damage && len(in.Notes) == 0 {
			t.Errorf("%s: findings %+v, notes %+v", name, in.Findings, in.Notes)
		}
	}
}

func TestInspect_SeesWhatARecoverySees(t *testing.T) {
	w := newUsedWorld(t, 150)
	in := Inspect(w.files())
	if len(in.Findings) > 0 {
		t.Fatalf("findings: %+v", in.Findings)
	}
	m := w.model()
	if len(in.Partitions) != len(m) {
		t.Fatalf("%d partitions, want %d", len(in.Partitions), len(m))
	}
	for _, p := range in.Partitions {
		var got []BatchInspection
		for i := range p.Segments {
			batches, findings := inspectSegment(&p.Segments[i], w.disk.durable[p.Segments[i].File])
			if len(findings) > 0 {
				t.Errorf("partition %d: %+v", p.TP.Partition, findings)
			}
			got = append(got, batches...)
		}
		got = append(got, p.Journal...)
		want := m[p.TP].batches
		for len(want) > 0 && want[0].NextOffset() <= p.Segments[0].Base {
			want = want[1:]
		}
		if len(got) != len(want) || p.End != m[p.TP].end() || p.Start != m[p.TP].start {
			t.Fatalf("partition %d: %d batches, end %d, want %d, end %d",
				p.TP.Partition, len(got), p.End, len(want), m[p.TP].end())
		}
		for i, b := range got {
			if b.Base != want[i].BaseOffset() || b.Bytes != len(want[i]) {
				t.Errorf("partition %d: batch %d is %+v", p.TP.Partition, i, b)
			}
		}
		for _, b := range p.Journal {
			if b.Seq == 0 {
				t.Errorf("partition %d: batch [%d, %d) has no frame number", p.TP.Partition, b.Base, b.Next)
			}
		}
	}
}

// A seal only records the durable bound. If the checkpoint covers everything before it, losing it must not prevent
// startup.
func TestDamage_CorruptSealAfterCheckpointIsTolerated(t *testing.T) {
	for _, end := range []string{"clean stop", "power loss"} {
		w := newFilledWorld(t, 12, 200)
		w.now += event.Second
		for range 50 {
			w.step()
		}
		if !w.store.journal.Idle() {
			t.Fatal("the journal is not sealed")
		}
		if end == "clean stop" {
			w.stop()
		} else {
			w.checkpoint()
			w.durableOps = len(w.ops)
			w.crash(true)
		}
		corrupted := false
		for _, f := range journal.Scan(w.cfg.Secret, w.chunks()) {
			if len(f.Entries) == 1 && f.Entries[0].Kind == journal.EntrySeal {
				w.modifyFile(event.File{Kind: event.FileChunk, Store: w.cfg.Machine, Base: f.Chunk},
					corrupt(int(f.Offset), int(f.Offset)+64))
				corrupted = true
			}
		}
		if !corrupted {
			t.Fatal("no seal found in the journal")
		}
		if state := w.reopen(); state != Ready {
			t.Errorf("%s: the store is %v: %s", end, state, w.store.Refusal().Text)
			continue
		}
		w.verify()
	}
}

// checkpoint takes a checkpoint and waits for it.
func (w *world) checkpoint() {
	for w.store.ckpt.phase != checkpointIdle {
		w.step() // a checkpoint already in progress has an older image
	}
	w.store.ckpt.begin(&w.out)
	for w.turn(); w.store.ckpt.phase != checkpointIdle; {
		w.step()
	}
}

// files returns the durable files as an offline tool would read them.
func (w *world) files() *Files {
	f := &Files{Machine: event.Shard0, Hard: w.disk.durable[hardFile], Identity: w.disk.durable[identityFile]}
	for i := range 2 {
		f.Checkpoints[i] = w.disk.durable[checkpointFile(int64(i))]
	}
	for file, data := range w.disk.durable {
		if file.Kind == event.FileChunk {
			f.Chunks = append(f.Chunks, journal.ChunkImage{Number: file.Base, Data: data})
		}
	}
	f.Partitions = 1
	f.Segment = func(file event.File, at, n int64) ([]byte, error) {
		data := w.disk.durable[file]
		return data[min(at, int64(len(data))):min(at+n, int64(len(data)))], nil
	}
	return f
}

// chunks returns the contents of the journal files.
func (w *world) chunks() (list []journal.ChunkImage) {
	for f, data := range w.disk.volatile {
		if f.Kind == event.FileChunk {
			list = append(list, journal.ChunkImage{Number: f.Base, Data: data})
		}
	}
	return list
}

// A journal that is wiped, or older than the hard state's bound, has lost acknowledged data. That holds even if the
// checkpoint needs none of its frames (WAL8).
func TestDamage_StaleJournalIsDataLoss(t *testing.T) {
	more := func(w *world) {
		for range 6 {
			w.do(op{kind: "append", tp: testTP(0), batch: w.batch(w.model()[testTP(0)], 100)})
			w.turn()
			for !w.store.journal.Idle() {
				w.step()
			}
		}
	}
	checkpoint := func(w *world) { more(w); w.checkpoint(); more(w) }
	restart := func(w *world) { w.crash(false); w.reopen(); more(w) }
	bound := func(w *world) {
		more(w)
		for w.now = w.store.hard.boundAt; w.store.Hard().Super.Durable+1 < w.store.journal.Durable(); {
			w.step()
		}
	}
	for _, x := range []struct {
		name  string
		since func(*world)
		wiped bool
	}{
		{"wiped after a checkpoint", checkpoint, true},
		{"older than a checkpoint", checkpoint, false},
		{"wiped after a restart", restart, true},
		{"older than a restart", restart, false},
		{"wiped after a saved bound", bound, true},
		{"older than a saved bound", bound, false},
	} {
		w := newFilledWorld(t, 12, 200)
		before := map[event.File][]byte{}
		for f, data := range w.disk.volatile {
			before[f] = bytes.Clone(data)
		}
		x.since(w)
		w.crash(true)
		for f := range w.disk.volatile {
			if f.Kind != event.FileChunk {
				continue
			}
			w.modifyFile(f, func(p []byte) []byte {
				if x.wiped {
					clear(p)
					return p
				}
				return bytes.Clone(before[f])
			})
		}
		if state := w.reopen(); state != Refused || w.store.Refusal().Code != event.HaltLost {
			t.Errorf("%s: the store is %v: %s", x.name, state, w.store.Refusal().Text)
		}
	}
}

// The initial frames of an incarnation are empty, so corrupting either one loses nothing.
func TestDamage_CorruptInitialFrameIsTolerated(t *testing.T) {
	for i := range initialFrames {
		w := newWorld(t, 3)
		w.recoverWithCrashes()
		w.crash(false)
		w.modifyFile(event.File{Kind: event.FileChunk, Store: event.Shard0},
			corrupt(i*event.BlockSize, i*event.BlockSize+64))
		if state := w.reopen(); state != Ready {
			t.Errorf("initial frame %d: store is %v, want ready: %s", i, state, w.store.Refusal().Text)
		}
	}
}

// An unreadable journal block that cannot have held a frame must not prevent this startup or the next, when it may
// directly follow the new incarnation's frames.
func TestDamage_UnreadableJournalBlockIsRewritten(t *testing.T) {
	rewritten := 0
	for chunk := range int64(2) {
		for off := int64(0); off < smallConfig().ChunkSize; off += event.BlockSize {
			w := newFilledWorld(t, 12, 200)
			w.crash(false)
			file := event.File{Kind: event.FileChunk, Store: event.Shard0, Base: chunk}
			w.disk.unreadable = map[blockAddr]bool{{file, off}: true}
			if w.reopen() != Ready {
				continue // the block could have held a frame
			}
			w.crash(false)
			if state := w.reopen(); state != Ready {
				t.Errorf("chunk %d, byte %d: store is %v after the second restart: %s",
					chunk, off, state, w.store.Refusal().Text)
			}
			if len(w.disk.unreadable) == 0 {
				rewritten++
			}
		}
	}
	if rewritten == 0 {
		t.Error("no unreadable block was rewritten")
	}
}

// An unreadable block after the last frame may have held acknowledged data, so the store refuses to open and prints a
// command. Running it must recover everything that was sealed.
func TestDamage_RemedyForUnreadableJournalEndWorks(t *testing.T) {
	followed := 0
	for off := int64(0); off < smallConfig().ChunkSize; off += event.BlockSize {
		w := newFilledWorld(t, 3, 200)
		for !w.store.journal.Idle() {
			w.step()
		}
		want := w.store.Get(testTP(0)).Log().End()
		w.crash(false)
		file := event.File{Kind: event.FileChunk, Store: event.Shard0}
		w.disk.unreadable = map[blockAddr]bool{{file, off}: true}
		if w.reopen() == Ready {
			continue
		}
		_, command, found := strings.Cut(w.store.Refusal().Text, "dd if=/dev/zero of="+file.Path())
		if !found {
			continue // the block is known to have held acknowledged data
		}
		if wantText := fmt.Sprintf(" bs=%d seek=%d count=1 conv=notrunc. The directory was not modified",
			event.BlockSize, off/event.BlockSize); command != wantText {
			t.Fatalf("got %q, want %q", command, wantText)
		}
		w.disk.unreadable = nil
		w.modifyFile(file, func(p []byte) []byte { clear(p[off : off+event.BlockSize]); return p })
		if state := w.reopen(); state != Ready {
			t.Fatalf("block %d: %v: %s", off/event.BlockSize, state, w.store.Refusal().Text)
		}
		if code, reason := w.store.Get(testTP(0)).Offline(); code != event.CodeNone ||
			w.store.Get(testTP(0)).Log().End() != want {
			t.Errorf("block %d: got log end offset %d, want %d. %s",
				off/event.BlockSize, w.store.Get(testTP(0)).Log().End(), want, reason)
		}
		followed++
	}
	if followed == 0 {
		t.Error("no refusal suggested the dd command")
	}
}

// The store cannot tell whether a truncation removed frames, because the journal also appears to end at a corrupt
// frame header. It refuses to open and prints a command, which loses nothing if only unused blocks were removed.
func TestDamage_RemedyForTruncatedJournalWorks(t *testing.T) {
	w := newFilledWorld(t, 1, 200)
	want := w.store.Get(testTP(0)).Log().End()
	w.crash(false)
	file := event.File{Kind: event.FileChunk, Store: event.Shard0}
	w.modifyFile(file, func(p []byte) []byte { return p[:len(p)-event.BlockSize] })
	if w.reopen() == Ready {
		t.Fatal("the store opened with a truncated journal chunk")
	}
	command := fmt.Sprintf("'truncate -c -s %d %s'", smallConfig().ChunkSize, file.Path())
	if text := w.store.Refusal().Text; !strings.Contains(text, command) {
		t.Fatalf("got refusal %q, want the command %q", text, command)
	}
	w.modifyFile(file, func(p []byte) []byte { return append(p, make([]byte, event.BlockSize)...) })
	if state := w.reopen(); state != Ready {
		t.Fatalf("store is %v after the remedy: %s", state, w.store.Refusal().Text)
	}
	if got := w.store.Get(testTP(0)).Log().End(); got != want {
		t.Errorf("got log end offset %d, want %d", got, want)
	}
}

// Appends rewrite the partial last block. If it fails the checkpoint's CRC and the journal has no copy, the partition
// must not accept appends.
func TestDamage_CorruptPartialBlockTakesPartitionOffline(t *testing.T) {
	w := newFilledWorld(t, 3, 200)
	last := w.model()[testTP(0)].batches[2]
	w.stop()
	if !w.flip(event.FileSegment, last, 100) {
		t.Fatal("the batch is not in its segment")
	}
	if state := w.reopen(); state != Ready {
		t.Fatalf("the store is %v: %s", state, w.store.Refusal().Text)
	}
	if code, reason := w.store.Get(testTP(0)).Offline(); code != event.CodeKafkaStorageError {
		t.Errorf("the partition is online: %s", reason)
	}
}

// If the delete entry never becomes durable, the partition must be intact after a crash, even with a checkpoint in
// progress.
func TestDelete_HasNoEffectUntilDurable(t *testing.T) {
	for seed := range int64(20) {
		w := newFilledWorld(t, 12, 200)
		w.disk.rng.Seed(seed)
		for !w.store.journal.Idle() {
			w.step()
		}
		if seed%2 == 0 {
			w.checkpoint() // the partition's only copy is in its files
		}
		w.store.ckpt.begin(&w.out)
		w.turn()
		w.durableOps = len(w.ops)
		w.do(op{kind: "delete", tp: testTP(0)})
		w.turn()
		var record inFlightOp
		for i, x := range w.disk.inFlight {
			if x.effect.File.Kind == event.FileChunk {
				record = x
				w.disk.inFlight = slices.Delete(w.disk.inFlight, i, i+1)
				break
			}
		}
		if record.effect.Data == nil {
			t.Fatal("the delete entry is not in flight")
		}
		for len(w.disk.inFlight) > 0 {
			w.step()
		}
		w.disk.inFlight = nil
		w.crash(true)
		if state := w.reopen(); state != Ready {
			t.Fatalf("seed %d: the store is %v: %s", seed, state, w.store.Refusal().Text)
		}
		w.verify()
	}
}

// A truncate entry records a segment size, but a lost batch changes the segment boundaries during replay.
func TestDamage_TruncationAfterCorruptBatch(t *testing.T) {
	w := newFilledWorld(t, 12, 200)
	tp := testTP(0)
	batches := w.model()[tp].batches
	w.do(op{kind: "truncate", tp: tp, to: batches[9].BaseOffset()})
	w.turn()
	for range 50 { // let a seal prove the truncation
		w.step()
	}
	w.crash(false)
	if !w.flip(event.FileChunk, batches[5], 100) {
		t.Fatal("the batch is not in the journal")
	}
	for round := range 3 {
		if state := w.reopen(); state != Ready {
			t.Fatalf("round %d: %v: %s", round, state, w.store.Refusal().Text)
		}
		p := w.store.Get(tp)
		if d := p.Damaged(); len(d) != 1 || d[0].From != batches[5].BaseOffset() || d[0].To != batches[5].NextOffset() {
			t.Fatalf("round %d: damage %+v", round, d)
		}
		if p.Log().End() != batches[9].BaseOffset() {
			t.Fatalf("round %d: got log end offset %d, want %d", round, p.Log().End(), batches[9].BaseOffset())
		}
		w.crash(round == 1)
	}
}

// An epoch starts at the log end offset, which must be preserved even if the preceding batch is lost.
func TestDamage_EpochAfterCorruptBatch(t *testing.T) {
	w := newFilledWorld(t, 4, 200)
	tp := testTP(0)
	last := w.model()[tp].batches[3]
	w.do(op{kind: "epoch", tp: tp, epoch: last.LeaderEpoch() + 1, to: last.NextOffset()})
	w.turn()
	for range 50 {
		w.step()
	}
	w.crash(false)
	if !w.flip(event.FileChunk, last, 100) {
		t.Fatal("the batch is not in the journal")
	}
	for round := range 3 {
		if state := w.reopen(); state != Ready {
			t.Fatalf("round %d: %v: %s", round, state, w.store.Refusal().Text)
		}
		p := w.store.Get(tp)
		if d := p.Damaged(); len(d) != 1 || d[0].From != last.BaseOffset() || d[0].To != last.NextOffset() {
			t.Fatalf("round %d: damage %+v", round, d)
		}
		if p.Log().End() != last.NextOffset() || p.Log().LastEpoch() != last.LeaderEpoch()+1 {
			t.Fatalf("round %d: epoch %d, end %d", round, p.Log().LastEpoch(), p.Log().End())
		}
		w.crash(round == 1)
	}
}

// A log that loses its last batches keeps its end offset and epochs. Otherwise, as leader, it would make followers
// truncate the only remaining copies.
func TestDamage_PreservesOffsetsAndEpochs(t *testing.T) {
	for _, kept := range []int{0, 1} { // batches after the lost one
		w := newFilledWorld(t, 8, 200)
		tp := testTP(0)
		before := w.store.Get(tp).Log().LastEpoch()
		var list []record.Batch
		for range 1 + kept {
			b := w.batch(w.model()[tp], 200)
			b.Stamp(b.BaseOffset(), before+2)
			w.do(op{kind: "append", tp: tp, batch: b})
			w.turn()
			for p := w.store.Get(tp); p.Log().Flushed() < p.Log().End(); {
				w.step()
			}
			list = append(list, b)
		}
		for range 50 { // let a seal prove the last frame
			w.step()
		}
		w.crash(false)
		lost, end := list[0], list[kept].NextOffset()
		if !w.flip(event.FileChunk, lost, 100) {
			t.Fatal("the batch is not in the journal")
		}
		if state := w.reopen(); state != Ready {
			t.Fatal(w.store.Refusal().Text)
		}
		p := w.store.Get(tp)
		if d := p.Damaged(); len(d) == 0 || d[0].From != lost.BaseOffset() || d[len(d)-1].To != lost.NextOffset() {
			t.Errorf("want damage [%d, %d), got %+v", lost.BaseOffset(), lost.NextOffset(), d)
		}
		epoch, to := p.Log().EndOffsetFor(before + 1)
		if p.Log().End() != end || p.Log().LastEpoch() != before+2 || epoch != before || to != lost.BaseOffset() {
			t.Errorf("got log end %d in epoch %d, and epoch %d ending at %d; want %d in %d, and %d ending at %d",
				p.Log().End(), p.Log().LastEpoch(), epoch, to, end, before+2, before, lost.BaseOffset())
		}
	}
}

func TestDamage_InTruncatedBatchIsIgnored(t *testing.T) {
	w := newFilledWorld(t, 8, 200)
	tp := testTP(0)
	cut := w.model()[tp].batches[7]
	w.do(op{kind: "truncate", tp: tp, to: cut.BaseOffset(), epoch: cut.LeaderEpoch()})
	w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 100)})
	w.turn()
	for range 50 {
		w.step()
	}
	w.crash(false)
	if !w.flip(event.FileChunk, cut, 100) {
		t.Fatal("the batch is not in the journal")
	}
	if state := w.reopen(); state != Ready {
		t.Fatal(w.store.Refusal().Text)
	}
	if code, reason := w.store.Get(tp).Offline(); code != event.CodeNone {
		t.Errorf("offline: %s", reason)
	}
	w.verify()
}

// The damaged append has the same offset as the entry that creates its partition, and must be replayed after it.
func TestDamage_IsReplayedInJournalOrder(t *testing.T) {
	w, tp := newFilledWorld(t, 0, 0), testTP(0)
	b := w.batch(w.model()[tp], 200)
	w.do(op{kind: "append", tp: tp, batch: b})
	w.turn()
	for range 200 {
		if w.store.journal.Idle() && w.store.hard.isProven(w.store.Get(tp).applied.Seq) {
			break
		}
		w.step()
	}
	w.crash(false)
	if !w.flip(event.FileChunk, b, 100) {
		t.Fatal("the batch is not in the journal")
	}
	if state := w.reopen(); state != Ready {
		t.Fatalf("%v: %s", state, w.store.Refusal().Text)
	}
	if p := w.store.Get(tp); len(p.Damaged()) != 1 || p.Log().End() != b.NextOffset() {
		t.Errorf("the log ends at %d with damage %+v, want the batch reported as damaged", p.Log().End(), p.Damaged())
	}
}

// The first batch of a segment is truncated, and then found corrupt in the journal. The gap takes the place of that
// segment during replay, but the previous one must not become active again, since a later entry may delete its file.
func TestDamage_TruncationToStartOfLostSegment(t *testing.T) {
	w := newFilledWorld(t, 1, 200)
	tp := testTP(0)
	p := w.store.Get(tp)
	var first record.Batch
	for len(p.Log().Segments()) == 1 {
		first = w.batch(w.model()[tp], 1000)
		w.do(op{kind: "append", tp: tp, batch: first})
		w.turn()
		for p.Log().Flushed() < p.Log().End() {
			w.step()
		}
	}
	w.do(op{kind: "truncate", tp: tp, to: first.BaseOffset(), epoch: p.Log().LastEpoch()})
	w.turn()
	for range 50 {
		w.step()
	}
	w.crash(false)
	if !w.flip(event.FileChunk, first, 100) {
		t.Fatal("the batch is not in the journal")
	}
	if state := w.reopen(); state != Ready {
		t.Fatalf("%v: %s", state, w.store.Refusal().Text)
	}
	if got := w.store.Get(tp).Log().Active().Base; got != first.BaseOffset() {
		t.Errorf("the active segment begins at %d, want %d", got, first.BaseOffset())
	}
}

// The damage begins at the last index entry before an unreadable block, wherever the read that finds it began.
func TestDamage_BatchesBeforeUnreadableBlockAreServed(t *testing.T) {
	const badBlock = 2 * event.BlockSize
	for from := range 20 {
		w := newFilledWorld(t, 100, 200)
		w.checkpoint()
		w.crash(false)
		w.reopen()
		p, batches := w.store.Get(testTP(0)), w.model()[testTP(0)].batches
		want := p.Log().End()
		w.readNow(Read{TP: p.tp, To: want, Bytes: 1 << 20}) // This loads the index.
		for _, e := range p.Log().Segments()[0].Index.Entries {
			if e.Pos <= badBlock {
				want = e.Offset
			}
		}
		w.disk.unreadable = map[blockAddr]bool{{segmentOf(0), badBlock}: true}
		w.readNow(Read{TP: p.tp, From: batches[from].BaseOffset(), To: p.Log().End(), Bytes: 1 << 20})
		if got := p.intactEnd(); got != want || got == p.Log().End() {
			t.Fatalf("a read from batch %d finds damage %+v, want it from offset %d", from, p.Damaged(), want)
		}
	}
}

// Recovery marks only the last offset of a damaged last block. That can be inside a batch that is readable later.
func TestDamage_InsideBatchFailsItsRead(t *testing.T) {
	w := newFilledWorld(t, 10, 200)
	p, batches := w.store.Get(testTP(0)), w.model()[testTP(0)].batches
	b := batches[1+slices.IndexFunc(batches[1:], func(b record.Batch) bool { return b.Count() > 1 })]
	p.markDamaged(Damage{From: b.NextOffset() - 1, To: b.NextOffset(), Kept: true})
	for from, want := range map[int64]event.Code{0: event.CodeNone, b.BaseOffset(): event.CodeKafkaStorageError} {
		if got := w.readNow(Read{TP: p.tp, From: from, To: p.Log().End(), Bytes: 1 << 20}); got.Code != want {
			t.Errorf("read from offset %d: got %s, want %s", from, got.Code, want)
		}
	}
}

// inspectSegment verifies the batches in the first seg.Written bytes of data, the segment file's contents, and stops
// at the first invalid one. Later bytes are recovered from the journal and are not checked.
func inspectSegment(seg *SegmentInspection, data []byte) (batches []BatchInspection, findings []Finding) {
	if int64(len(data)) < seg.Written {
		findings = append(findings, Finding{seg.File, int64(len(data)),
			fmt.Sprintf("file is too short: %d bytes are missing", seg.Written-int64(len(data)))})
	}
	data = data[:min(int64(len(data)), seg.Written)]
	pos, next := int64(0), seg.Base
	for len(data) > 0 {
		b, rest, err := record.Parse(data)
		if err == nil {
			err = record.Verify(b)
		}
		if err == nil && b.BaseOffset() != next {
			err = fmt.Errorf("found offset %d, expected %d", b.BaseOffset(), next)
		}
		if err != nil {
			return batches, append(findings, Finding{seg.File, pos, err.Error()})
		}
		y := describeBatch(b)
		y.Pos = pos
		batches = append(batches, y)
		pos, next, data = pos+int64(len(b)), b.NextOffset(), rest
	}
	return batches, findings
}
