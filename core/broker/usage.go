package broker

import "github.com/highwater-log/highwater/core/store"

// Usage returns the resource usage of each shard's store. Call it only if all workers run on the caller's thread.
func (b *Broker) Usage() []store.Usage {
	list := make([]store.Usage, len(b.workers))
	for i, c := range b.workers {
		list[i] = c.shard.Usage()
	}
	return list
}

// CacheBytes returns the memory that the read cache of the worker's shard uses.
func (w *Worker) CacheBytes() int64 { return w.shard.CacheBytes() }
