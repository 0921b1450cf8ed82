package store

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// load is one disk read into the readCache. Cursors that need its range wait for it instead of reading too.
type load struct {
	cursor   *cursor
	from     int64
	data     []byte // the batches verified so far
	memory   *event.Buffer
	waiters  []*cursor
	hasEmpty bool // data has a batch without records
}

// loading returns the load that covers byte pos, or nil.
func (cf *cachedFile) loading(pos int64) *load {
	for _, l := range cf.loads {
		if l.from == pos || l.from < pos && pos < l.cursor.readEnd {
			return l
		}
	}
	return nil
}

// cachedSpan returns the span with the cursor's next batch, or nil. A hinted position may be inside a batch.
func (c *cursor) cachedSpan(f *segmentFile) *span {
	if !c.cached || c.hinted {
		return nil
	}
	return f.cached.at(c.pos)
}

// awaitLoad reports whether the cursor's next batch is being loaded into the cache. If so, the load resumes the cursor.
func (c *cursor) awaitLoad(f *segmentFile, out *event.Buf) bool {
	if !c.cached || c.hinted {
		return false
	}
	if l := f.cached.loading(c.pos); l != nil {
		out.Hit("store/read-shared")
		l.waiters = append(l.waiters, c)
		return true
	}
	w := c.reader.newCursor(c.p, c.base, c.pos)
	w.checksum, w.offset, w.hinted = c.checksum, c.offset, false
	w.want = f.cached.gapEnd(c.pos, c.pos+c.want) - c.pos
	c.reader.cache.startLoad(f, w, c, out)
	return true
}

// startLoad caches the batches of the first read of w. requester, which is nil for readahead, waits for them.
func (rc *readCache) startLoad(f *segmentFile, w, requester *cursor, out *event.Buf) {
	l := &load{cursor: w, from: w.pos}
	if requester != nil {
		l.waiters = []*cursor{requester}
	}
	w.singleSegment, w.deletedFrom = true, 0 // replicas also read trimmed batches, so verify those too
	w.shares = true
	w.nextReadSize = func(int64) int64 { return 0 }
	w.visit = l.add
	w.done = func(_ error, out *event.Buf) {
		f.cached.loads = slices.DeleteFunc(f.cached.loads, func(x *load) bool { return x == l })
		added := int64(0)
		if !w.p.deleted && !w.isOutdated() && w.p.file(f.base) == f {
			added = rc.keepLoaded(&f.cached, l)
		}
		out.Drop(l.memory)
		rc.stats.Loaded += uint64(w.fileBytes)
		if requester != nil {
			requester.fileBytes += added
		}
		for _, c := range l.waiters {
			// Without progress the cursor reads for itself, and so reports any error in its own terms.
			c.cached = added > 0 || f.cached.at(c.pos) != nil
			c.run(out)
		}
	}
	f.cached.loads = append(f.cached.loads, l)
	w.run(out)
}

// add takes b if it is in the buffer of the load's disk read.
func (l *load) add(b record.Batch, _, pos int64) (more bool) {
	switch memory := l.cursor.memory; {
	case memory == nil || l.cursor.fileBytes == 0 || pos != l.from+int64(len(l.data)):
		return false
	case l.memory == nil:
		memory.Retain()
		l.memory, l.data = memory, b
	case l.memory == memory:
		l.data = l.data[:len(l.data)+len(b)]
	default:
		return false
	}
	l.hasEmpty = l.hasEmpty || b.Count() == 0
	return true
}
