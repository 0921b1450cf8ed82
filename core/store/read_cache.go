package store

import (
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/chunkcache"
)

// readCache keeps ranges of segments in memory for all readers, up to Config.CacheBytes. It copies nothing: it retains
// the buffers of segment writes and of verified reads.
//
//	written ----------------------------------------------------------> main (LRU)
//	written without a reader ---------------> transient (FIFO) --read later--^
//	                                             ^ served                    |
//	read from disk --> probation (FIFO) ---------+------------reread later---+
//
// Growing the cache costs page faults, while the buffers that it releases are reused. Data that is unlikely to be read
// again therefore goes to the transient list, which is as short as its readers allow.
//
// Probation is evicted first while it has more than a quarter of the cache, so a scan displaces no more than that. This
// is a variant of 2Q (Johnson and Shasha, VLDB 1994).
type readCache struct {
	*env

	chunks          *chunkcache.Cache // takes its memory from the same limit
	main, probation spanList
	transient       spanList        // see Config.CacheReadAge
	unread          int64           // bytes in probation that no reader has used yet
	dropped         []*event.Buffer // of removed spans, for evict to release
	stats           CacheStats
	reloaded        int64 // bytes that were read from disk again, without a pause of Config.CacheReadAge
	reloadedAt      event.Time
	evictionDue     bool // a list has grown, its limit has shrunk or a span was removed since the last call of evict
}

// CacheStats describes the read cache.
type CacheStats struct {
	Bytes  int64  // memory in use
	Served uint64 // bytes of batches that readers got from the cache
	Loaded uint64 // bytes read from disk into the cache
}

const (
	probationShare  = 4
	chunkCacheShare = 4
	// maxTransient limits the transient list, in bytes, until readers miss what it has dropped.
	maxTransient = 64 << 20
	// correlatedPeriod is how long after the first read further ones count as the same scan, as when several
	// consumers rewind together.
	correlatedPeriod = event.Second
	// spanOverhead is the approximate size in bytes of a span and its event.Buffer.
	spanOverhead = 192
)

// span is a cached range of a segment. It consists of whole batches that were appended or verified.
type span struct {
	file         *cachedFile
	pos          int64
	data         []byte
	memory       *event.Buffer
	list         *spanList
	older, newer *span
	served       int64 // bytes
	loaded       bool  // was read from disk, and has been served
	firstRead    event.Time
}

func (x *span) end() int64  { return x.pos + int64(len(x.data)) }
func (x *span) cost() int64 { return int64(len(x.memory.Bytes)) + spanOverhead }

// batchAt returns the batch that starts at byte pos of the segment.
func (x *span) batchAt(pos int64) record.Batch {
	b := record.Batch(x.data[pos-x.pos:])
	return b[:b.Size()]
}

// spanList is a list of spans in order of eviction.
type spanList struct {
	oldest, newest *span
	bytes          int64
}

func (l *spanList) push(x *span) {
	x.list, x.older, x.newer = l, l.newest, nil
	if l.newest == nil {
		l.oldest = x
	} else {
		l.newest.newer = x
	}
	l.newest = x
	l.bytes += x.cost()
}

func (l *spanList) remove(x *span) {
	if x.older == nil {
		l.oldest = x.newer
	} else {
		x.older.newer = x.newer
	}
	if x.newer == nil {
		l.newest = x.older
	} else {
		x.newer.older = x.older
	}
	l.bytes -= x.cost()
}

// cachedFile is the state of one segment in the readCache.
type cachedFile struct {
	cache *readCache
	spans []*span // sorted and disjoint
	loads []*load // in progress
	// loadedTo is the end of the furthest load. A load below it suggests that the segment has several readers.
	loadedTo int64
}

// search returns the index of the first span that ends after pos.
func (cf *cachedFile) search(pos int64) int {
	return sort.Search(len(cf.spans), func(i int) bool { return cf.spans[i].end() > pos })
}

// at returns the span that contains byte pos, or nil.
func (cf *cachedFile) at(pos int64) *span {
	if i := cf.search(pos); i < len(cf.spans) && cf.spans[i].pos <= pos {
		return cf.spans[i]
	}
	return nil
}

// gapEnd returns the start of the first span after the uncached byte pos, or limit if that is lower.
func (cf *cachedFile) gapEnd(pos, limit int64) int64 {
	if i := cf.search(pos); i < len(cf.spans) {
		return min(limit, cf.spans[i].pos)
	}
	return limit
}

// forget removes all spans of a segment that is truncated or leaves the log.
func (cf *cachedFile) forget() {
	cf.loadedTo = 0
	for len(cf.spans) > 0 {
		cf.cache.remove(cf.spans[0])
	}
}

func (rc *readCache) isEnabled() bool { return rc.cfg.CacheBytes > 0 && rc.state == Ready }
func (rc *readCache) size() int64     { return rc.main.bytes + rc.probation.bytes + rc.transient.bytes }

// insert retains the first uncached part of data, which is whole batches at byte pos, and returns its size.
func (rc *readCache) insert(l *spanList, cf *cachedFile, pos int64, data []byte, memory *event.Buffer) int64 {
	from, to := pos, pos+int64(len(data))
	for x := cf.at(from); x != nil && from < to; x = cf.at(from) {
		from = x.end()
	}
	to = cf.gapEnd(from, to)
	if from >= to {
		return 0
	}
	memory.Retain()
	if mutant.Enabled(mutant.ReadCacheReleasesEarly) {
		rc.dropped = append(rc.dropped, memory)
	}
	x := &span{file: cf, pos: from, data: data[from-pos : to-pos], memory: memory}
	cf.cache, cf.spans = rc, slices.Insert(cf.spans, cf.search(from), x)
	l.push(x)
	rc.evictionDue = true
	if l == &rc.probation {
		rc.unread += x.cost()
	}
	return to - from
}

// keepWritten caches the batches of a segment write, unless they use little of its buffer.
func (rc *readCache) keepWritten(p *Partition, f *segmentFile, pos int64, data []byte, memory *event.Buffer) {
	rc.expireReloads()
	l := &rc.main
	if rc.cfg.CacheReadAge > 0 && rc.now >= p.cacheUntil {
		l = &rc.transient
	}
	if rc.isEnabled() && 3*len(data) >= len(memory.Bytes) {
		rc.insert(l, &f.cached, pos, data, memory)
	}
}

// batchesOfWrite returns the range of the batches that start in a write-behind write, which ends at byte to. The last
// one may extend beyond the write. If there are none, both results are to.
func (rc *readCache) batchesOfWrite(p *Partition, f *segmentFile, to int64) (start, end int64) {
	first, last := p.tail.at(f.base, f.Written()), p.tail.at(f.base, to-1)
	// Growing the cache costs page faults, so small batches are kept only once a reader has fallen behind the tail.
	wanted := f.wantsDirect || len(f.cached.spans) > 0
	if !rc.isEnabled() || !wanted || to <= f.Written() || first == nil || last == nil {
		return to, to
	}
	start = first.pos
	if start < f.Written() {
		start = first.end()
	}
	end = last.end()
	if f.cached.at(last.pos) != nil || end > to+maxWriteBytes || end > to && to != ceilBlock(to) {
		end = last.pos
	}
	if start >= end {
		return to, to
	}
	return start, end
}

// noteServed records that a reader took the n bytes of x that end at byte end.
func (rc *readCache) noteServed(x *span, n, end int64) {
	if x.served == 0 && x.list == &rc.probation {
		x.loaded, x.firstRead = true, rc.now
		rc.unread -= x.cost()
	}
	x.served += n
	rc.stats.Served += uint64(n)
	switch {
	case !x.loaded || x.list == &rc.main || x.served > int64(len(x.data)) && rc.now-x.firstRead >= correlatedPeriod:
		x.list.remove(x)
		rc.main.push(x)
	case end == x.end() && rc.cfg.CacheReadAge > 0:
		x.list.remove(x)
		rc.transient.push(x)
		rc.evictionDue = true
	}
}

// noteLoaded records that the bytes [from, to) of a segment were read into the cache. If that has happened before, the
// transient list was too short, and grows by as much.
func (rc *readCache) noteLoaded(cf *cachedFile, from, to int64) {
	rc.expireReloads()
	if from+(readAheadDepth+1)*rc.cfg.MaxReadBytes < cf.loadedTo { // loads that read ahead complete in any order
		rc.reloaded, rc.reloadedAt = min(rc.reloaded+to-from, rc.cfg.CacheBytes), rc.now
	}
	cf.loadedTo = max(cf.loadedTo, to)
}

// expireReloads returns the transient list to its usual limit once readers have stopped missing it.
func (rc *readCache) expireReloads() {
	if rc.reloaded > 0 && rc.now >= rc.reloadedAt+rc.cfg.CacheReadAge {
		rc.reloaded, rc.evictionDue = 0, true
	}
}

func (rc *readCache) remove(x *span) {
	if x.served == 0 && x.list == &rc.probation {
		rc.unread -= x.cost()
	}
	x.list.remove(x)
	switch cf, i := x.file, x.file.search(x.pos); {
	case len(cf.spans) == 1:
		cf.spans = nil
	case i == 0:
		cf.spans[0], cf.spans = nil, cf.spans[1:]
	default:
		cf.spans = slices.Delete(cf.spans, i, i+1)
	}
	rc.dropped, rc.evictionDue = append(rc.dropped, x.memory), true
}

// nextEviction returns when evict must be called: 0 for at once, or event.Never.
func (rc *readCache) nextEviction() event.Time {
	if rc.evictionDue {
		return 0
	}
	return rc.chunks.NextEviction()
}

// evict enforces the limit. It runs after each completion and turn, so a span stays cached while the readers that
// waited for it run.
func (rc *readCache) evict(out *event.Buf) {
	limit := rc.cfg.CacheBytes
	if mutant.Enabled(mutant.ReadCacheUnbounded) {
		limit = rc.size()
	}
	if rc.state == Stopped {
		limit = 0
	}
	rc.chunks.SetLimit(limit / chunkCacheShare)
	if rc.now >= rc.chunks.NextEviction() {
		rc.chunks.Evict(rc.now, out)
	}
	limit = max(limit-rc.chunks.Bytes(), 0)
	transientLimit := min(limit/probationShare, maxTransient) + rc.reloaded
	// The list takes only unused space, unless readers have missed it. Then it shares the quarter of probation.
	protected := min(rc.reloaded, limit/probationShare)
	for rc.transient.bytes > transientLimit ||
		rc.transient.bytes > 0 && rc.size() > limit && rc.transient.bytes+rc.probation.bytes > protected {
		rc.remove(rc.transient.oldest)
	}
	for rc.size() > limit {
		out.Hit("store/cache-evicted")
		if rc.probation.bytes > limit/probationShare {
			rc.remove(rc.probation.oldest)
		} else {
			rc.remove(rc.main.oldest)
		}
	}
	for _, memory := range rc.dropped {
		out.Drop(memory)
	}
	rc.dropped, rc.evictionDue = nil, false
}

// SetCacheBytes changes Config.CacheBytes.
func (s *Store) SetCacheBytes(n int64, out *event.Buf) {
	s.cfg.CacheBytes = n
	s.reader.cache.evict(out)
}

// CacheStats returns the statistics of the read cache.
func (s *Store) CacheStats() CacheStats {
	stats := s.reader.cache.stats
	stats.Bytes = s.reader.cache.size() + s.reader.cache.chunks.Bytes()
	return stats
}
