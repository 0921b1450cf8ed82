package tier

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/producer"
	"github.com/highwater-log/highwater/core/record"
)

// Read-ahead covers this multiple of what a consumer has read in sequence, up to maxAhead bytes and half of the cache.
const (
	aheadFactor = 8
	maxAhead    = 128 << 20
	// maxAheadSegments limits the indexes that one read prefetches.
	maxAheadSegments = 32
)

// stream is a consumer that reads in sequence.
type stream struct{ next, bytes int64 }

// Records is the result of a Read.
type Records struct {
	Batches [][]byte // whole batches, possibly several per slice; valid while Held is
	Aborted producer.Aborted
	Held    []*event.Buffer // the caller owns one reference to each
	// Next is the offset after the last batch. Without batches, it is past those that compaction has emptied.
	Next int64
}

// locate returns the segment that holds offset, and its index.
func (p *Partition) locate(offset int64) (*Segment, []Block, Availability) {
	if a := p.requireManifest(); a != Ready {
		return nil, nil, a
	}
	i := p.manifest.find(offset)
	if i == len(p.manifest.Segments) || offset < p.manifest.Segments[i].Base {
		return nil, nil, Failed // see hasGap
	}
	s := &p.manifest.Segments[i]
	blocks, a := p.index(*s, false)
	return s, blocks, a
}

// Probe reports whether the record at offset can be read now, and otherwise starts to load it. If it is Ready, bytes
// is the size of its segment.
func (p *Partition) Probe(offset int64) (bytes int64, a Availability) {
	s, blocks, a := p.locate(offset)
	if a != Ready {
		return 0, a
	}
	_, _, a = p.block(s, blocks, findBlock(blocks, offset))
	if a != Ready {
		return 0, a
	}
	return s.Size, Ready
}

// Read returns cached batches, starting with the one that contains from and ending at or before to. They take at most
// limit bytes, but if whole is set the first is returned in any case. They come from a single segment, because a
// restored topic can reuse the producer IDs of an earlier one.
func (p *Partition) Read(from, to, limit int64, whole bool) (r Records, a Availability) {
	if a := p.requireManifest(); a != Ready {
		return r, a
	}
	r.Next = from
	bytes, full := int64(0), false
	for bytes == 0 && !full && r.Next < min(to, p.state.End) {
		s, blocks, a := p.locate(r.Next)
		if a != Ready {
			return r, a
		}
		for i := findBlock(blocks, r.Next); i < len(blocks) && !full; i++ {
			if bytes > 0 && p.m.cache.entries[cacheKey{p.tp, s.Index.ID, i}] == nil {
				break // left to the prefetch, which uses larger requests
			}
			data, e, a := p.block(s, blocks, i)
			if a != Ready && bytes == 0 {
				return r, a
			} else if a != Ready {
				break
			}
			first, end := 0, 0 // data[first:end] is the run of batches to add
			for b := range record.Batches([][]byte{data[:blocks[i].Size]}) {
				if b.NextOffset() <= r.Next || b.Count() == 0 { // some clients cannot read empty batches
					r.add(data[first:end:end], e.memory)
					first, end, r.Next = end+len(b), end+len(b), max(r.Next, b.NextOffset())
					continue
				}
				full = b.NextOffset() > to || bytes+int64(len(b)) > limit && (bytes > 0 || !whole)
				if full {
					break
				}
				end, bytes, r.Next = end+len(b), bytes+int64(len(b)), b.NextOffset()
			}
			r.add(data[first:end:end], e.memory)
			r.Aborted = append(r.Aborted, blocks[i].aborted(data)...)
			if !full && i == e.key.block+e.count-1 {
				e.heldUntil = p.m.now // consumed
			}
		}
	}
	p.noteServed()
	r.Aborted = r.Aborted.Among(r.Batches)
	p.prefetch(r.Next, p.readers.advance(from, r.Next, bytes))
	return r, Ready
}

func (r *Records) add(batches []byte, memory *event.Buffer) {
	if len(batches) == 0 {
		return
	}
	r.Batches = append(r.Batches, batches)
	if !slices.Contains(r.Held, memory) {
		memory.Retain()
		r.Held = append(r.Held, memory)
	}
}

// advance records a read of [from, next), and returns the bytes that its consumer has read in sequence.
func (r *readers) advance(from, next, bytes int64) int64 {
	i := slices.IndexFunc(r.streams[:], func(s stream) bool { return s.next == from })
	if i >= 0 {
		bytes += r.streams[i].bytes
	} else {
		i = len(r.streams) - 1
	}
	copy(r.streams[1:], r.streams[:i])
	r.streams[0] = stream{next, min(bytes, maxAhead)}
	return bytes
}

// prefetch starts to load the blocks from offset on, for a consumer that has read the given bytes in sequence.
func (p *Partition) prefetch(offset, read int64) {
	window, local := min(read*aheadFactor, maxAhead, p.m.cache.capacity()/2), p.replica.Local().Log.Start()
	segments := p.manifest.Segments[p.manifest.find(offset):]
	for n := 0; n < min(len(segments), maxAheadSegments) && window > 0 && segments[n].Base < local; n++ {
		s := &segments[n]
		blocks, a := p.index(*s, true)
		if a != Ready {
			window -= s.Size
			continue
		}
		for i := findBlock(blocks, offset); i < len(blocks) && window > 0 && blockBase(s, blocks, i) < local; i++ {
			e := p.blockEntry(s, blocks, i, true)
			if e == nil {
				return
			}
			p.use(e, true)
			window -= blocks[i].Length()
		}
		if n+1 < len(segments) && segments[n+1].Base < local && window <= 0 {
			p.index(segments[n+1], true) // it is small, and saves a round trip when the window gets there
		}
	}
}

// Lookup is a search by timestamp among the records that precede the local log.
type Lookup struct {
	Timestamp int64 // in milliseconds, or event.TimestampMax
	// Local is the result of the same search in the local log, as from store.FindTimestamp.
	Local [][]byte

	started         bool
	start, next     int64 // the log start offset, and the first offset not searched yet
	want            int64 // the lowest timestamp of interest
	straddling, hit record.Batch
}

// Find continues l. Once it is Ready, batches is the result for the whole log, in the form of l.Local.
func (p *Partition) Find(l *Lookup) (batches [][]byte, a Availability) {
	if a := p.requireManifest(); a != Ready {
		return nil, a
	}
	end, largest := p.replica.Local().Log.Start(), l.Timestamp == event.TimestampMax
	if start := LogStart(&p.state, end); !l.started || l.start != start {
		*l = Lookup{Timestamp: l.Timestamp, Local: l.Local, started: true, start: start, next: start}
		l.want = max(l.Timestamp, 0)
		if largest && len(l.Local) > 0 {
			l.want = record.Batch(l.Local[len(l.Local)-1]).MaxTimestamp()
		}
	}
	segments := p.manifest.Segments[p.manifest.find(l.next):]
	for i := range segments {
		l.raise(segments[i].Base, segments[i].End, end, segments[i].MaxTimestamp)
	}
	for i := 0; i < len(segments) && l.next < end && (largest || l.hit == nil); i++ {
		if s := &segments[i]; s.MaxTimestamp < l.want {
			l.next = s.End
		} else if a := p.findIn(l, s, end); a != Ready {
			return nil, a
		}
	}
	p.noteServed()
	if l.straddling != nil {
		batches = append(batches, l.straddling)
	}
	if l.hit != nil {
		return append(batches, l.hit), Ready
	}
	return append(batches, l.Local...), Ready
}

// raise narrows a search for the largest timestamp: the offsets [from, to) have one of ts, if none are out of range.
func (l *Lookup) raise(from, to, end, ts int64) {
	if l.Timestamp == event.TimestampMax && from >= l.next && to <= end {
		l.want = max(l.want, ts)
	}
}

func (p *Partition) findIn(l *Lookup, s *Segment, end int64) Availability {
	blocks, a := p.index(*s, false)
	if a != Ready {
		return a
	}
	for i := range blocks {
		l.raise(blockBase(s, blocks, i), blocks[i].End, end, blocks[i].MaxTimestamp)
	}
	for i := findBlock(blocks, l.next); i < len(blocks) && l.next < end; i++ {
		if blocks[i].MaxTimestamp >= l.want {
			data, _, a := p.block(s, blocks, i)
			if a != Ready {
				return a
			}
			if l.scan(data[:blocks[i].Size], end) {
				break
			}
		}
		l.next = blocks[i].End
	}
	return Ready
}

// scan searches batches that start below end, and reports whether the search is over.
func (l *Lookup) scan(batches []byte, end int64) (done bool) {
	for b := range record.Batches([][]byte{batches}) {
		switch {
		case b.NextOffset() <= l.next || b.BaseOffset() >= end || b.Count() == 0 || b.MaxTimestamp() < l.want:
		case b.BaseOffset() < l.start:
			l.straddling = slices.Clone(b)
		case l.Timestamp != event.TimestampMax:
			l.hit = slices.Clone(b)
			return true
		default:
			l.hit, l.want = append(l.hit[:0], b...), max(b.MaxTimestamp()+1, b.MaxTimestamp()) // it may overflow
		}
	}
	return false
}
