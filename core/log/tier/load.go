package tier

import (
	"fmt"
	"sort"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Availability says whether remote data can be served now.
type Availability uint8

// Availabilities.
const (
	Ready   Availability = iota
	Loading              // Replica.OnRemoteData is called, and waiters run, when it is worth asking again
	Failed               // the store is unavailable, or an object is missing or corrupt
)

// readers is the state of the remote reads of a partition.
type readers struct {
	waiters []func()
	streams [4]stream // most recently used first
	emptied emptiedRanges

	// failure is why the offsets [from, to) could not be read. It is reported until they are read or deleted, or
	// until it expires.
	failure  string
	from, to int64
	expires  event.Time
}

// requestErrorMemory is how long a failed request is reported. The report must expire, because the reader may have
// left, and then no later request would clear it.
const requestErrorMemory = 30 * event.Second

// problem describes the last failed read of p, or returns "" if that no longer matters.
func (r *readers) problem(p *Partition) string {
	deleted := !p.state.Active || r.to <= p.state.Start
	if r.failure == "" || deleted || p.manager.now >= r.expires {
		return ""
	}
	return fmt.Sprintf("offsets [%d, %d) cannot be read: %s", r.from, r.to, r.failure)
}

// noteRead records the outcome of loading or verifying the offsets [from, to). failure is "" after a success.
func (p *Partition) noteRead(from, to int64, failure string) {
	r := &p.readers
	coversLastFailure := r.failure != "" && from <= r.from && r.from < to
	if failure == "" && !coversLastFailure {
		return
	}
	r.failure = failure
	r.from = from
	r.to = to
	r.expires = event.Never
	p.Wake()
}

// noteFailedLoad records that the request with the given result did not load the offsets [from, to).
func (p *Partition) noteFailedLoad(from, to int64, failure string, result *event.ObjectResult) {
	p.noteRead(from, to, failure)
	if isOutage(result) {
		p.readers.expires = p.manager.now + requestErrorMemory
	}
}

// isOutage reports whether a request failed without showing that its object is missing.
func isOutage(result *event.ObjectResult) bool { return result.Error != "" && !result.NotFound }

// Wait calls retry once after a result of Loading: when data has arrived, when p is closed, or after a short time.
func (p *Partition) Wait(retry func()) {
	p.readers.waiters = append(p.readers.waiters, retry)
	p.poll()
}

// notifyReaders makes the readers that got Loading try again.
func (p *Partition) notifyReaders() {
	waiters := p.readers.waiters
	p.readers.waiters = nil
	for _, retry := range waiters {
		retry()
	}
	if !p.closed {
		p.replica.OnRemoteData()
	}
}

// use returns the availability of e, and keeps it in the cache for holdTime. e is nil if the cache had no room for it.
func (p *Partition) use(e *entry, prefetch bool) Availability {
	switch {
	case e == nil && !prefetch:
		p.manager.out.Hit("tier/cache-full")
		// Allow this manifest to be unloaded. The blocks that fill the cache may belong to a reader that waits for
		// room for its own manifest.
		p.awaited = false
		p.poll()
		return Loading
	case e == nil || e.loading:
		return Loading
	case e.failed:
		return Failed
	}
	e.heldUntil = p.manager.now + holdTime
	return Ready
}

// endLoad completes the load of e. failure is "" after a success.
func (p *Partition) endLoad(e *entry, failure string) {
	m := p.manager
	e.loading = false
	e.heldUntil = m.now + holdTime
	if failure != "" || m.stopped {
		m.cache.fail(m, e)
	}

	// The cache outlives p, so the readers may belong to a later leader epoch.
	if i, found := m.position(p.tp); found {
		m.partitions[i].notifyReaders()
	}
}

// index returns the blocks of s, and starts to load them if necessary.
func (p *Partition) index(s Segment, prefetch bool) ([]Block, Availability) {
	m := p.manager
	key := cacheKey{p.tp, s.Index.ID, indexBlock}
	e := m.cache.get(m, key)
	if e == nil {
		e = m.cache.reserve(m, key, 1, int64(s.Index.Size), prefetch)
		if e != nil {
			p.loadIndex(s, e)
		}
	}

	availability := p.use(e, prefetch)
	if availability != Ready {
		return nil, availability
	}
	return e.index, Ready
}

// loadIndex requests the index of s for the new entry e.
func (p *Partition) loadIndex(s Segment, e *entry) {
	get := &event.ObjectRequest{
		Op: event.ObjectGet, Key: IndexKey(p.remote, s.Index.ID), Data: make([]byte, s.Index.Size),
	}
	p.manager.send(get, func(result *event.ObjectResult) {
		blocks, err := s.DecodeIndex(get.Data[:result.N])
		e.index = blocks
		failure := p.manager.badObject(get.Key, result, err)
		if failure != "" {
			p.noteFailedLoad(s.Base, s.End, failure, result)
		} else if strings.Contains(p.readers.failure, get.Key) {
			p.noteRead(s.Base, s.End, "") // the index has been repaired
		}
		p.endLoad(e, failure)
	})
}

// findBlock returns the index of the first block that ends after offset.
func findBlock(blocks []Block, offset int64) int {
	return sort.Search(len(blocks), func(i int) bool { return blocks[i].End > offset })
}

// blockBase returns the first offset of block i of s.
func blockBase(s *Segment, blocks []Block, i int) int64 {
	if i == 0 {
		return s.Base
	}
	return blocks[i-1].End
}

// blockEntry returns the entry that holds block i of s, and starts to load it if necessary. A reader that is waiting
// loads one block, and a prefetch the rest of the data object. The result is nil if the cache has no room.
func (p *Partition) blockEntry(s *Segment, blocks []Block, i int, prefetch bool) *entry {
	m := p.manager
	key := cacheKey{p.tp, s.Index.ID, i}
	e := m.cache.get(m, key)
	if e != nil {
		return e
	}

	end := i + 1
	size := blocks[i].Length()
	for prefetch && end < len(blocks) && blocks[end].Part == blocks[i].Part {
		if p.isCached(s, end) || size+blocks[end].Length() > m.partBytes {
			break
		}
		size += blocks[end].Length()
		end++
	}
	e = m.cache.reserve(m, key, end-i, size, prefetch)
	if e == nil {
		return nil
	}
	e.memory = m.alloc(size)
	e.verified = make([]bool, end-i)

	get := &event.ObjectRequest{
		Op: event.ObjectGet, Key: DataKey(p.remote, s.Index.ID, blocks[i].Part), Offset: int64(blocks[i].Pos),
		Data: e.memory.Bytes[:size],
	}
	from := blockBase(s, blocks, i)
	to := blocks[end-1].End
	m.stats.LentBuffers++
	m.send(get, func(result *event.ObjectResult) {
		m.stats.LentBuffers--
		e.data = get.Data[:result.N]
		// A reader's block is verified now, because the reader may leave and the next one come much later.
		var corrupt error
		if !prefetch && result.Error == "" && !p.verifyBlock(e, blocks, i) {
			corrupt = fmt.Errorf("the checksum of its %d bytes at position %d does not match", size, blocks[i].Pos)
		}
		failure := m.badObject(get.Key, result, corrupt)
		if failure != "" {
			p.noteFailedLoad(from, to, failure, result)
		} else if !prefetch {
			p.noteRead(from, to, "")
		}
		p.endLoad(e, failure)
	})
	return e
}

// isCached reports whether block i of s has an entry, which may still be loading or may have failed.
func (p *Partition) isCached(s *Segment, i int) bool {
	return p.manager.cache.entries[cacheKey{p.tp, s.Index.ID, i}] != nil
}

// block returns the verified bytes of block i of s (TS-4), and the entry that holds them.
func (p *Partition) block(s *Segment, blocks []Block, i int) ([]byte, *entry, Availability) {
	e := p.blockEntry(s, blocks, i, false)
	availability := p.use(e, false)
	if availability != Ready {
		return nil, nil, availability
	}

	if e.verified[i-e.key.block] {
		return e.blockData(blocks, i)[:blocks[i].Length()], e, Ready
	}

	// Only a prefetch leaves blocks unverified.
	if !p.verifyBlock(e, blocks, i) {
		// The download may have been corrupted by a fault that has long ended. Only a fresh one can fail the reader.
		p.manager.out.Hit("tier/prefetched-block-reloaded")
		p.manager.cache.remove(p.manager, e)
		return p.block(s, blocks, i)
	}
	p.noteRead(blockBase(s, blocks, i), blocks[i].End, "")
	return e.blockData(blocks, i)[:blocks[i].Length()], e, Ready
}

// blockData returns the bytes of e from the start of block i. A truncated object yields too few of them.
func (e *entry) blockData(blocks []Block, i int) []byte {
	position := int(blocks[i].Pos - blocks[e.key.block].Pos)
	return e.data[min(position, len(e.data)):]
}

// verifyBlock reports whether block i of e is intact, and remembers that.
func (p *Partition) verifyBlock(e *entry, blocks []Block, i int) bool {
	b, data := &blocks[i], e.blockData(blocks, i)
	intact := b.Verify(data)
	if mutant.Enabled(mutant.TierReadUnverified) {
		intact = int64(len(data)) >= b.Length()
	}
	p.manager.out.Touch(int(b.Length() / event.BlockSize))
	e.verified[i-e.key.block] = intact
	return intact
}
