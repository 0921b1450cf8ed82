package node

import (
	"cmp"
	"path/filepath"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/files"
)

// reportFailedStores renews the conditions of the stores that have failed a write.
func (s *Server) reportFailedStores() {
	first := s.counters.Workers[0].Read()
	report := func(path string, inaccessible bool) {
		switch r := first.Reopen; {
		case r.Refusal == "" && inaccessible:
			s.conditions.Report(finding.FileInaccessible, path,
				"the store accepts no writes until it can reach its files")
		case r.Refusal == "" && !r.Count.KeepsFailing():
			s.conditions.Report(finding.StoreReadOnly, path, "a write has failed")
		default:
			s.conditions.Clear(finding.StoreReadOnly, path)
			s.conditions.Report(finding.StoreFailed, path, cmp.Or(r.Refusal, "it has failed several times in a row"))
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
		server.conditions.Clear(finding.FileInaccessible, path)
	} else {
		server.conditions.Report(finding.FileInaccessible, path, "cannot read "+now.File.Path())
	}
}

// offlineCheckInterval is the time between the tests of an offline directory.
const offlineCheckInterval = time.Second

// awaitDirectory tells the core when an offline directory has returned.
func (s *Server) awaitDirectory(hasReturned func() bool) {
	for sleep(s.state.halt, offlineCheckInterval) {
		if hasReturned() {
			s.log.Info("an offline data directory is usable again")
			s.enqueue(event.Event{Kind: event.KindMessage, To: event.MetadataManager, Body: &event.ShardWritable{}})
			return
		}
	}
}

// registeredID returns the ID with which the halted broker has registered a store, or zero. It knows the stores that
// this run has created, and does not need the disk.
func (s *Server) registeredID(_ string, m event.Machine) event.UUID {
	if !s.isReady() { // The registration may be that of an earlier run.
		return event.UUID{}
	}
	return registeredIn(s.broker.Image(), event.NodeID(s.config.NodeID), m)
}

// registeredIn returns the ID of a store in the registration of node, or zero. im may be nil.
func registeredIn(im *metadata.Image, node event.NodeID, m event.Machine) event.UUID {
	if im == nil {
		return event.UUID{}
	}
	i := 0
	if m.Role == event.RoleShard {
		i = 1 + int(m.Index)
	}
	me := im.Broker(node)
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
