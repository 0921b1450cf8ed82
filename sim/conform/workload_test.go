package conform

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/highwater-log/highwater/core/event"
)

// workload is a sequence of disk operations grouped into turns. The operations of one turn are in flight together.
type workload struct {
	turns [][]event.Effect
}

// letters are used in rotation as fill bytes, so that a sector identifies the write it came from.
const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

var workloadFiles = []event.File{segment(0), segment(9), segment(10), index(9), chunk, hard}

// randomWorkload generates a workload with the given number of random turns.
func randomWorkload(r *rand.Rand, turns int) *workload {
	s := &workload{}
	g := generator{rand: r, sizes: map[event.File]int64{}}
	if r.IntN(4) > 0 { // most workloads first create every file
		var first []event.Effect
		for _, f := range workloadFiles {
			g.turn = nil
			g.add(func(io event.IOID) { g.buf.CreateFile(io, f) })
			first = append(first, g.turn...)
		}
		s.turns = append(s.turns, first)
	}
	for range turns {
		g.turn = nil
		for range 1 + r.IntN(4) {
			g.addRandom()
		}
		s.turns = append(s.turns, g.turn)
	}
	return s
}

// setupTurns returns turns that create every file, write one block to each and sync the file system.
func setupTurns() (turns [][]event.Effect) {
	g := generator{ids: 1 << 20, sizes: map[event.File]int64{}}
	for _, emit := range []func(io event.IOID, f event.File){
		func(io event.IOID, f event.File) { g.buf.CreateFile(io, f) },
		func(io event.IOID, f event.File) { g.buf.WriteFile(io, f, 0, fill(1, '0'), false) },
	} {
		g.turn = nil
		for _, f := range workloadFiles {
			g.add(func(io event.IOID) { emit(io, f) })
		}
		turns = append(turns, g.turn)
	}
	g.turn = nil
	g.add(func(io event.IOID) { g.buf.SyncFs(io) })
	return append(turns, g.turn)
}

// generator generates operations that are independent within each turn.
type generator struct {
	rand         *rand.Rand
	turn         []event.Effect
	buf          event.Buf
	ids          uint64
	fill         byte
	sizes        map[event.File]int64 // estimates, to recognize writes that extend a file
	hasTombstone bool                 // a tombstone may exist, so do not rename over it
}

// addRandom adds a random operation to the turn, unless it conflicts.
func (g *generator) addRandom() {
	r := g.rand
	f := workloadFiles[r.IntN(len(workloadFiles))]
	g.add(func(io event.IOID) { g.emitRandom(io, f) })
}

// emitRandom emits a random operation, usually on f.
func (g *generator) emitRandom(io event.IOID, f event.File) {
	r := g.rand
	switch r.IntN(17) {
	case 0, 1:
		g.buf.CreateFile(io, f)
	case 2, 3, 4, 5, 6:
		g.fill = (g.fill + 1) % byte(len(letters))
		g.buf.WriteFile(io, f, int64(r.IntN(5))*block, fill(1+r.IntN(3), letters[g.fill]), r.IntN(3) == 0)
	case 7:
		g.buf.TruncateFile(io, f, int64(r.IntN(6*block)))
	case 8:
		g.buf.TruncateFile(io, f, int64(r.IntN(6))*block)
	case 9:
		g.buf.AllocateFile(io, f, []int64{4 * block, 8 * block, 300 * block, 600 * block}[r.IntN(4)])
	case 10, 11:
		g.buf.SyncFile(io, f)
	case 12:
		g.buf.SyncDir(io, []event.File{partition, topics, chunk.Dir(), hard.Dir()}[r.IntN(4)])
	case 13:
		if r.IntN(3) == 0 {
			g.buf.SyncFs(io)
		} else {
			g.buf.SyncFile(io, f)
		}
	case 14:
		from := []event.File{segment(0), segment(9)}[r.IntN(2)]
		g.buf.RenameFile(io, from, []event.File{segment(10), index(9)}[r.IntN(2)])
	case 15:
		g.buf.RemoveFile(io, f)
	case 16:
		switch r.IntN(4) {
		case 0:
			if !g.hasTombstone {
				g.buf.RenameFile(io, partition, tombstone)
			}
		case 1:
			g.buf.RemoveFile(io, tombstone)
		case 2:
			g.buf.RemoveFile(io, partition)
		}
	}
}

// add appends the emitted effect to the turn, unless it conflicts.
func (g *generator) add(emit func(io event.IOID)) {
	g.ids++
	g.buf.Reset()
	emit(event.NewIOID(event.Shard0, g.ids))
	if g.buf.Len() == 0 {
		return
	}
	e := g.buf.Effects()[0]
	if e.RenameTo != nil {
		to := *e.RenameTo
		e.RenameTo = &to // the buffer is reused
	}
	for i := range g.turn {
		if g.conflict(&g.turn[i], &e) {
			return
		}
	}
	g.turn = append(g.turn, e)
	g.track(&e)
}

// track updates sizes and hasTombstone, assuming that e succeeds.
func (g *generator) track(e *event.Effect) {
	switch e.Op {
	case event.OpWriteFile:
		g.sizes[e.File] = max(g.sizes[e.File], e.Offset+e.Length)
	case event.OpAllocateFile:
		g.sizes[e.File] = max(g.sizes[e.File], e.Length)
	case event.OpTruncateFile:
		g.sizes[e.File] = e.Length
	case event.OpRemoveFile, event.OpRenameFile:
		clear(g.sizes) // prevents concurrent writes to a file of unknown size
		if e.Op == event.OpRenameFile && e.File.IsDir() {
			g.hasTombstone = true
		} else if e.File == tombstone {
			g.hasTombstone = false
		}
	}
}

// conflict reports whether a and b must not be in flight together. It is stricter than V-2.
func (g *generator) conflict(a, b *event.Effect) bool {
	if a.Op == event.OpSyncFs || b.Op == event.OpSyncFs {
		return false
	}
	if !related(a, b) {
		return false
	}
	if a.Op == event.OpSyncDir || b.Op == event.OpSyncDir {
		other := b
		if b.Op == event.OpSyncDir {
			other = a
		}
		removesDir := (other.Op == event.OpRenameFile || other.Op == event.OpRemoveFile) && other.File.IsDir()
		return removesDir || other.Op == event.OpSyncDir
	}
	if a.File == b.File {
		switch {
		case a.Op == event.OpSyncFile || b.Op == event.OpSyncFile:
			other := a.Op
			if other == event.OpSyncFile {
				other = b.Op
			}
			return other != event.OpWriteFile && other != event.OpTruncateFile
		case a.Op == event.OpWriteFile && b.Op == event.OpWriteFile:
			end := max(a.Offset+a.Length, b.Offset+b.Length)
			return a.Offset < b.Offset+b.Length && b.Offset < a.Offset+a.Length || end > g.sizes[a.File]
		}
	}
	return true
}

// related reports whether a and b refer to the same file, or to a file and its ancestor.
func related(a, b *event.Effect) bool {
	for _, x := range filesOf(a) {
		for _, y := range filesOf(b) {
			if under(x, y) || under(y, x) {
				return true
			}
		}
	}
	return false
}

func filesOf(e *event.Effect) []event.File {
	if e.Op == event.OpRenameFile {
		return []event.File{e.File, *e.RenameTo}
	}
	return []event.File{e.File}
}

func under(f, dir event.File) bool {
	for ; f.Kind != event.FileNone; f = f.Dir() {
		if f == dir {
			return true
		}
	}
	return false
}

// String lists the operations, one per line.
func (w *workload) String() string {
	var b strings.Builder
	for i, turn := range w.turns {
		for j := range turn {
			e := &turn[j]
			fill := ""
			if e.Op == event.OpWriteFile {
				fill = " of " + string(e.Data[:1])
			}
			fmt.Fprintf(&b, "turn %d: %s%s\n", i+1, strings.ReplaceAll(e.String(), topic.String(), "TOPIC"), fill)
		}
	}
	return b.String()
}
