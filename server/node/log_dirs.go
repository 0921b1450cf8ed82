package node

import (
	"context"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/diskloop"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/logdirs"
	"github.com/highwater-log/highwater/server/metrics"
)

func (s *Server) openDirs() (*logdirs.Set, error) {
	return logdirs.Open(logdirs.Config{
		Paths: s.config.DataDirs(), Metadata: s.config.MetadataDir, Node: event.NodeID(s.config.NodeID),
		Member: s.hasOtherVoters(), Log: s.log,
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
		if err := s.dirs.Confirm(); err != nil {
			s.log.Warn("cannot update the marker files of the data directories", "error", err)
		}
	case <-s.state.halt:
	}
}

// prepareRestart reports whether the broker can continue with a new metadata store.
func (s *Server) prepareRestart(h *Halted) (restart bool, err error) {
	switch fault := s.broker.MetadataFault(); {
	case !s.hasOtherVoters() || s.dirs.RecoveryEpoch() != 0:
	case fault == broker.MetadataDamaged:
		err = s.dirs.DiscardMetadata(h.Text)
		restart = err == nil
	case fault == broker.MetadataUnwritable:
		restart = s.dirs.Several()
	}
	return restart, err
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
