package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/diskloop"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/files/logdirs"
	"github.com/highwater-log/highwater/server/metrics"
)

// reportDirs renews the conditions of the data directories and shards.
func (s *Server) reportDirs() {
	s.reportFailedStores()
	s.reportOfflineDirs()
	for _, path := range s.dirs.Unused() {
		s.conditions.Report(finding.DirectoryUnused, path, "it has no shard")
	}
	for i, w := range s.counters.Workers {
		if reason := w.Read().Shard.Unrecoverable; reason != "" {
			s.conditions.Report(finding.ShardDamaged, new(s.dirOf(i)).ShardPath(i), reason)
		}
	}
}

// reportOfflineDirs reports each directory that was unusable at startup, and each shard that has gone offline since.
// Neither needs to have replicas, because self-healing replaces those.
func (s *Server) reportOfflineDirs() {
	var me *metadata.Broker
	if im := s.Image(); im != nil && s.isReady() {
		me = im.Broker(event.NodeID(s.config.NodeID))
	}
	for _, d := range s.dirs.Dirs() {
		problem := d.Offline
		if problem == "" && me != nil && slices.ContainsFunc(d.Shards, me.IsShardOffline) {
			problem = "a shard in it is offline"
		}
		s.setCondition(finding.DiskOffline, cmp.Or(d.Path, fmt.Sprint("shards ", d.Shards)), problem)
	}
}

func (s *Server) openDirs(o *Options) (*logdirs.Set, error) {
	return logdirs.Open(logdirs.Config{
		Paths: s.config.DataDirs(), Metadata: s.config.MetadataDir, Node: event.NodeID(s.config.NodeID),
		Member: s.hasOtherVoters(), Log: s.log, Known: o.KnownStores,
		Connections:  int(s.config.Int64(config.MaxConns)),
		KeepsFailing: o.Restart.Reopens.KeepsFailing(), RetryMetadata: o.Restart.RetryMetadata,
	})
}

func (s *Server) openDiskLoop(dir *files.Dir) (diskloop.Loop, error) {
	watch := &diskloop.Watch{}
	l, err := diskloop.Open(s.config.DiskLoop, dir, s.log, func(ev event.Event) {
		watch.Complete(ev.IO)
		s.deliverCompletion(ev)
	}, s.recoverFatal)
	if err != nil {
		return nil, err
	}
	s.disks = append(s.disks, watchedDisk{dir.Root(), watch})
	return watch.Wrap(l), nil
}

func (s *Server) hasOtherVoters() bool {
	return slices.ContainsFunc(s.config.Quorum, func(v event.Voter) bool { return int32(v.Node) != s.config.NodeID })
}

// confirmDirs waits until the broker is ready, and then records that it uses its directories.
func (s *Server) confirmDirs() {
	select {
	case <-s.state.ready:
	case <-s.state.halt:
		return
	}
	s.saveClusterRecord()
	for delay := pollInterval; ; delay = min(2*delay, time.Minute) {
		im := s.Image()
		assigned := im == nil || im.RequiredShards(event.NodeID(s.config.NodeID)) > 0
		err := s.dirs.Confirm(assigned)
		if err == nil {
			return
		}
		s.log.Warn("cannot update the marker files of the data directories", "error", err)
		if !sleep(s.state.halt, delay) {
			return
		}
	}
}

// prepareRestart sets aside what the core has given up, and returns how to start the next broker, or nil.
func (s *Server) prepareRestart(h *Halted) (_ *broker.Restart, err error) {
	r, ok := s.broker.Restart(h.Code)
	if !ok {
		return nil, nil
	}
	if len(r.SaveLogs) > 0 {
		h.Text = "the metadata lacks partitions that this broker has"
	}
	for _, shard := range r.DiscardShards {
		err = errors.Join(err, s.discardShard(shard))
		h.Text = fmt.Sprintf("shards %v are damaged", r.DiscardShards)
	}
	if r.DiscardMetadata {
		err = s.dirs.DiscardMetadata(h.Text)
		h.Text = "the metadata store is damaged"
	}
	// After an error of the system, the next broker finds the same damage and tries again.
	if _, mayPass := errors.AsType[syscall.Errno](err); s.stopping.Load() || err != nil && !mayPass {
		return nil, err
	}
	h.Text = cmp.Or(h.Text, "a store may be usable again")
	return &r, err
}

// saveLogs copies logs out of their shards before the broker opens those and deletes the logs.
func (s *Server) saveLogs(logs []broker.UnknownLog) error {
	byShard := map[int][]event.TP{}
	for _, l := range logs {
		byShard[l.Shard] = append(byShard[l.Shard], l.TP)
	}
	for shard, tps := range byShard {
		saved, err := s.dirs.SaveLogs(shard, tps)
		for _, path := range saved {
			s.log.Warn("set aside a replica that the metadata lacks: see docs/operating/quorum-recovery.md",
				"path", path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// discardShard sets a damaged store aside, unless it is not the one that the broker registered. The core cannot tell,
// because it learns the ID of a store only by opening it.
func (s *Server) discardShard(shard int) error {
	m, dir := event.Machine{Role: event.RoleShard, Index: uint8(shard)}, s.dirOf(shard)
	small, err := files.ReadStoreWithoutJournal(dir.Path, m)
	if err != nil {
		return wrapReadError(err)
	}
	me := s.broker.Image().Broker(event.NodeID(s.config.NodeID))
	for _, id := range store.Examine(small).Directories {
		if me == nil || slices.Index(me.Directories, id) != 1+shard {
			return fmt.Errorf("%s is damaged and belongs to another shard or broker, so it was not rebuilt. Restore "+
				"this broker's %s directory, or run `highwater storage replace %s --shard %d`",
				dir.ShardPath(shard), storeDir(m), quote.Shell(dir.Path), shard)
		}
	}
	return s.dirs.DiscardShard(shard)
}

// removeDiscardedShards deletes each damaged store that was set aside, once it is no longer a useful copy.
func (s *Server) removeDiscardedShards() {
	for shards := s.dirs.Discarded(); len(shards) > 0 && sleep(s.state.halt, pollInterval); {
		shards = slices.DeleteFunc(shards, func(shard int) bool {
			if !s.mayRemoveDiscarded(shard) {
				return false
			}
			if err := s.dirs.RemoveDiscarded(shard); err != nil {
				s.log.Warn("cannot delete the damaged store of a rebuilt shard", "shard", shard, "error", err)
			} else {
				s.log.Info("deleted the damaged store of a rebuilt shard", "shard", shard)
			}
			return true
		})
	}
}

// mayRemoveDiscarded reports whether each partition of a shard is fully in sync. If the disk is nearly full, so that
// the rebuild needs the space, it is enough that another broker leads the partition.
func (s *Server) mayRemoveDiscarded(shard int) bool {
	im, node := s.Image(), event.NodeID(s.config.NodeID)
	if im == nil || im.Broker(node).IsShardOffline(shard) {
		return false
	}
	free, size := s.DirSpace(s.dirOf(shard).Path)
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			here := slices.Contains(p.Replicas, node) && int(im.Broker(node).ShardOf(t.ID, p)) == shard
			ledElsewhere := p.Leader != metadata.NoLeader && p.Leader != node
			if here && len(p.ISR) < len(p.Replicas) && (!ledElsewhere || size <= 0 || free > size/10) {
				return false
			}
		}
	}
	return true
}

// resolveCordoned converts cordoned.log.dirs to the absolute paths that the core knows, and checks it against log.dirs.
func resolveCordoned(c *config.Config) error {
	value := c.Value(metadata.CordonedDirs)
	if value == "" {
		return nil
	}
	value = strings.Join(absolutePaths(strings.Split(value, ",")), ",")
	c.Adjust(metadata.CordonedDirs, value)
	if reason := metadata.CheckCordoned(value, absolutePaths(c.DataDirs())); reason != "" {
		return errors.New(strings.TrimSuffix(reason, "."))
	}
	return nil
}

// absolutePaths converts paths in place. It keeps "*", and a path that opening the directory will reject.
func absolutePaths(paths []string) []string {
	for i, path := range paths {
		if abs, err := filepath.Abs(path); err == nil && path != "*" {
			paths[i] = abs
		}
	}
	return paths
}

// DataDir returns the absolute paths of the data directories, separated by commas.
func (s *Server) DataDir() string {
	var paths []string
	for _, d := range s.dirs.Dirs() {
		paths = append(paths, d.Path)
	}
	return strings.TrimSuffix(strings.Join(paths, ","), ",")
}

func (s *Server) dirOf(shard int) event.LogDir {
	dirs := s.dirs.Dirs()
	return dirs[slices.IndexFunc(dirs, func(d event.LogDir) bool { return slices.Contains(d.Shards, shard) })]
}

// hasWorkingDir reports whether the broker has several directories, and can still write to a shard.
func (s *Server) hasWorkingDir() bool {
	return s.dirs.Several() &&
		slices.ContainsFunc(s.counters.Workers, func(w *metrics.Worker) bool { return !w.Read().Shard.Store.ReadOnly })
}

// DirSpace implements api.Host.
func (s *Server) DirSpace(path string) (free, size int64) {
	call, _ := s.spaceCalls.LoadOrStore(path, &blocking.Call[[2]int64]{})
	space, finished := call.(*blocking.Call[[2]int64]).Do(context.Background(), spaceTimeout, func() [2]int64 {
		s.closing.RLock()
		defer s.closing.RUnlock()
		if s.dirsClosed {
			return [2]int64{-1, -1}
		}
		free, size := s.dirs.Space(path)
		return [2]int64{free, size}
	})
	if !finished {
		return -1, -1
	}
	return space[0], space[1]
}

// diskSpace returns the free and total bytes of the fullest file system. ok is false after shutdown or if statfs fails.
func (s *Server) diskSpace() (free, size int64, ok bool) {
	for _, d := range s.dirs.Dirs() {
		if f, n := s.DirSpace(d.Path); n > 0 && (!ok || float64(f)/float64(n) < float64(free)/float64(size)) {
			free, size, ok = f, n, true
		}
	}
	return free, size, ok
}

// Level implements api.Host.
func (s *Server) Level() event.Level {
	for _, l := range s.loops {
		if im := l.image.Load(); im != nil {
			return im.Level()
		}
	}
	return 0
}
