package node

import (
	"cmp"
	"path/filepath"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
	"github.com/highwater-log/highwater/server/files"
)

// The conditions of a store after an error.
var (
	storeReadOnly = condition.Kind{ID: "store-read-only", Remedy: "The broker reopens it once the disk accepts " +
		"writes. If this lasts, check the file that its log names, and the disk and its mount with " +
		"`highwater doctor`."}
	storeFailed = condition.Kind{ID: "store-failed", Remedy: "The broker keeps trying, at growing intervals. Check " +
		"the error in its log. If the disk is faulty, stop the broker, mount a new disk, and run " +
		"`highwater storage replace DIR`."}
	fileInaccessible = condition.Kind{ID: "file-inaccessible", Remedy: "This is no sign of damage, and the broker " +
		"continues by itself. Its log has the system's error. Check owner and permissions, the mount, the open file " +
		"limit and the free memory."}
)

// reportFailedStores renews the conditions of the stores that have failed a write.
func (s *Server) reportFailedStores() {
	first := s.counters.Workers[0].Read()
	report := func(path string, inaccessible bool) {
		switch r := first.Reopen; {
		case r.Refusal == "" && inaccessible:
			s.conditions.Report(fileInaccessible, path, "the store accepts no writes until it can reach its files")
		case r.Refusal == "" && !r.Count.KeepsFailing():
			s.conditions.Report(storeReadOnly, path, "a write has failed")
		default:
			s.conditions.Clear(storeReadOnly, path)
			s.conditions.Report(storeFailed, path, cmp.Or(r.Refusal, "it has failed several times in a row"))
		}
	}
	if first.Metadata.ReadOnly {
		report(filepath.Join(s.dirs.Home().Root(), storeDir(event.MetadataManager)), first.Metadata.Inaccessible)
	}
	for i, w := range s.counters.Workers {
		shard, dir := w.Read().Shard, s.dirOf(i)
		if shard.Store.ReadOnly && shard.Unrecoverable == "" && dir.Offline == "" {
			report(dir.ShardPath(i), shard.Store.Inaccessible)
		}
	}
}

// reportPreventedReads updates the condition of a shard whose reads cannot reach a file.
func (c *workerStatus) reportPreventedReads(server *Server, worker int, now store.PreventedReads) {
	if now == c.prevented {
		return
	}
	c.prevented = now
	path := new(server.dirOf(worker)).ShardPath(worker)
	if now.Ended {
		server.conditions.Clear(fileInaccessible, path)
	} else {
		server.conditions.Report(fileInaccessible, path, "cannot read "+now.File.Path())
	}
}

// offlineCheckInterval is the time between the tests of an offline directory.
const offlineCheckInterval = time.Second

// awaitDirectory tells the core when an offline directory has returned.
func (s *Server) awaitDirectory(hasReturned func() bool) {
	for {
		select {
		case <-s.state.halt:
			return
		case <-time.After(offlineCheckInterval):
		}
		if hasReturned() {
			s.log.Info("an offline data directory is usable again")
			s.enqueue(event.Event{Kind: event.KindMessage, To: event.MetadataManager, Body: &event.ShardWritable{}})
			return
		}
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
	if _, restarts := s.broker.Restart(h.Code); !restarts {
		return
	}
	files.DropPageCache(filepath.Join(s.dirs.Home().Root(), storeDir(event.MetadataManager)))
	for i := range s.loops {
		if dir := s.dirOf(i); dir.Offline == "" {
			files.DropPageCache(dir.ShardPath(i))
		}
	}
}
