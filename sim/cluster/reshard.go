package cluster

import (
	"cmp"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// MetadataHardState returns whatever is readable of the metadata store's hard state on d. The server reads it the
// same way before startup.
func MetadataHardState(d *disk.Disk) store.HardState {
	return store.Examine(readControlFiles(d, event.MetadataManager)).Hard
}

// shards returns the shard count of the current incarnation.
func (n *node) shards() int {
	return n.cfg.Shards[max(0, n.incarnation-1)%len(n.cfg.Shards)] + n.added.mounted
}

// Shards returns the number of shards, and thus workers, of a node's current incarnation.
func (cl *Cluster) Shards(node int) int { return cl.nodes[node].shards() }

// createWorkers sets up what the process runs next: resharding if the shard count has changed, otherwise the broker.
// It fails the run and returns false if the configuration is invalid.
func (n *node) createWorkers(hard store.HardState) bool {
	randKey := rand.Mix2(uint64(n.id), uint64(n.incarnation))
	draw := n.stages
	if draw > 0 {
		draw++ // draw 1 seeds the clock
	}
	seed := fault.NewRand(n.cl.cfg.Seed, fault.StreamIdentity, randKey).At(draw)
	n.stages++
	n.reshard, n.workers = nil, nil
	// The server refuses another broker's directory before it considers resharding.
	if n.swapped == nil && broker.NeedsReshard(hard, n.shards()) &&
		!broker.AddsShards(hard, n.shards(), n.cl.cfg.LogDirs) {
		config := n.config(seed, false)
		n.release = cmp.Or(config.MaxLevel, event.MaxLevel)
		m, err := broker.NewReshard(config, hard)
		if err != nil {
			n.cl.Fail(property.InvalidPlan, "broker configuration: "+err.Error())
			return false
		}
		n.reshard, n.workers = m, []*worker{newWorker(n, 0, 1, m, randKey)}
		return true
	}
	n.checkShardIncarnations(&hard)
	config := n.config(seed, true)
	n.stores = config.Shards[0]
	n.release = cmp.Or(config.MaxLevel, event.MaxLevel)
	b, err := broker.New(config)
	if err != nil {
		n.cl.Fail(property.InvalidPlan, "broker configuration: "+err.Error())
		return false
	}
	n.broker = b
	for i, c := range b.Workers() {
		n.workers = append(n.workers, newWorker(n, i, len(b.Workers()), c, randKey))
	}
	return true
}

// checkShardIncarnations runs the server's startup check for stale shards, which no crash may trigger
// (no-false-staleness).
func (n *node) checkShardIncarnations(hard *store.HardState) {
	if n.swapped != nil {
		return // The server refuses another broker's directory before it compares the stores.
	}
	replaced := n.dirs.replaced|n.dirs.setAside != 0
	if n.restore != nil || replaced || n.badDiskDamaged() || n.cl.cfg.Faults.DestroyData {
		n.cl.Exempt(property.NoFalseStaleness, "hard-state-at-risk")
		return
	}
	for i := range n.shards() {
		if n.dirs.removed>>i&1 != 0 {
			continue // The server does not examine a directory that is offline.
		}
		shard := store.Examine(readControlFiles(n.disk, event.Machine{Role: event.RoleShard, Index: uint8(i)}))
		n.cl.Count(property.NoFalseStaleness)
		if reason := broker.CheckStaleShard(hard, &shard.Hard, i); reason != "" && shard.Refusal == nil {
			n.cl.Fail(property.NoFalseStaleness, "a shard looks stale, but no fault replaced its files: "+reason)
		}
	}
}

// onResharded continues startup after resharding. The node has accepted no connections yet.
func (n *node) onResharded() {
	cl := n.cl
	cl.trace.Note(cl.event, cl.now, n.id, n.incarnation, "moved", uint64(n.shards()), 0, nil)
	if leaked := n.leakedBuffers(); leaked != 0 {
		cl.Failf(property.BufferLeak, "resharding leaked %d buffers, expected all to be released", leaked)
		return
	}
	if left := n.disk.Pending(); left != 0 {
		cl.Failf(property.BufferLeak, "resharding finished with %d disk operations in flight, expected none", left)
		return
	}
	if n.createWorkers(MetadataHardState(n.disk)) {
		n.start()
	}
}

// Release returns the newest feature level that a node's current incarnation supports.
func (cl *Cluster) Release(node int) event.Level { return cl.nodes[node].release }
