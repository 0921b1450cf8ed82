package node

import (
	"errors"
	"fmt"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/diskloop"
)

const (
	// stopGrace is how long a shutdown continues despite a stalled disk, so that the broker can transfer its
	// leaderships and the shards on other disks can write their checkpoints.
	stopGrace = 10 * time.Second
	// releaseTimeout limits the closing of files and of the object store after the event loops have stopped.
	releaseTimeout = 30 * time.Second
	// spaceTimeout limits the wait for statfs, which blocks on a hung network file system.
	spaceTimeout = time.Second
)

var errNotReleased = errors.New("the data directories were not closed: a disk or the object store does not respond")

// watchedDisk is a data directory that has a disk loop.
type watchedDisk struct {
	path  string
	watch *diskloop.Watch
}

// problem describes the disk's oldest overdue operation, or returns "".
func (d watchedDisk) problem() string {
	if age := d.watch.Overdue(); age > 0 {
		return fmt.Sprintf("an operation has not completed for %s", age.Round(time.Second))
	}
	return ""
}

// stalledDisk returns the reason to stop waiting for a stalled disk, or nil if there is none.
func (s *Server) stalledDisk() *Halted {
	for _, d := range s.disks {
		if problem := d.problem(); problem != "" {
			return &Halted{Code: event.HaltDisk, Text: fmt.Sprintf("%s does not respond: %s. Its shards will recover "+
				"from their journals at the next start", d.path, problem)}
		}
	}
	return nil
}

// limitShutdown halts the broker if a stalled disk keeps a clean shutdown from finishing. That is as safe as a crash.
func (s *Server) limitShutdown() {
	for wait := stopGrace; sleep(s.state.halt, wait); wait = pollInterval {
		if reason := s.stalledDisk(); reason != nil {
			s.state.haltAll(reason)
		}
	}
}

// awaitRelease runs release, and returns its error unless it hangs. In that case release continues in the background,
// and the directories stay locked until it or the process ends.
func (s *Server) awaitRelease(release func() error) error {
	result := make(chan error, 1)
	go func() {
		defer s.recoverFatal()
		result <- release()
	}()
	for began := time.Now(); time.Since(began) < releaseTimeout && s.stalledDisk() == nil; {
		select {
		case err := <-result:
			return err
		case <-time.After(pollInterval):
		}
	}
	return errNotReleased
}
