package store

import "github.com/highwater-log/highwater/core/event"

// Usage is a store's use of resources, for checkers. The sizes are counted from the partitions, independently of the
// caches' own accounting.
type Usage struct {
	TailBytes  int64 // buffers held for batches that are already written; limited by Config.TailBytes
	IndexBytes int64 // index entries that are saved and not in use; limited by Config.IndexBytes
	CacheBytes int64 // buffers held by the read cache; limited by Config.CacheBytes
	// ReadExcess is the most bytes that one Read has read from segment files beyond its limit, or beyond its result if
	// that is larger. Reads of damaged partitions, retries and index rebuilds do not count.
	ReadExcess int64
}

// Usage returns the current usage. It visits every batch and index entry in memory.
func (s *Store) Usage() Usage {
	u := Usage{ReadExcess: s.reader.maxExcess, CacheBytes: s.reader.cache.chunks.Held()}
	seen := map[*event.Buffer]bool{}
	for _, p := range s.Partitions() {
		for _, b := range p.tail.live() {
			if b.end() > b.file.Written() {
				break
			}
			if b.memory != nil && !seen[b.memory] {
				seen[b.memory] = true
				u.TailBytes += int64(len(b.memory.Bytes))
			}
		}
		for i, f := range p.files {
			for _, x := range f.cached.spans {
				u.CacheBytes += int64(len(x.memory.Bytes))
			}
			if !f.indexed || p.isIndexPinned(f) {
				continue
			}
			entries := p.log.Segments()[i].Index.Entries
			for n := 1; n < len(entries) && entries[n].Pos < f.indexedBytes; n++ { // eviction leaves one entry
				u.IndexBytes += indexEntrySize
			}
		}
	}
	return u
}
