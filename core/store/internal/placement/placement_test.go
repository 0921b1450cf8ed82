package placement

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
	"github.com/highwater-log/highwater/core/store/internal/retained"
)

const block = event.BlockSize

// Write-behind stops at a direct write, and ignores its threshold once the gap before that write is complete.
func TestNextWrite_StopsAtExtents(t *testing.T) {
	one := []*Extent{{from: 4 * block, to: 6 * block}}
	for _, c := range []struct {
		name     string
		m        Map
		from, to int64
		ok       bool
	}{
		{"nothing is durable", Map{size: 4 * block, extents: one}, 0, 0, false},
		{"below the threshold, gap incomplete", Map{size: 7 * block, durable: 3 * block, extents: one}, 0, 0, false},
		{"gap complete", Map{size: 7 * block, durable: 4 * block, extents: one}, 0, 4 * block, true},
		{"everything durable", Map{size: 7 * block, durable: 7 * block, written: block, extents: one}, block,
			4 * block, true},
		{"no gap", Map{size: 7 * block, durable: 7 * block, written: 4 * block, extents: one}, 4 * block,
			4 * block, false},
		{"target inside a block", Map{size: 7 * block, durable: block + 9, target: block + 9, extents: one}, 0,
			block + 9, true},
		{"target after the extent", Map{size: 7 * block, durable: 7 * block, target: 7 * block, extents: one}, 0,
			4 * block, true},
		{"partial block before the extent, gap incomplete",
			Map{size: 7 * block, durable: 4*block - 9, written: 3*block + 9, extents: one}, 3 * block, 0, false},
		{"partial block before the extent, gap complete",
			Map{size: 7 * block, durable: 5 * block, written: 3*block + 9, extents: one}, 3 * block, 4 * block, true},
		{"none", Map{size: 9 * block, durable: 9*block - 1}, 0, 8 * block, true},
	} {
		from, to, ok := c.m.NextWrite(8 * block)
		if ok != c.ok || ok && (from != c.from || to != c.to) {
			t.Errorf("%s: got [%d, %d) %t, want [%d, %d) %t", c.name, from, to, ok, c.from, c.to, c.ok)
		}
	}
}

// Recovery leaves the last block suspect until it is rewritten, and a follower may truncate its log before that.
func TestShrink_ToABlockBoundaryRewritesNothing(t *testing.T) {
	var m Map
	m.Adopt(4*block + 100)
	m.ReplayPrefix(4*block, make([]byte, 100))
	m.Shrink(4 * block)
	if from, to, ok := m.NextWrite(block); ok {
		t.Errorf("the next write is [%d, %d), want none", from, to)
	}
}

// model drives a Map, and keeps the bytes of the log and of the file.
type model struct {
	Map
	t        *rapid.T
	log      []byte
	file     []byte
	inFlight []*Extent
}

func (w *model) tail(dst []byte, pos int64) int { return copy(dst, w.log[pos:]) }

func (w *model) append() {
	n, pos := int64(rapid.IntRange(1, 4*block).Draw(w.t, "bytes")), w.Size()
	w.log = append(w.log, bytes.Repeat([]byte{rapid.ByteMin(1).Draw(w.t, "value")}, int(n))...)
	w.Append(n)
	d := format.Descriptor{Pos: pos, Length: n}
	if w.Submitted() > floorBlock(pos) {
		d.InlineHead = ceilBlock(pos) - pos
	}
	if d.To() >= d.From()+block && rapid.Bool().Draw(w.t, "direct") {
		w.inFlight = append(w.inFlight, w.AddExtent(d.From(), d.To()))
	}
}

func (w *model) completeExtent(i int) {
	x := w.inFlight[i]
	copy(w.file[x.from:], w.log[x.from:x.to])
	w.CompleteExtent(x)
	w.inFlight = slices.Delete(w.inFlight, i, i+1)
}

func (w *model) writeBehind() (wrote bool) {
	from, to, ok := w.NextWrite(2 * block)
	if !ok {
		return false
	}
	for _, x := range w.extents {
		if from < x.to && x.from < ceilBlock(to) {
			w.t.Fatalf("write-behind of [%d, %d) overlaps the direct write of [%d, %d)", from, to, x.from, x.to)
		}
	}
	data := make([]byte, ceilBlock(to)-from)
	w.BeginWrite(to)
	w.CopyBytes(data[:to-from], from, w.tail)
	copy(w.file[from:], data)
	return w.CompleteWrite(from, to, data)
}

func (w *model) advance() {
	w.AdvanceOverExtents(w.tail)
	written := w.Written()
	if written > w.Durable() || !bytes.Equal(w.file[:written], w.log[:written]) {
		w.t.Fatalf("the file differs from the log: %s", w.describe())
	}
	if want := w.log[floorBlock(written):written]; !bytes.Equal(w.Partial(), want) {
		w.t.Fatalf("got a partial block of %d bytes, want %d", len(w.Partial()), len(want))
	}
}

// In any random history, the file matches the log below Written, and write-behind never overlaps a direct write.
func TestMap_MatchesTheFile(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &model{t: t, file: make([]byte, 200*block)}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			switch rapid.IntRange(0, 6).Draw(t, "step") {
			case 0, 1:
				w.append()
			case 2:
				if len(w.inFlight) > 0 {
					w.completeExtent(rapid.IntRange(0, len(w.inFlight)-1).Draw(t, "which"))
				}
			case 3:
				w.MarkDurable(rapid.Int64Range(w.Durable(), w.Size()).Draw(t, "durable"))
			case 4:
				w.RequestAll()
			case 5:
				w.writeBehind()
			case 6:
				if w.Submitted()+1 < w.Size() {
					w.Shrink(rapid.Int64Range(w.Submitted()+1, w.Size()).Draw(t, "size"))
					w.log = w.log[:w.Size()]
				}
			}
			w.advance()
		}
		for len(w.inFlight) > 0 {
			w.completeExtent(0)
		}
		w.MarkDurable(w.Size())
		w.RequestAll()
		for w.advance(); w.Unwritten() > 0; w.advance() {
			wrote := w.writeBehind()
			if !wrote {
				t.Fatalf("write-behind has stalled: %s", w.describe())
			}
		}
	})
}

func TestMap_RejectsImpossibleTransitions(t *testing.T) {
	for _, c := range []struct {
		id         string
		transition func(m *Map)
	}{
		{"S-1", func(m *Map) { m.CopyBytes(make([]byte, 9), 2*block, func([]byte, int64) int { return 8 }) }},
		{"S-1", func(m *Map) { m.CompleteWrite(3*block, 4*block, make([]byte, block)) }},
		{"S-1", func(m *Map) { m.Retain(retained.Range{From: 2 * block, To: 4 * block}) }},
		{"S-2", func(m *Map) { m.BeginWrite(m.AddExtent(3*block, 4*block).From() + 1) }},
		{"S-4", func(m *Map) { m.Adopt(block) }},
		{"S-4", func(m *Map) { m.MarkDurable(6*block + 1) }},
		{"S-4", func(m *Map) { m.Shrink(6*block + 1) }},
		{"S-4", func(m *Map) { m.Resolve(block, nil) }},
		{"S-4", func(m *Map) { m.LoadPartial(make([]byte, 9)) }},
		{"S-4", (*Map).SuspectPartial},
		{"S-14", func(m *Map) { m.AddExtent(block, 3*block) }},
		{"S-26", func(m *Map) { m.BeginWrite(5*block + 1) }},
	} {
		var m Map
		m.Adopt(2 * block)
		m.SetLength(3 * block)
		m.Append(4 * block)
		m.MarkDurable(5 * block)
		violation.Expect(t, c.id, func() { c.transition(&m) })
	}
}
