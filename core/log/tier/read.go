package tier

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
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
type stream struct {
	next  int64 // the offset of its next read
	bytes int64 // read so far, up to maxAhead
}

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
	availability := p.requireManifest()
	if availability != Ready {
		return nil, nil, availability
	}
	i := p.manifest.find(offset)
	if i == len(p.manifest.Segments) || offset < p.manifest.Segments[i].Base {
		return nil, nil, Failed // the offset is neither local nor remote; see hasGap
	}
	s := &p.manifest.Segments[i]
	blocks, availability := p.index(*s, false)
	return s, blocks, availability
}

// Probe reports whether the record at offset can be read now, and otherwise starts to load it. If it is Ready, bytes
// is the size of its segment. Probe looks past the offsets in which an unfinished Read has found no record.
func (p *Partition) Probe(offset int64) (bytes int64, availability Availability) {
	if next := p.readers.emptied.skip(offset); next < p.state.End { // Uploads start over if tiering is enabled again.
		offset = next
	}
	s, blocks, availability := p.locate(offset)
	if availability != Ready {
		return 0, availability
	}
	_, _, availability = p.block(s, blocks, findBlock(blocks, offset))
	if availability != Ready {
		return 0, availability
	}
	return s.Size, Ready
}

// remoteRead is a call of Read in progress.
type remoteRead struct {
	to, limit  int64
	whole      bool
	reachesEnd bool // to is the log end offset

	records Records
	bytes   int64 // size of records.Batches
	full    bool  // the next batch would exceed to or limit
}

// Read returns cached batches, starting with the one that contains from and ending at or before to. They take at most
// limit bytes, but if whole is set the first is returned in any case. They come from a single segment, because a
// restored topic can reuse the producer IDs of an earlier one. Empty batches are left out, because some clients cannot
// read them, unless the log ends in one and no record precedes it. A consumer needs that batch to reach the end.
func (p *Partition) Read(from, to, limit int64, whole bool) (Records, Availability) {
	availability := p.requireManifest()
	if availability != Ready {
		return Records{}, availability
	}

	// The read continues in the next segment only if compaction has left nothing to return from this one.
	read := remoteRead{to: to, limit: limit, whole: whole, records: Records{Next: p.readers.emptied.skip(from)}}
	read.reachesEnd = to == p.replica.Local().Log.End()
	records := &read.records
	for read.bytes == 0 && !read.full && records.Next < min(to, p.state.End) {
		availability = p.readSegment(&read)
		if availability != Ready {
			p.readers.emptied.add(from, records.Next)
			return *records, availability
		}
	}

	p.noteServed()
	records.Aborted = records.Aborted.Among(records.Batches)
	inSequence := p.readers.advance(from, records.Next, read.bytes)
	p.prefetch(records.Next, inSequence)
	return *records, Ready
}

// readSegment continues read in the segment that holds its next offset. Once read has a batch, the result is Ready,
// and an unavailable block only ends the read.
func (p *Partition) readSegment(read *remoteRead) Availability {
	s, blocks, availability := p.locate(read.records.Next)
	if availability != Ready {
		return availability
	}

	for i := findBlock(blocks, read.records.Next); i < len(blocks) && !read.full; i++ {
		if read.bytes > 0 && !p.isCached(s, i) {
			break // the prefetch loads this block, with a larger request
		}
		data, e, availability := p.block(s, blocks, i)
		if availability != Ready {
			if read.bytes > 0 {
				break
			}
			return availability
		}

		read.addBatches(data[:blocks[i].Size], e.memory)
		read.records.Aborted = append(read.records.Aborted, blocks[i].aborted(data)...)

		lastOfEntry := i == e.key.block+e.count-1
		if lastOfEntry && !read.full {
			e.heldUntil = p.manager.now // the reader has finished with the entry, so it may be evicted
		}
	}
	return Ready
}

// addBatches adds the batches of one block, which are stored in memory, until the read is full.
func (r *remoteRead) addBatches(data []byte, memory *event.Buffer) {
	records := &r.records
	first, end := 0, 0 // data[first:end] is the run of batches to add
	for batch := range record.Batches([][]byte{data}) {
		wantsEmpty := r.reachesEnd && r.bytes == 0 && batch.NextOffset() == r.to
		if batch.NextOffset() <= records.Next || batch.Count() == 0 && !wantsEmpty {
			records.add(data[first:end:end], memory)
			end += len(batch)
			first = end
			records.Next = max(records.Next, batch.NextOffset())
			continue
		}

		fits := r.bytes+int64(len(batch)) <= r.limit || r.whole && r.bytes == 0
		if !fits || batch.NextOffset() > r.to {
			r.full = true
			break
		}
		end += len(batch)
		r.bytes += int64(len(batch))
		records.Next = batch.NextOffset()
	}
	records.add(data[first:end:end], memory)
}

// add appends a run of batches, and retains the buffer that holds it.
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
		i = len(r.streams) - 1 // a new stream replaces the least recently used one
	}
	copy(r.streams[1:], r.streams[:i])
	r.streams[0] = stream{next: next, bytes: min(bytes, maxAhead)}
	return bytes
}

// prefetch starts to load the blocks from offset up to the local log, for a consumer that has read the given bytes in
// sequence.
func (p *Partition) prefetch(offset, inSequence int64) {
	window := min(inSequence*aheadFactor, maxAhead, p.manager.cache.capacity()/2)
	localStart := p.replica.Local().Log.Start()
	segments := p.manifest.Segments[p.manifest.find(offset):]

	for n := range min(len(segments), maxAheadSegments) {
		s := &segments[n]
		if window <= 0 || s.Base >= localStart {
			return
		}
		blocks, availability := p.index(*s, true)
		if availability != Ready {
			window -= s.Size
			continue
		}

		for i := findBlock(blocks, offset); i < len(blocks) && window > 0 && blockBase(s, blocks, i) < localStart; i++ {
			e := p.blockEntry(s, blocks, i, true)
			if e == nil {
				return
			}
			p.use(e, true)
			window -= blocks[i].Length()
		}

		// The next index is small, and having it saves a round trip when the window reaches its segment.
		nextIsRemote := n+1 < len(segments) && segments[n+1].Base < localStart
		if window <= 0 && nextIsRemote {
			p.index(segments[n+1], true)
		}
	}
}

// Lookup is a search by timestamp among the records that precede the local log.
type Lookup struct {
	Timestamp int64 // in milliseconds, or event.TimestampMax
	End       int64 // the offset at which the search ends, even if the local log starts later by then
	// Local is the result of the same search in the local log, as from store.FindTimestamp.
	Local [][]byte

	started    bool
	start      int64        // the log start offset
	next       int64        // the first offset not searched yet
	want       int64        // the lowest timestamp of interest
	straddling record.Batch // a match that begins before start, so that its matching record may be deleted
	hit        record.Batch // the best match at or after start
}

// restart begins the search again at the log start offset.
func (l *Lookup) restart(start int64) {
	*l = Lookup{Timestamp: l.Timestamp, End: l.End, Local: l.Local, started: true, start: start, next: start}
	l.want = max(l.Timestamp, 0)
	if l.Timestamp == event.TimestampMax && len(l.Local) > 0 {
		l.want = record.Batch(l.Local[len(l.Local)-1]).MaxTimestamp()
	}
}

// Find continues l. Once it is Ready, batches is the result for the whole log, in the form of l.Local.
func (p *Partition) Find(l *Lookup) (batches [][]byte, availability Availability) {
	availability = p.requireManifest()
	if availability != Ready {
		return nil, availability
	}
	localStart := p.replica.Local().Log.Start()
	start, end := LogStart(&p.state, localStart), min(localStart, l.End)
	if !l.started || l.start != start {
		l.restart(start)
	}

	segments := p.manifest.Segments[p.manifest.find(l.next):]
	for i := range segments {
		l.raise(segments[i].Base, segments[i].End, end, segments[i].MaxTimestamp)
	}
	for i := range segments {
		found := l.hit != nil && l.Timestamp != event.TimestampMax
		if found || l.next >= end {
			break
		}
		s := &segments[i]
		if s.MaxTimestamp < l.want {
			l.next = s.End
			continue
		}
		availability = p.findIn(l, s, end)
		if availability != Ready {
			return nil, availability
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

// raise narrows a search for the largest timestamp, given the largest one among the offsets [from, to). If all of them
// lie between l.next and end, the result is at least that large, so blocks with smaller ones need not be loaded.
func (l *Lookup) raise(from, to, end, timestamp int64) {
	// An upload begins at the log start offset but copies whole batches, so the timestamp of a range that begins there
	// may belong to a deleted record.
	if l.Timestamp == event.TimestampMax && from > l.start && from >= l.next && to <= end {
		l.want = max(l.want, timestamp)
	}
}

// findIn continues l in the blocks of s that start below end.
func (p *Partition) findIn(l *Lookup, s *Segment, end int64) Availability {
	blocks, availability := p.index(*s, false)
	if availability != Ready {
		return availability
	}
	for i := range blocks {
		l.raise(blockBase(s, blocks, i), blocks[i].End, end, blocks[i].MaxTimestamp)
	}

	for i := findBlock(blocks, l.next); i < len(blocks) && l.next < end; i++ {
		if blocks[i].MaxTimestamp >= l.want {
			data, _, availability := p.block(s, blocks, i)
			if availability != Ready {
				return availability
			}
			done := l.scan(data[:blocks[i].Size], end)
			if done {
				break
			}
		}
		l.next = blocks[i].End
	}
	return Ready
}

// scan searches batches that start below end, and reports whether the search is over.
func (l *Lookup) scan(batches []byte, end int64) (done bool) {
	for batch := range record.Batches([][]byte{batches}) {
		inRange := batch.NextOffset() > l.next && batch.BaseOffset() < end
		if !inRange || batch.Count() == 0 || batch.MaxTimestamp() < l.want {
			continue
		}

		switch {
		case batch.BaseOffset() < l.start:
			l.straddling = slices.Clone(batch)
		case l.Timestamp != event.TimestampMax:
			l.hit = slices.Clone(batch)
			return true
		default:
			// Only a larger timestamp replaces this match. A client can send the largest int64, which has no successor.
			l.hit = append(l.hit[:0], batch...)
			l.want = min(batch.MaxTimestamp(), math.MaxInt64-1) + 1
		}
	}
	return false
}
