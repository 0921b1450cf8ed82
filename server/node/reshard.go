package node

import (
	"log/slog"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/metrics"
)

// validateBeforeReshard validates the data directory with its current shard count rather than the target. After an
// interrupted resharding it can check only the metadata store; resharding validates the rest.
func (s *Server) validateBeforeReshard(hard store.HardState, shards int, needsReshard bool) error {
	root := s.dirs.Home().Root()
	switch {
	case !needsReshard:
		return s.validateDataDir(shards)
	case hard.ReshardTo != 0:
		return s.validateDataDir(0)
	}
	if err := s.validateDataDir(recordedShards(hard)); err != nil {
		return err
	}
	for i := range recordedShards(hard) {
		m := event.Machine{Role: event.RoleShard, Index: uint8(i)}
		if err := files.CheckSameVolume(root, m); err != nil {
			return dataDirError("cannot change the shard count from %d to %d: %v. Start with --shards %d or without "+
				"%s, or move all shard directories to one volume",
				recordedShards(hard), shards, err, recordedShards(hard), config.Shards)
		}
	}
	return nil
}

// reshard changes the data directory's shard count. It first finishes any interrupted resharding to a different
// count.
func (s *Server) reshard(shards int, stop <-chan struct{}) error {
	for {
		hard, err := readMetadataHardState(s.dirs.Home().Root())
		if err != nil {
			return err
		}
		if !broker.NeedsReshard(hard, shards) {
			s.reshardQueue.Store(nil) // no resharding I/O is in flight any more
			return nil
		}
		c, err := s.brokerConfig(shards)
		if err != nil {
			return err
		}
		for i := range c.Shards {
			c.Shards[i].Alloc = s.buffers[0].Alloc // One loop runs all stores, and releases their buffers.
		}
		m, err := broker.NewReshard(c, hard)
		if err != nil {
			return dataDirError("%v", err)
		}
		if err := s.checkSpaceForReshard(hard, c.Shards); err != nil {
			return err
		}
		began := time.Now()
		halted := s.runReshard(m, hard.ReshardTo != 0, stop)
		select {
		case <-stop:
			return &Halted{
				Code: event.HaltClean, Text: "shutdown requested during resharding: the next start will resume it",
			}
		default:
		}
		if halted.Code != event.HaltClean {
			return halted
		}
		from, to := m.Shards()
		moved, _ := m.Progress()
		s.log.Info("resharding finished", "from", from, "to", to, "moved", moved, "took",
			time.Since(began).Round(time.Millisecond))
	}
}

// checkSpaceForReshard refuses to begin a reshard whose added shards could not start. The way back would need a broker
// that has started with them.
func (s *Server) checkSpaceForReshard(hard store.HardState, shards []store.Config) error {
	free, _, err := s.dirs.Home().Space()
	if err != nil || hard.ReshardTo != 0 {
		return err
	}
	from := recordedShards(hard)
	if need := spaceForAddedShards(from, shards); free < need {
		return dataDirError("cannot change the shard count from %d to %d: the added shards and the reserves need %d "+
			"bytes, and %s has %d free. Make room, or start with %s=%d",
			from, len(shards), need, s.dirs.Home().Root(), free, config.Shards, from)
	}
	return nil
}

// spaceForAddedShards returns the free bytes that a reshard needs. If the disk has been full, the existing stores first
// take back the least reserve with which they run, so that counts for them too.
func spaceForAddedShards(from int, shards []store.Config) int64 {
	if len(shards) <= from {
		return 0
	}
	const controlFileBytes = 1 << 20
	stores := int64(len(shards) + 1) // with the metadata store, whose reserve is smaller
	return int64(len(shards)-from)*2*shards[0].ChunkSize + stores*(shards[0].DiskReserve/4+controlFileBytes)
}

// runReshard runs m to completion on an event loop without connections.
func (s *Server) runReshard(m *broker.Reshard, resumed bool, stop <-chan struct{}) *Halted {
	defer s.recoverFatal()
	from, to := m.Shards()
	t := &reshardLogger{Reshard: m, log: s.log.With("from", from, "to", to)}
	t.log.Info("resharding started", "resumed", resumed)
	q := newQueue()
	s.reshardQueue.Store(q)
	l := &loop{
		machine: t, disk: s.disk, buffers: s.buffers[0], clients: newConnGroup(s.returnBuffers), queue: q,
		clock: newClock(), state: newRunState(1), stats: loopStats{counters: &metrics.Worker{}, unmonitored: true},
		trace: &trace{}, onPanic: s.recoverFatal, audit: auditLog{log: s.log},
	}
	l.loops = []*loop{l}
	over := make(chan struct{})
	defer close(over)
	go func() {
		select {
		case <-stop:
			q.push(event.Event{Kind: event.KindStop})
		case <-over:
		}
	}()
	l.run()
	return l.state.reason()
}

// progressInterval is how often resharding logs its progress.
const progressInterval = 5 * time.Second

// reshardLogger wraps the resharding state machine and logs its progress.
type reshardLogger struct {
	*broker.Reshard
	log      *slog.Logger
	loggedAt time.Time
	planned  bool
}

// Step implements stateMachine.
func (t *reshardLogger) Step(ev *event.Event, out *event.Buf) {
	t.Reshard.Step(ev, out)
	due := time.Since(t.loggedAt) > progressInterval
	switch moved, total := t.Progress(); {
	case total > 0 && (!t.planned || due):
		t.planned, t.loggedAt = true, time.Now()
		t.log.Info("resharding in progress", "moved", moved, "partitions", total)
	case due && t.RetainedBytes() > 0:
		t.loggedAt = time.Now()
		t.log.Info("resharding is copying retained journal chunks", "remaining_bytes", t.RetainedBytes())
	}
}
