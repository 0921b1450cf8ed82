package store

import (
	"bytes"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/journal"
)

const block = event.BlockSize

func TestDescriptor_RoundTripsAndRejectsCorruption(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := format.Descriptor{
			Segment: rapid.Int64Min(0).Draw(t, "segment"), Pos: rapid.Int64Range(0, 5*block).Draw(t, "pos"),
			Length: rapid.Int64Range(3*block, 6*block).Draw(t, "length"),
		}
		d.Headers = bytes.Repeat(rapid.SliceOfN(rapid.Byte(), record.HeaderSize, record.HeaderSize).Draw(t, "header"),
			rapid.IntRange(1, 150).Draw(t, "batches"))
		if rapid.Bool().Draw(t, "head inline") {
			d.InlineHead = ceilBlock(d.Pos) - d.Pos
		}
		batch := rapid.SliceOfN(rapid.Byte(), int(d.Length), int(d.Length)).Draw(t, "batch")
		prefix := bytes.Repeat([]byte{9}, int(d.PrefixSize()))
		d.CRC, d.PrefixCRC = record.Checksum(batch), record.Checksum(prefix)
		payload := slices.Concat(d.AppendTo(nil), d.Headers, batch[:d.InlineHead], batch[d.To()-d.Pos:])
		got, head, tail, err := format.ReadDescriptor(d.Pos, payload)
		if err != nil || !reflect.DeepEqual(got, d) {
			t.Fatalf("wrote %+v, read %+v, %v", d, got, err)
		}
		middle := append(slices.Clone(prefix), batch[d.InlineHead:d.To()-d.Pos]...)
		if b, ok := got.Assemble(head, middle, tail); !ok || !bytes.Equal(b, batch) {
			t.Fatal("Assemble did not return the original batch")
		}
		middle[rapid.IntRange(0, len(middle)-1).Draw(t, "flipped")] ^= 0x10
		if _, ok := got.Assemble(head, middle, tail); ok {
			t.Fatal("Assemble accepted corrupt blocks")
		}
		if _, ok := got.Assemble(head, middle[:len(middle)-1], tail); ok {
			t.Fatal("Assemble accepted a short read")
		}
		cut := rapid.IntRange(0, len(payload)-1).Draw(t, "truncated")
		if _, _, _, err := format.ReadDescriptor(d.Pos, payload[:cut]); err == nil {
			t.Fatalf("ReadDescriptor accepted %d of %d bytes", cut, len(payload))
		}
	})
}

// newDirectWorld returns a Ready store whose partition has one inline batch and n direct ones, each flushed in its
// own frame.
func newDirectWorld(t testing.TB, n int, change func(*Config)) *world {
	w := newWorld(t, 3)
	w.cfg.CheckpointAge, w.cfg.CheckpointAt, w.cfg.SegmentBytes = event.Second*1000, 100, 1<<20
	w.cfg.DirectBytes, w.cfg.DirectWrites = block, 4
	change(&w.cfg)
	w.recoverWithCrashes()
	tp := testTP(0)
	w.do(op{kind: "create", tp: tp})
	p := w.store.Get(tp)
	w.appendAndFlush(5000) // inline, because the file does not exist yet
	for !p.active().dirSynced {
		w.step()
	}
	for range n {
		before := p.active().Submitted()
		w.appendAndFlush(9000)
		if p.active().Submitted() == before {
			t.Fatal("the batch went through the journal")
		}
	}
	return w
}

// appendAndFlush appends a batch of about size bytes and waits until it is durable.
func (w *world) appendAndFlush(size int) {
	tp := testTP(0)
	w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], size)})
	w.turn()
	for p := w.store.Get(tp); p.Log().Flushed() < p.Log().End(); {
		w.step()
	}
}

func segmentOf(base int64) event.File {
	return event.File{Kind: event.FileSegment, Store: event.Shard0, Topic: event.UUID{1}, Base: base}
}

// corruptBatch corrupts a byte in the middle of batch i in its segment.
func (w *world) corruptBatch(i int) {
	b := w.model()[testTP(0)].batches[i]
	if !w.flip(event.FileSegment, b[5000:5040], 0) {
		w.fatal("batch %d is not in the segment", i)
	}
}

// Corrupt direct blocks below the durable bound are damage, and later batches are kept. At or above the bound they
// are a torn tail. Inspect must agree with recovery.
func TestDirect_CorruptBlocksAreDamageOrTornTail(t *testing.T) {
	for _, c := range []struct {
		name   string
		bad    int // batch to corrupt
		sealed bool
		damage int // expected damaged ranges
		whole  int // batches that are served
		end    int // batches below the end
	}{
		{"last batch, sealed", 3, true, 1, 3, 4},
		{"middle batch", 2, true, 1, 2, 4},
		{"last batch, above the durable bound", 3, false, 0, 3, 3},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newDirectWorld(t, 3, func(*Config) {})
			if c.sealed {
				w.drainAndKill()
			} else {
				w.disk.kill()
				w.disk.losePower(1)
			}
			w.corruptBatch(c.bad)
			in := Inspect(w.files())
			if state := w.reopen(); state != Ready {
				t.Fatalf("the store is %v: %s", state, w.store.Refusal().Text)
			}
			p := w.store.Get(testTP(0))
			batches := w.model()[testTP(0)].batches
			if len(p.Damaged()) != c.damage || p.intactEnd() != batches[c.whole-1].NextOffset() ||
				p.Log().End() != batches[c.end-1].NextOffset() && c.damage == 0 {
				t.Fatalf("damage %+v, intact to %d, end %d", p.Damaged(), p.intactEnd(), p.Log().End())
			}
			if c.damage > 0 && !strings.Contains(p.Damaged()[0].Reason, "do not match their checksum") {
				t.Errorf("damage %+v", p.Damaged())
			}
			if got := in.Partitions[0]; len(got.Damage) != c.damage || got.End != p.Log().End() ||
				(len(in.Findings) > 0) != (c.damage > 0) {
				t.Errorf("Inspect disagrees with recovery: damage %+v, end %d, findings %+v",
					got.Damage, got.End, in.Findings)
			}
		})
	}
}

// A segment that ends before a direct write looks like a torn write, wherever it was cut. Once a seal has proven the
// write, recovery must report it as damage and keep its offsets.
func TestDirect_ShortSegmentIsDamageOnceSealed(t *testing.T) {
	for _, kept := range []float64{0, 0.3, 0.6, 0.9} {
		w := newDirectWorld(t, 3, func(*Config) {})
		w.drainAndKill()
		batches := w.model()[testTP(0)].batches
		last := batches[len(batches)-1]
		w.modifyFile(segmentOf(0), func(p []byte) []byte {
			return p[:int(kept*float64(bytes.Index(p, last[5000:5040])))]
		})
		if state := w.reopen(); state != Ready {
			t.Fatalf("%v of the segment: got the state %v, want Ready: %s", kept, state, w.store.Refusal().Text)
		}
		p := w.store.Get(testTP(0))
		if damage := p.Damaged(); len(damage) == 0 || damage[len(damage)-1].To != last.NextOffset() ||
			p.Log().End() != last.NextOffset() {
			t.Errorf("%v of the segment: got damage %+v and the end offset %d, want both to end at %d", kept, damage,
				p.Log().End(), last.NextOffset())
		}
	}
}

// A read error is retried and then reported as damage, never as a torn write.
func TestDirect_UnreadableIsNeverTorn(t *testing.T) {
	const entries = 2
	for _, times := range []int{maxReadAttempts - 1, entries * maxReadAttempts} {
		w := newDirectWorld(t, entries, func(*Config) {})
		w.disk.kill()
		w.disk.losePower(1)
		w.disk.failReads = map[event.File]int{segmentOf(0): times}
		if state := w.reopen(); state != Ready {
			t.Fatalf("the store is %v: %s", state, w.store.Refusal().Text)
		}
		if n := len(w.store.Get(testTP(0)).Damaged()); (n > 0) != (times == entries*maxReadAttempts) {
			t.Errorf("%d read errors: %d damaged ranges", times, n)
		}
	}
}

// Blocks removed by a journaled deletion, truncation or trim are not damage.
func TestDirect_RemovedBlocksAreNotDamage(t *testing.T) {
	for _, c := range []struct {
		name string
		do   func(w *world)
	}{
		{"deleted", func(w *world) { w.do(op{kind: "delete", tp: testTP(0)}) }},
		{"deleted and recreated", func(w *world) {
			w.do(op{kind: "delete", tp: testTP(0)})
			w.do(op{kind: "create", tp: testTP(0), to: 70})
		}},
		{"truncated", func(w *world) {
			w.do(op{kind: "truncate", tp: testTP(0), to: w.model()[testTP(0)].batches[1].BaseOffset()})
		}},
		{"trimmed", func(w *world) {
			w.do(op{kind: "trim", tp: testTP(0), to: w.store.Get(testTP(0)).Log().Flushed()})
		}},
		{"truncated to zero and overwritten", func(w *world) {
			w.do(op{kind: "truncate", tp: testTP(0)})
			for range 4 {
				w.appendAndFlush(9000)
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newDirectWorld(t, 3, func(*Config) {})
			c.do(w)
			w.drainAndKill()
			if w.disk.probes["store/direct"] == 0 || bytes.Contains(w.disk.volatile[segmentOf(0)],
				w.base.after(w.ops[:4])[testTP(0)].batches[2][5000:5040]) {
				t.Fatal("no direct blocks were removed")
			}
			if state := w.reopen(); state != Ready {
				t.Fatalf("the store is %v: %s", state, w.store.Refusal().Text)
			}
			w.verify()
			if w.disk.probes["store/direct-excused"] == 0 {
				t.Error("recovery found no direct entry with removed blocks")
			}
		})
	}
}

// Direct writes cause backpressure and trigger checkpoints, just like journal bytes.
func TestDirect_CountsTowardJournalOccupancy(t *testing.T) {
	w := newDirectWorld(t, 1, func(c *Config) { c.CheckpointAt = 100 })
	for range 60 {
		for w.store.AppendCapacity() < 9100 {
			w.step()
		}
		w.appendAndFlush(9000)
		if used := w.store.journal.Occupied() + w.store.direct.referenced; used > w.store.journal.Capacity() {
			t.Fatalf("%d bytes occupied or referenced, want at most %d", used, w.store.journal.Capacity())
		}
	}
	if w.disk.probes["store/checkpoint-by-occupancy"] == 0 {
		t.Error("occupancy never triggered a checkpoint")
	}
	w.durableOps = len(w.ops)
	w.crash(true)
	w.recoverWithCrashes()
	w.verify()
}

// After a direct write fails, neither it nor any later append is acknowledged.
func TestDirect_AFailedWriteIsLatched(t *testing.T) {
	w := newDirectWorld(t, 1, func(*Config) {})
	tp := testTP(0)
	flushed := w.store.Get(tp).Log().Flushed()
	for len(w.disk.inFlight) > 0 {
		w.step()
	}
	w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 9000)})
	w.store.EndTurn(w.now, &w.out)
	w.disk.submit(&w.out)
	w.disk.failNext = event.OpWriteFile
	w.disk.inFlight = slices.DeleteFunc(w.disk.inFlight, func(x inFlightOp) bool {
		return x.effect.File.Kind != event.FileSegment || x.effect.Op != event.OpWriteFile
	})
	w.step()
	if w.store.State() != ReadOnly || w.store.Get(tp).Log().Flushed() != flushed {
		t.Fatalf("the store is %v, flushed %d, before %d", w.store.State(), w.store.Get(tp).Log().Flushed(), flushed)
	}
}

// Recovery copies the batches after damage to a new segment. A crash during that must not widen the damage (WAL9), so
// the original blocks must stay until the checkpoint is durable.
func TestDirect_ACrashInARecoveryMakesNoMoreDamage(t *testing.T) {
	moved, steps := 0, 0
	for ended := false; !ended; steps++ {
		w := newDirectWorld(t, 3, func(*Config) {})
		w.drainAndKill()
		w.corruptBatch(2)
		w.start()
		for range steps {
			ended = w.store.State() == Ready
			if ended {
				break
			}
			w.step()
		}
		w.crash(steps%2 == 0)
		if state := w.reopen(); state != Ready {
			t.Fatalf("%d steps: the store is %v: %s", steps, state, w.store.Refusal().Text)
		}
		batches := w.model()[testTP(0)].batches
		p := w.store.Get(testTP(0))
		if d := p.Damaged(); len(d) != 1 || d[0].From != batches[2].BaseOffset() || d[0].To != batches[2].NextOffset() {
			t.Fatalf("%d steps: damage %+v, want [%d, %d)", steps, d, batches[2].BaseOffset(), batches[2].NextOffset())
		}
		if p.Log().End() != batches[3].NextOffset() {
			t.Fatalf("%d steps: the log ends at %d, want %d", steps, p.Log().End(), batches[3].NextOffset())
		}
		last := p.active()
		if last.base != batches[3].BaseOffset() || !bytes.HasPrefix(w.disk.volatile[segmentOf(last.base)], batches[3]) {
			t.Fatalf("%d steps: the batch after the damage is not in its segment", steps)
		}
		moved += w.disk.probes["store/gap"]
	}
	if moved == 0 || steps < 20 {
		t.Fatalf("%d steps, %d moved: nothing was tested", steps, moved)
	}
}

// A recovery that is repeated reads the copied batches from their original blocks again, so the first must neither
// remove nor overwrite those.
func TestDirect_CopiedBatchesOutlastACrashInRecovery(t *testing.T) {
	for name, c := range map[string]struct {
		lost int // the inline batch whose journal entry is corrupt
		trim bool
	}{
		"nothing precedes the damage": {lost: 0},
		"the segment is trimmed":      {lost: 2, trim: true},
		"the last block is shared":    {lost: 2},
	} {
		t.Run(name, func(t *testing.T) {
			tp := testTP(0)
			for steps, ended := 0, false; !ended; steps++ {
				w := newDirectWorld(t, 1, func(*Config) {})
				for _, size := range []int{100, 9000, 9000} {
					w.appendAndFlush(size)
				}
				lost, moved := w.model()[tp].batches[c.lost], w.model()[tp].batches[c.lost+1:]
				if c.trim {
					w.do(op{kind: "trim", tp: tp, to: lost.NextOffset()})
					w.turn()
				}
				w.drainAndKill()
				if !w.flip(event.FileChunk, lost[:record.HeaderSize+20], record.HeaderSize+10) {
					t.Fatalf("batch %d is not in the journal", c.lost)
				}
				w.start()
				for range steps {
					w.step()
				}
				ended = w.store.State() == Ready
				w.crash(steps%2 == 0)
				if state := w.reopen(); state != Ready {
					t.Fatalf("%d steps: the store is %v: %s", steps, state, w.store.Refusal().Text)
				}
				w.runFor(event.Second)
				if !bytes.HasPrefix(w.disk.volatile[segmentOf(lost.NextOffset())], slices.Concat(moved...)) {
					t.Fatalf("%d steps: got the damage %+v, want every batch from offset %d in a new segment", steps,
						w.store.Get(tp).Damaged(), lost.NextOffset())
				}
				if left := w.store.Get(tp).obsolete; len(left) > 0 {
					t.Fatalf("%d steps: got %d obsolete segments after the recovery, want none", steps, len(left))
				}
			}
		})
	}
}

// newUnprovenWorld returns a store whose last two frames are acknowledged but not proven, because they were in flight
// together. The first has direct entries for a large batch and a run. The second has the operations of removal.
func newUnprovenWorld(t testing.TB, removal func(w *world)) *world {
	w := newDirectWorld(t, 1, func(c *Config) {
		c.InFlight, c.SealAfter, c.ChunkSize, c.MaxFrame = 2, event.Second, 256<<10, 64<<10
	})
	for len(w.disk.inFlight) > 0 {
		w.step()
	}
	tp := testTP(0)
	large, small := w.batch(w.model()[tp], 9000), w.batch(w.model()[tp], 1500)
	rest := int(w.store.Get(tp).active().Size()+int64(len(large))) % event.BlockSize
	w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 9000+event.BlockSize-rest)}) // to the end of a block
	for range 7 {
		b := w.batch(w.model()[tp], 1500+event.BlockSize/2-len(small)) // two fill a block
		b.Stamp(b.BaseOffset(), 1)                                     // a new epoch would close the run
		w.do(op{kind: "append", tp: tp, batch: b})
	}
	if w.store.Get(tp).run.count < 4 {
		t.Fatalf("got %d coalesced batches, want at least 4", w.store.Get(tp).run.count)
	}
	w.turn()
	frame := w.store.writer.lastSeq
	removal(w)
	w.turn()
	for w.store.journal.Durable() <= w.store.writer.lastSeq {
		w.store.OnIO(w.disk.complete(w.now), &w.out)
		w.turn()
	}
	w.durableOps = len(w.ops)
	if w.store.journal.Proven() > frame && !mutant.Enabled(mutant.TruncateBeforeProven) {
		t.Fatalf("frame %d is already proven: the bound is %d", frame, w.store.journal.Proven())
	}
	return w
}

// removalScenarios lists ways to discard directly written blocks, each followed by another operation.
func removalScenarios() map[string]func(w *world) {
	tp := testTP(0)
	return map[string]func(w *world){
		"truncated": func(w *world) {
			w.do(op{kind: "truncate", tp: tp, to: w.model()[tp].batches[2].BaseOffset()})
			w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 100)})
		},
		"truncated inside a run": func(w *world) { // at a block boundary, so that no prefix is journaled
			batches := w.model()[tp].batches
			w.do(op{kind: "truncate", tp: tp, to: batches[len(batches)-3].BaseOffset()})
			w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 9000)})
		},
		"emptied and overwritten": func(w *world) {
			w.do(op{kind: "truncate", tp: tp})
			w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 9000)})
			w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 9000)})
		},
		"deleted": func(w *world) {
			w.do(op{kind: "delete", tp: tp})
			w.do(op{kind: "create", tp: testTP(1)})
		},
		"deleted and recreated": func(w *world) {
			w.do(op{kind: "delete", tp: tp})
			w.do(op{kind: "create", tp: tp, to: 7})
			w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], 100)})
		},
	}
}

// crashDuringRemoval crashes the given number of steps into the removal, either at run time or during recovery.
func crashDuringRemoval(t testing.TB, removal func(w *world), steps int, recovering bool) {
	w := newUnprovenWorld(t, removal)
	if recovering {
		w.crash(false)
		w.start()
	} else {
		w.store.ckpt.begin(&w.out)
		w.turn()
	}
	for range steps {
		w.step()
	}
	w.crash(steps%2 == 0)
	w.recoverWithCrashes()
	w.verify()
}

// A crash while direct blocks are being removed must not make later acknowledged entries look like a torn tail.
func TestDirect_EntriesAfterRemovedBlocksSurvive(t *testing.T) {
	testsize.Require(t, testsize.CI, "recovers many damaged copies")
	for name, removal := range removalScenarios() {
		t.Run(name, func(t *testing.T) {
			for steps := 0; steps < 60; steps += testsize.Pick(7, 1, 1) {
				crashDuringRemoval(t, removal, steps, false)
				crashDuringRemoval(t, removal, steps, true)
			}
		})
	}
}

// The segment of an acknowledged but unproven direct write is missing. Recovery creates it for the batch before, and
// the next recovery must still not take the direct write for a torn one.
func TestDirect_MissingSegmentStaysDamage(t *testing.T) { crashAfterCreatingMissingSegment(t) }

func crashAfterCreatingMissingSegment(t testing.TB) {
	w := newDirectWorld(t, 1, func(*Config) {})
	w.crash(true)
	blockFault{file: segmentOf(0), how: "missing"}.inject(w)
	w.start()
	w.holdSegmentWrite()
	w.crash(false)
	w.reopen()
	if p := w.store.Get(testTP(0)); len(p.Damaged()) == 0 || p.Log().End() != w.model()[p.tp].end() {
		w.fatal("got the end offset %d and damage %+v, want the last batch reported", p.Log().End(), p.Damaged())
	}
}

// The directory of a recreated partition holds new direct writes. Replaying the deletion must not remove it again.
func TestDirect_RecreatedDirectoryIsKept(t *testing.T) {
	w := newDirectWorld(t, 1, func(*Config) {})
	tp := testTP(0)
	w.do(op{kind: "delete", tp: tp})
	w.do(op{kind: "create", tp: tp})
	w.appendAndFlush(5000)
	for !w.store.Get(tp).active().dirSynced {
		w.step()
	}
	w.appendAndFlush(9000)
	if !w.store.Get(tp).active().HasExtents() && w.store.Get(tp).active().Submitted() == 0 {
		t.Fatal("the batch went through the journal")
	}
	for range 2 {
		w.drainAndKill()
		if state := w.reopen(); state != Ready {
			t.Fatalf("the store is %v: %s", state, w.store.Refusal().Text)
		}
		w.verify()
	}
}

// The limit on direct writes accounts for their size, but always allows one write.
func TestDirect_LargeWritesTakeSeveralSlots(t *testing.T) {
	for _, x := range []struct{ size, slots, want int }{
		{9000, 4, 4}, {700 << 10, 4, 2}, {700 << 10, 5, 2}, {700 << 10, 1, 1}, {1200 << 10, 4, 1},
	} {
		w := newDirectWorld(t, 1, func(c *Config) {
			c.DirectWrites, c.SegmentBytes, c.ChunkSize, c.MaxFrame, c.InFlight, c.Writing = x.slots, 64<<20, 8<<20,
				6<<20, 1, 1
		})
		w.appendAndFlush(5000) // leaves the journal idle
		tp := testTP(0)
		for range 6 {
			w.do(op{kind: "append", tp: tp, batch: w.batch(w.model()[tp], x.size)})
		}
		w.turn()
		inFlight := func() (n int) {
			for i := range w.disk.inFlight {
				if e := &w.disk.inFlight[i].effect; e.Op == event.OpWriteFile && e.Durable &&
					e.File.Kind == event.FileSegment {
					n++
				}
			}
			return n
		}
		if n := inFlight(); n != x.want {
			t.Errorf("%d bytes, %d slots: got %d writes in flight, want %d", x.size, x.slots, n, x.want)
		}
		for p := w.store.Get(tp); p.Log().Flushed() < p.Log().End(); {
			w.step()
			if n := inFlight(); n > x.want {
				t.Fatalf("%d bytes, %d slots: writes in flight rose to %d", x.size, x.slots, n)
			}
		}
	}
}

// A truncation and a trim can together discard a whole direct entry.
func TestRemovedFrom(t *testing.T) {
	entry := func(kind journal.EntryKind, base, end int64) journal.Entry {
		return journal.Entry{Kind: kind, TP: testTP(0), Base: base, End: end}
	}
	for _, c := range []struct {
		later []journal.Entry
		from  int64
	}{
		{nil, 20},
		{[]journal.Entry{entry(journal.EntryTruncate, 15, 0)}, 15},
		{[]journal.Entry{entry(journal.EntryLogStart, 15, 0)}, 20},
		{[]journal.Entry{entry(journal.EntryLogStart, 20, 0)}, 10},
		{[]journal.Entry{entry(journal.EntryTruncate, 15, 0), entry(journal.EntryLogStart, 15, 0)}, 10},
		{[]journal.Entry{entry(journal.EntryTruncate, 15, 0), entry(journal.EntryLogStart, 14, 0)}, 15},
		{[]journal.Entry{entry(journal.EntryDelete, 0, 0)}, 10},
	} {
		var later []journalEntry
		for i := range c.later {
			later = append(later, journalEntry{Entry: &c.later[i]})
		}
		x := journalEntry{Entry: new(entry(journal.EntryDirect, 10, 20))}
		if from := x.removedFrom(later); from != c.from {
			t.Errorf("%+v: got offset %d, want %d", c.later, from, c.from)
		}
	}
}

// A torn direct entry discards the dependent entries of its own partition only, up to an entry that supersedes it.
func TestDiscardTorn_AffectsOnePartition(t *testing.T) {
	entry := func(kind journal.EntryKind, base, end int64) journalEntry {
		return journalEntry{Entry: &journal.Entry{Kind: kind, TP: testTP(0), Base: base, End: end}}
	}
	for _, c := range []struct {
		name  string
		after []journalEntry // the entries of the partition that follow the torn [10, 20)
		kept  int
	}{
		{"appends", []journalEntry{
			entry(journal.EntryAppend, 20, 25), entry(journal.EntryDirect, 25, 30),
		}, 0},
		{"dependent control entries", []journalEntry{
			entry(journal.EntryEpochStart, 20, 0), entry(journal.EntryHighWater, 20, 0),
		}, 0},
		{"independent control entries", []journalEntry{
			entry(journal.EntryRoll, 20, 0), entry(journal.EntryLogStart, 5, 0), entry(journal.EntryHighWater, 10, 0),
		}, 3},
		{"truncation before it", []journalEntry{
			entry(journal.EntryAppend, 20, 25), entry(journal.EntryTruncate, 10, 0), entry(journal.EntryAppend, 10, 12),
		}, 2},
		{"truncation after it", []journalEntry{
			entry(journal.EntryTruncate, 20, 0), entry(journal.EntryAppend, 20, 25),
		}, 1},
		{"log start after it", []journalEntry{
			entry(journal.EntryLogStart, 20, 0), entry(journal.EntryAppend, 20, 25),
		}, 2},
		{"a deletion", []journalEntry{
			entry(journal.EntryDelete, 0, 0), entry(journal.EntryCreate, 0, 0), entry(journal.EntryAppend, 30, 31),
		}, 3},
	} {
		later := append(c.after, entry(journal.EntryAppend, 20, 30))
		later[len(later)-1].TP = testTP(1)
		torn := entry(journal.EntryDirect, 10, 20)
		torn.discardTorn(later)
		kept := slices.DeleteFunc(later, func(x journalEntry) bool { return x.torn })
		if len(kept) != c.kept+1 || kept[c.kept].TP != testTP(1) || !torn.torn {
			t.Errorf("%s: kept %d entries, want %d and that of the other partition", c.name, len(kept), c.kept)
		}
	}
}

// With log append time, the batch gets its timestamp only after it has been admitted.
func TestOversized_StaysInThePreparedSegmentIfItsTimestampChanges(t *testing.T) {
	w := newWorld(t, 1)
	w.cfg.DirectBytes, w.cfg.DirectWrites, w.cfg.LargestBatch = event.BlockSize, 1, 1<<20
	w.recoverWithCrashes()
	w.do(op{kind: "create", tp: testTP(0)})
	w.appendAndFlush(100)
	p := w.store.Get(testTP(0))
	p.SetSegments(1<<30, 5000)
	b := w.batch(w.model()[p.tp], int(w.store.MaxBatch())+3*event.BlockSize)
	w.runWhile("preparing", func() bool { return w.store.PrepareAppend(w.now, p, len(b), 0, &w.out) != Admitted })
	b.SetLogAppendTime(1 << 40)
	w.do(op{kind: "append", tp: p.tp, batch: b})
	w.flush()
	if n := len(p.Log().Segments()); n != 1 || p.Log().Flushed() != b.NextOffset() {
		t.Errorf("got %d segments flushed up to offset %d, want one up to %d", n, p.Log().Flushed(), b.NextOffset())
	}
}
