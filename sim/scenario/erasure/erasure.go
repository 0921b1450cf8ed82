// Package erasure is the scenario in which the brokers must erase removed records from their files in time.
package erasure

import (
	"encoding/binary"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/core/store/journal"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Scenario makes the brokers erase removed records, and searches their files for deleted batches.
type Scenario struct {
	scenario.Base
	found   string     // by the last search
	since   event.Time // first search that found it
	checkAt event.Time // next search
	erased  bool       // a search has found nothing
}

// erasureBackoffMs is the cleaner's pause in runs that do not choose one.
const erasureBackoffMs = 200

// Configure implements scenario.Scenario.
func (*Scenario) Configure(c *scenario.BrokerConfig) {
	if !c.Start.Background {
		return
	}
	for i := range c.Shards {
		c.Shards[i].EraseAfter = c.Header.Store.EraseAfter
	}
	c.Metadata.EraseAfter = 4 * c.Header.Store.EraseAfter
	if c.Header.Cleaner == nil {
		c.SetInt("log.cleaner.backoff.ms", erasureBackoffMs)
	}
}

// Pending implements scenario.Scenario.
func (sc *Scenario) Pending(r *scenario.Run) string {
	if sc.erased || r.Now() < sc.checkAt {
		return sc.found
	}
	sc.checkAt = r.Now() + 500*event.Millisecond
	found := ""
	for node := range r.NodeCount() {
		if s := r.Status(node); found == "" && s.Running && !s.Halted {
			found = findDeletedBatch(r, node)
		}
	}
	if found != sc.found {
		sc.found = found
		sc.since = r.Now()
	}
	r.Count(property.Erasure)
	sc.erased = found == ""
	k := &r.Header().Store
	limit := 2*k.EraseAfter + 4*k.CheckpointAge + 10*event.Second
	if searchesRetainedChunks(k) {
		limit += k.Retain.MaxAge
	}
	if !sc.erased && r.Now()-limit > max(r.FaultsEnd(), sc.since) {
		r.Fail(property.Erasure, found)
	}
	return found
}

// searchesRetainedChunks reports whether retained chunks have a deadline so near that a run can wait for it.
func searchesRetainedChunks(k *fault.Store) bool {
	return k.Retain != nil && k.Retain.MaxAge <= 5*event.Second
}

// findDeletedBatch describes a deleted batch in a shard's journal or in a segment file, or returns "".
func findDeletedBatch(r *scenario.Run, node int) string {
	h, d := r.Header(), r.Disk(node)
	for _, info := range d.Files() {
		f, found := info.File, ""
		if f.Store.Role != event.RoleShard || int(f.Store.Index) >= r.Status(node).Workers {
			continue
		}
		sh := r.Broker(node).Shard(int(f.Store.Index))
		if sh.Store().State() != store.Ready {
			continue
		}
		switch f.Kind {
		case event.FileChunk:
			found = deletedInChunk(sh.Store(), d, f, &h.Store)
		case event.FileSegment:
			found = deletedInSegment(sh, f, d.View(f), h.Cleaner)
		}
		if found != "" && !r.Skips(property.Erasure, waiver.Of(waiver.Files).On(event.NodeID(node))) {
			return fmt.Sprintf("%s on node %d still holds the deleted %s", f.Path(), node, found)
		}
	}
	return ""
}

func deletedInChunk(s *store.Store, d *disk.Disk, f event.File, limits *fault.Store) string {
	chunk := []journal.ChunkImage{{Number: f.Base, Data: d.View(f)}}
	for _, frame := range journal.Scan(s.Hard().Super.Secret, chunk) {
		for _, e := range frame.Entries {
			if p := s.Get(e.TP); e.Kind != journal.EntryAppend || p != nil && e.End > p.Log().Start() {
				continue
			}
			if !searchesRetainedChunks(limits) && cluster.IsRetainedChunk(d, f) {
				return ""
			}
			return fmt.Sprintf("offsets [%d, %d) of %v", e.Base, e.End, e.TP)
		}
	}
	return ""
}

func deletedInSegment(sh *shard.Shard, f event.File, data []byte, c *fault.Cleaner) string {
	held, ok := sh.Replica(f.TP())
	if ok && held.Log != nil && holdsBatchAfterEnd(held.Log, f, data) {
		return "batches of an earlier segment"
	}
	if !ok || held.Log == nil || len(data) < record.HeaderSize || int64(binary.BigEndian.Uint64(data)) != f.Base {
		return ""
	}
	// The cleaner replaces only stable records, and in some runs it is too slow to finish.
	stable := held.Producers().LastStable(held.Replica.HighWatermark())
	if c != nil && !c.Converges || stable < max(held.Log.End(), held.Log.Rewritten()) {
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
