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
	// failure is why the offsets [from, to) could not be read, until they can, they are deleted, or it expires.
	failure  string
	from, to int64
	expires  event.Time
}

// requestErrorMemory is how long a failed request is reported. Its reader may have left, so that nothing repeats it.
const requestErrorMemory = 30 * event.Second

func (r *readers) problem(p *Partition) string {
	if r.failure == "" || !p.state.Active || r.to <= p.state.Start || p.m.now >= r.expires {
		return ""
	}
	return fmt.Sprintf("offsets [%d, %d) cannot be read: %s", r.from, r.to, r.failure)
}

// noteRead records the outcome of loading or verifying the offsets [from, to).
func (p *Partition) noteRead(from, to int64, failure string) {
	if r := &p.readers; failure != "" || r.failure != "" && from <= r.from && r.from < to {
		r.failure, r.from, r.to, r.expires = failure, from, to, event.Never
		p.Wake()
	}
}

// noteFailedLoad records that the request with result r did not load the offsets [from, to).
func (p *Partition) noteFailedLoad(from, to int64, failure string, r *event.ObjectResult) {
	p.noteRead(from, to, failure)
	if r.Error != "" && !r.NotFound {
		p.readers.expires = p.m.now + requestErrorMemory
	}
}

// Wait calls retry once after a result of Loading: when data has arrived, when p is closed, or after a short time.
func (p *Partition) Wait(retry func()) {
	p.readers.waiters = append(p.readers.waiters, retry)
	p.poll()
}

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

// use returns the availability of e, which is nil if there was no memory for it, and keeps it in the cache.
func (p *Partition) use(e *entry, prefetch bool) Availability {
	switch {
	case e == nil && !prefetch:
		p.m.out.Hit("tier/cache-full")
		p.awaited = false // the cache may be full of blocks whose reader needs the room of this manifest
		p.poll()
		return Loading
	case e == nil || e.loading:
		return Loading
	case e.failed:
		return Failed
	}
	e.heldUntil = p.m.now + holdTime
	return Ready
}

// loaded completes the load of e.
func (p *Partition) loaded(e *entry, failure string) {
	e.loading, e.heldUntil = false, p.m.now+holdTime
	if failure != "" || p.m.stopped {
		p.m.cache.fail(p.m, e)
	}
	// The cache outlives p, so a later leader epoch may be waiting.
	if i := p.m.position(p.tp); i < len(p.m.partitions) && p.m.partitions[i].tp == p.tp {
		p.m.partitions[i].notifyReaders()
	}
}

// index returns the blocks of s, and starts to load them if necessary.
func (p *Partition) index(s Segment, prefetch bool) ([]Block, Availability) {
	m, key := p.m, cacheKey{p.tp, s.Index.ID, indexBlock}
	e := m.cache.get(m, key)
	if e == nil {
		e = m.cache.reserve(m, key, 1, int64(s.Index.Size), prefetch)
		if e != nil {
			get := &event.ObjectRequest{Key: IndexKey(p.tp, s.Index.ID), Data: make([]byte, s.Index.Size)}
			m.send(get, func(r *event.ObjectResult) {
				var err error
				e.index, err = s.DecodeIndex(get.Data[:r.N])
				failure := m.badObject(get.Key, r, err)
				if failure != "" {
					p.noteFailedLoad(s.Base, s.End, failure, r)
				} else if strings.Contains(p.readers.failure, get.Key) { // the index was repaired
					p.noteRead(s.Base, s.End, "")
				}
				p.loaded(e, failure)
			})
		}
	}
	if a := p.use(e, prefetch); a != Ready {
		return nil, a
	}
	return e.index, Ready
}

func findBlock(blocks []Block, offset int64) int {
	return sort.Search(len(blocks), func(i int) bool { return blocks[i].End > offset })
}

func blockBase(s *Segment, blocks []Block, i int) int64 {
	if i == 0 {
		return s.Base
	}
	return blocks[i-1].End
}

// blockEntry returns the entry that holds block i of s, and starts to load it if necessary. A reader that is waiting
// loads one block, and a prefetch the rest of the data object.
func (p *Partition) blockEntry(s *Segment, blocks []Block, i int, prefetch bool) *entry {
	m, key := p.m, cacheKey{p.tp, s.Index.ID, i}
	if e := m.cache.get(m, key); e != nil {
		return e
	}
	end, size := i+1, blocks[i].Length()
	for ; prefetch && end < len(blocks) && blocks[end].Part == blocks[i].Part; end++ {
		if m.cache.entries[cacheKey{p.tp, s.Index.ID, end}] != nil || size+blocks[end].Length() > m.partBytes {
			break
		}
		size += blocks[end].Length()
	}
	e := m.cache.reserve(m, key, end-i, size, prefetch)
	if e == nil {
		return nil
	}
	e.memory, e.verified = m.alloc(size), make([]bool, end-i)
	get := &event.ObjectRequest{
		Key: DataKey(p.tp, s.Index.ID, blocks[i].Part), Offset: int64(blocks[i].Pos), Data: e.memory.Bytes[:size],
	}
	from, to := blockBase(s, blocks, i), blocks[end-1].End
	m.stats.LentBuffers++
	m.send(get, func(r *event.ObjectResult) {
		m.stats.LentBuffers--
		failure := m.badObject(get.Key, r, nil)
		e.data = get.Data[:r.N]
		if failure != "" {
			p.noteFailedLoad(from, to, failure, r)
		}
		p.loaded(e, failure)
	})
	return e
}

// block returns the verified bytes of block i of s (TS-4), and the entry that holds them.
func (p *Partition) block(s *Segment, blocks []Block, i int) ([]byte, *entry, Availability) {
	e := p.blockEntry(s, blocks, i, false)
	if a := p.use(e, false); a != Ready {
		return nil, nil, a
	}
	b := &blocks[i]
	data := e.data[min(int(b.Pos-blocks[e.key.block].Pos), len(e.data)):]
	if verified := &e.verified[i-e.key.block]; !*verified {
		*verified = b.Verify(data)
		if mutant.Enabled(mutant.TierReadUnverified) {
			*verified = int64(len(data)) >= b.Length()
		}
		p.m.out.Touch(int(b.Length() / event.BlockSize))
		if !*verified {
			err := fmt.Errorf("the checksum of its %d bytes at position %d does not match", b.Length(), b.Pos)
			failure := p.m.badObject(DataKey(p.tp, s.Index.ID, b.Part), &event.ObjectResult{}, err)
			p.noteRead(blockBase(s, blocks, i), b.End, failure)
			p.m.cache.fail(p.m, e)
			if e.count > 1 { // the other blocks may be intact, so they are loaded one by one
				p.m.cache.remove(p.m, e)
			}
			return nil, nil, Failed
		}
		p.noteRead(blockBase(s, blocks, i), b.End, "")
	}
	return data[:b.Length()], e, Ready
}
