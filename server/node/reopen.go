package node

import (
	"cmp"
	"fmt"
	"path/filepath"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
	"github.com/highwater-log/highwater/server/files"
)

// MaxReopens is the limit on Options.Reopens.
const MaxReopens = broker.MaxReopens

// The conditions of a store after a write error.
var (
	storeReadOnly = condition.Kind{ID: "store-read-only", Remedy: "The broker reopens it once the disk accepts " +
		"writes. If this lasts, check the file that its log names, and the disk and its mount with " +
		"`highwater doctor`."}
	storeFailed = condition.Kind{ID: "store-failed", Remedy: "Repair the disk and restart the broker. Or stop the " +
		"broker, mount a new disk, and run `highwater storage replace DIR`."}
)

// reportFailedStores renews the conditions of the stores that have failed a write.
func (s *Server) reportFailedStores() {
	first := s.counters.Workers[0].Read()
	report := func(path string) {
		r := first.Reopen
		if r.Refusal == "" && r.Count < broker.MaxReopens {
			s.conditions.Report(storeReadOnly, path,
				fmt.Sprintf("a write has failed or a file is inaccessible; reopening is attempt %d of %d",
					r.Count+1, broker.MaxReopens))
			return
		}
		s.conditions.Clear(storeReadOnly, path)
		s.conditions.Report(storeFailed, path, cmp.Or(r.Refusal, "a write has failed after the last attempt to reopen"))
	}
	if first.Metadata.ReadOnly {
		report(filepath.Join(s.dirs.Home().Root(), storeDir(event.MetadataManager)))
	}
	for i, w := range s.counters.Workers {
		shard, dir := w.Read().Shard, s.dirOf(i)
		if shard.Store.ReadOnly && shard.Unrecoverable == "" && dir.Offline == "" {
			report(dir.ShardPath(i))
		}
	}
}

// planReopen records in h whether the core wants its stores reopened.
func (s *Server) planReopen(h *Halted) {
	if next, delay, ok := s.broker.Reopen(h.Code); ok && !s.stopping.Load() {
		h.Reopens, h.Delay = next, time.Duration(delay)
		h.Text = cmp.Or(h.Text, "a disk accepts writes again")
	}
}

// storedID returns the ID in the files of a store, or zero.
func storedID(root string, m event.Machine) event.UUID {
	ids, _ := files.ReadStoreIDs(root, m) // Recovery reads the same files, and reports an error.
	if len(ids) == 0 {
		return event.UUID{}
	}
	return ids[0]
}

// registeredID returns the ID with which the halted broker has registered a store, or zero. Unlike storedID, it knows
// the stores that this run has created, and does not need the disk.
func (s *Server) registeredID(_ string, m event.Machine) event.UUID {
	select {
	case <-s.state.ready:
	default: // The registration may be that of an earlier run.
		return event.UUID{}
	}
	i := 0
	if m.Role == event.RoleShard {
		i = 1 + int(m.Index)
	}
	me := s.broker.Image().Broker(event.NodeID(s.config.NodeID))
	if me == nil || i >= len(me.Directories) {
		return event.UUID{}
	}
	return me.Directories[i]
}

// dropPageCache makes the recovery after a write error read from the disks.
func (s *Server) dropPageCache(h *Halted) {
	if _, _, reopens := s.broker.Reopen(h.Code); !reopens && h.Code != event.HaltDisk {
		return
	}
	files.DropPageCache(filepath.Join(s.dirs.Home().Root(), storeDir(event.MetadataManager)))
	for i := range s.loops {
		if dir := s.dirOf(i); dir.Offline == "" {
			files.DropPageCache(dir.ShardPath(i))
		}
	}
}
