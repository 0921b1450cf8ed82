package world

import (
	"encoding/binary"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// erasureFeature makes the brokers erase removed records, and searches their files for deleted batches.
type erasureFeature struct {
	featureDefaults
	found   string     // by the last search
	since   event.Time // first search that found it
	checkAt event.Time // next search
	erased  bool       // a search has found nothing
}

// erasureBackoffMs is the cleaner's pause in runs that do not choose one.
const erasureBackoffMs = 200

func (*erasureFeature) configure(c *brokerSetup) {
	if !c.background {
		return
	}
	for i := range c.Shards {
		c.Shards[i].EraseAfter = c.header.Store.EraseAfter
	}
	c.Metadata.EraseAfter = 4 * c.header.Store.EraseAfter
	if c.header.Cleaner == nil {
		c.setInt("log.cleaner.backoff.ms", erasureBackoffMs)
	}
}

func (f *erasureFeature) pending(w *World) string {
	if f.erased || w.now < f.checkAt {
		return f.found
	}
	f.checkAt = w.now + 500*event.Millisecond
	found := ""
	for _, n := range w.nodes {
		if found == "" && n.up && n.halted == 0 {
			found = n.findDeletedBatch()
		}
	}
	if found != f.found {
		f.found = found
		f.since = w.now
	}
	f.erased = found == ""
	k := &w.plan.Header.Store
	limit := 2*k.EraseAfter + 4*k.CheckpointAge + 10*event.Second
	if searchesRetainedChunks(k) {
		limit += k.Retain.MaxAge
	}
	if !f.erased && w.now > max(w.healthySince, f.since)+limit {
		w.Fail(property.Erasure, found)
	}
	return found
}

// searchesRetainedChunks reports whether retained chunks have a deadline so near that a run can wait for it.
func searchesRetainedChunks(k *fault.Store) bool {
	return k.Retain != nil && k.Retain.MaxAge <= 5*event.Second
}

// findDeletedBatch describes a deleted batch in a shard's journal or in a segment file, or returns "".
func (n *node) findDeletedBatch() string {
	for _, info := range n.disk.Files() {
		f, found := info.File, ""
		if f.Store.Role != event.RoleShard || int(f.Store.Index) >= len(n.workers) ||
			n.broker.Shard(int(f.Store.Index)).Store().State() != store.Ready {
			continue
		}
		switch f.Kind {
		case event.FileChunk:
			found = n.deletedInChunk(f)
		case event.FileSegment:
			found = n.deletedInSegment(f)
		}
		if found != "" && !n.w.waivers.Skips("erasure", waiver.Of(waiver.Files).On(event.NodeID(n.id))) {
			return fmt.Sprintf("%s on node %d still holds the deleted %s", f.Path(), n.id, found)
		}
	}
	return ""
}

func (n *node) deletedInChunk(f event.File) string {
	s := n.broker.Shard(int(f.Store.Index)).Store()
	chunk := []journal.ChunkImage{{Number: f.Base, Data: n.disk.View(f)}}
	for _, frame := range journal.Scan(s.Hard().Super.Secret, chunk) {
		for _, e := range frame.Entries {
			if p := s.Get(e.TP); e.Kind != journal.EntryAppend || p != nil && e.End > p.Log().Start() {
				continue
			}
			if !searchesRetainedChunks(&n.w.plan.Header.Store) && n.isRetainedChunk(f) {
				return ""
			}
			return fmt.Sprintf("offsets [%d, %d) of %v", e.Base, e.End, e.TP)
		}
	}
	return ""
}

func (n *node) deletedInSegment(f event.File) string {
	held, ok := n.broker.Shard(int(f.Store.Index)).Replica(f.TP())
	data := n.disk.View(f)
	if ok && held.Log != nil && holdsBatchAfterEnd(held.Log, f, data) {
		return "batches of an earlier segment"
	}
	if !ok || held.Log == nil || len(data) < record.HeaderSize || int64(binary.BigEndian.Uint64(data)) != f.Base {
		return ""
	}
	// The cleaner replaces only stable records, and in some runs it is too slow to finish.
	stable := held.Producers().LastStable(held.Replica.HighWatermark())
	if c := n.w.plan.Header.Cleaner; c != nil && !c.Converges || stable < max(held.Log.End(), held.Log.Rewritten()) {
		return ""
	}
	if next := record.Batch(data).NextOffset(); next <= held.Log.Start() {
		return fmt.Sprintf("offsets [%d, %d)", f.Base, next)
	}
	return ""
}

// holdsBatchAfterEnd reports whether f is the active segment of l, and its content has a valid batch from below the log
// start offset after the segment's end, as the file of a reused segment does.
func holdsBatchAfterEnd(l *log.Log, f event.File, data []byte) bool {
	g := l.Active()
	if g.Base != f.Base || g.Revision != f.Revision {
		return false
	}
	for at := g.Size; at+record.HeaderSize <= int64(len(data)); at++ {
		b := record.Batch(data[at:])
		if size := b.Size(); size < record.HeaderSize || size > len(b) || b.NextOffset() > l.Start() {
			continue
		}
		b = b[:b.Size()]
		if b.ComputeCRC() == b.CRC() {
			return true
		}
	}
	return false
}
