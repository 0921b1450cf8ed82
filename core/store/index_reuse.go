package store

import (
	"math"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// A truncation makes a segment's index file stale, but the entries below the truncation offset remain correct. If
// they are not in memory, as after a restart, they are read before the file is removed. Otherwise dropping one batch
// would cost a scan of the whole segment.

// limitIndexFile records which entries of the index file survive the truncation of g to offset to. The caller has
// not yet truncated g. During replay it is not yet known whether the file exists.
func (f *segmentFile) limitIndexFile(g *log.Segment, to int64, replaying bool) {
	if f.reusableBelow > 0 {
		f.reusableBelow = min(f.reusableBelow, to)
	} else if g.Index.From > 0 && (f.indexed || replaying) {
		f.reusableBelow = to
	}
}

// hasReusableIndex reports whether the stale index file has correct entries that are not in memory.
func (f *segmentFile) hasReusableIndex() bool { return f.staleIndex && f.reusableBelow > 0 }

// readReusable passes the correct entries of the stale index file to then; none if the file is invalid.
func (ix *indexer) readReusable(p *Partition, f *segmentFile, then func(log.Index, *event.Buf), out *event.Buf) {
	bound := int64(format.EnvelopeSize+indexHeaderSize) + (f.Length()/ix.cfg.IndexInterval+1)*indexEntrySize
	ix.reader.pin(f)
	ix.disk.read(ix.path(p, event.FileIndex, f.base), 0, bound, func(data []byte, _ error, out *event.Buf) {
		ix.reader.unpin(p, f)
		anySize := log.Segment{Base: f.base, End: math.MaxInt64, Size: math.MaxInt64, Sum: record.InitialChecksum}
		x, _, err := decodeIndex(data, p.tp, &anySize)
		if err != nil {
			x = log.Index{}
		}
		then(entriesBelow(x, f.reusableBelow, f.Written()), out)
	}, out)
}

// loadReusable completes the index of f from its stale index file and a scan of the remainder.
func (ix *indexer) loadReusable(p *Partition, f *segmentFile, out *event.Buf) {
	generation := p.log.Generation()
	ix.readReusable(p, f, func(x log.Index, out *event.Buf) {
		if p.deleted || p.log.Generation() != generation || p.file(f.base) != f || f.Unresolved() {
			ix.finishLoad(p, f, errInvalidated, out)
			return
		}
		f.reusableBelow = 0
		ix.scan(p, f, entriesBelow(x, math.MaxInt64, p.segment(f).Index.From), 1, out)
	}, out)
}

// entriesBelow returns the entries of x that are below both offset and byte pos.
func entriesBelow(x log.Index, offset, pos int64) log.Index {
	n := sort.Search(len(x.Entries), func(i int) bool {
		return x.Entries[i].Offset >= offset || x.Entries[i].Pos >= pos
	})
	return log.Index{Entries: x.Entries[:n:n]}
}
