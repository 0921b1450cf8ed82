package store

import (
	"cmp"
	"slices"
	"sort"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store/internal/chunkcache"
)

// readCache keeps ranges of segments in memory for all readers, up to Config.CacheBytes. It copies nothing: it retains
// the buffers of segment writes and of verified reads, and responses point into those.
//
// Growing the cache costs page faults, while the buffers that it releases are reused, so it keeps only what is likely
// to be read. Written batches are kept if their partition has had a reader within Config.CacheReadAge, until their
// memory is needed. Batches from the disk are kept only while a scan is expected to reach them (read_scan.go).
type readCache struct {
	*env

	chunks *chunkcache.Cache // takes its memory from the same limit
	// Each list is in order of last use. A span from the disk is unread until a reader uses it, and is evicted after
	// the others, because its scan would load it again with every read.
	written, unread, used lruList[*span]
	dropped               []*event.Buffer // of removed spans, for evict to release
	stats                 CacheStats
	evictionDue           bool // a span was added or removed since the last call of evict
}

// CacheStats describes the read cache.
type CacheStats struct {
	Bytes  int64  // memory in use
	Served uint64 // bytes of batches that readers got from the cache
	Loaded uint64 // bytes read from disk into the cache
}

const (
	// loadedShare is the reciprocal of the share of a full cache that loaded spans may take from written ones.
	loadedShare     = 4
	chunkCacheShare = 4
	// spanOverhead is the approximate size in bytes of a span and its event.Buffer.
	spanOverhead = 192
)

// span is a cached range of a segment. It consists of whole batches that were appended or verified.
type span struct {
	lruEntry[*span]
	file   *cachedFile
	pos    int64
	data   []byte
	memory *event.Buffer
	usedAt event.Time
	dense  bool // known to have no empty batch
}

func (x *span) end() int64 { return x.pos + int64(len(x.data)) }

// batchAt returns the batch that starts at byte pos of the segment.
func (x *span) batchAt(pos int64) record.Batch {
	b := record.Batch(x.data[pos-x.pos:])
	return b[:b.Size()]
}

// cachedFile is the state of one segment in the readCache.
type cachedFile struct {
	cache *readCache
	spans []*span // sorted and disjoint
	loads []*load // in progress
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
	for len(cf.spans) > 0 {
		cf.cache.remove(cf.spans[0])
	}
}

func (rc *readCache) isEnabled() bool { return rc.cfg.CacheBytes > 0 && rc.state == Ready }
func (rc *readCache) loaded() int64   { return rc.unread.bytes + rc.used.bytes }
func (rc *readCache) size() int64     { return rc.written.bytes + rc.loaded() }

// insert retains the first uncached part of data, which is whole batches at byte pos. It returns nil if there is none.
func (rc *readCache) insert(l *lruList[*span], cf *cachedFile, pos int64, data []byte, memory *event.Buffer) *span {
	from, to := pos, pos+int64(len(data))
	for x := cf.at(from); x != nil && from < to; x = cf.at(from) {
		from = x.end()
	}
	to = cf.gapEnd(from, to)
	if from >= to {
		return nil
	}
	memory.Retain()
	if mutant.Enabled(mutant.ReadCacheReleasesEarly) {
		rc.dropped = append(rc.dropped, memory)
	}
	x := &span{file: cf, pos: from, data: data[from-pos : to-pos], memory: memory, usedAt: rc.now}
	cf.cache, cf.spans = rc, slices.Insert(cf.spans, cf.search(from), x)
	x.item = x
	l.push(&x.lruEntry, int64(len(memory.Bytes))+spanOverhead)
	rc.evictionDue = true
	return x
}

// keepWritten caches the batches of a segment write, unless they use little of its buffer.
func (rc *readCache) keepWritten(p *Partition, f *segmentFile, pos int64, data []byte, memory *event.Buffer) {
	hasReader := rc.cfg.CacheReadAge == 0 || rc.now < p.cacheUntil
	if rc.isEnabled() && hasReader && 3*len(data) >= len(memory.Bytes) {
		rc.insert(&rc.written, &f.cached, pos, data, memory)
	}
}

// keepLoaded caches the batches of l, and returns the size of those that were not cached yet.
func (rc *readCache) keepLoaded(cf *cachedFile, l *load) int64 {
	x := rc.insert(&rc.unread, cf, l.from, l.data, l.memory)
	if x == nil {
		return 0
	}
	x.dense = !l.hasEmpty
	return int64(len(x.data))
}

// batchesOfWrite returns the range of the batches that start in a write-behind write, which ends at byte to. The last
// one may extend beyond the write. If there are none, both results are to.
func (rc *readCache) batchesOfWrite(p *Partition, f *segmentFile, to int64) (start, end int64) {
	first, last := p.tail.at(f.base, f.Written()), p.tail.at(f.base, to-1)
	// Growing the cache costs page faults, so small batches are kept only once a reader has fallen behind the tail.
	wanted := f.wantsDirect || len(f.cached.spans) > 0 || p.isScanned(rc.now)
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

// noteServed records that a reader took n bytes of x.
func (rc *readCache) noteServed(x *span, n int64) {
	rc.stats.Served += uint64(n)
	x.usedAt = rc.now
	if x.list == &rc.unread {
		rc.used.push(&x.lruEntry, x.bytes)
	}
	x.touch()
}

// releaseBelow removes the loaded spans that directly precede byte pos.
func (rc *readCache) releaseBelow(cf *cachedFile, pos int64) {
	if mutant.Enabled(mutant.ScanFillsCache) {
		return
	}
	for i := cf.search(pos) - 1; i >= 0 && cf.spans[i].list != &rc.written; i-- {
		rc.remove(cf.spans[i])
	}
}

func (rc *readCache) remove(x *span) {
	x.unlink()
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
	return min(expiry(&rc.unread), expiry(&rc.used), rc.chunks.NextEviction())
}

// expiry returns when no scan is expected to reach the oldest span of l any more, or event.Never.
func expiry(l *lruList[*span]) event.Time {
	if l.oldest == nil {
		return event.Never
	}
	return l.oldest.item.usedAt + scanTimeout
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
	for _, l := range [...]*lruList[*span]{&rc.used, &rc.unread} {
		for rc.now >= expiry(l) || l.oldest != nil && rc.loaded() > maxLoaded*rc.cfg.MaxReadBytes {
			rc.remove(l.oldest.item)
		}
	}
	for rc.size() > limit {
		out.Hit("store/cache-evicted")
		if rc.loaded() > limit/loadedShare {
			rc.remove(cmp.Or(rc.used.oldest, rc.unread.oldest).item)
		} else {
			rc.remove(rc.written.oldest.item)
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
