package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/health"
)

// stallThreshold is how long a loop may go without a turn before it counts as stalled. Turns never block.
const stallThreshold = 10 * event.Second

// Live returns one liveness check per worker, which fails if its event loop has stalled. A recovering worker always
// passes: its steps can be long, and a restart would only repeat recovery. So does a halted broker, whose process is
// about to exit.
func (s *Server) Live() []health.Check {
	now, _ := s.clock.read()
	var checks []health.Check
	for i, c := range s.counters.Workers {
		name := fmt.Sprintf("shard-%d", i)
		sinceTurn := now - c.LastTurn()
		if c.Read().Ready && !s.state.isHalted() && sinceTurn > stallThreshold {
			checks = append(checks,
				health.Failed(name, fmt.Sprintf("event loop stalled: no progress for %s. Restart the broker",
					time.Duration(sinceTurn).Round(time.Second))))
		} else {
			checks = append(checks, health.Passed(name))
		}
	}
	return checks
}

// Serving returns the readiness checks for the broker, each worker and the disk.
func (s *Server) Serving() []health.Check {
	switch end := s.state.reason(); {
	case end != nil && end.Code != event.HaltClean:
		return []health.Check{health.Failed("broker", end.Error())}
	case end != nil:
		return []health.Check{health.Failed("broker", "broker has stopped")}
	case s.stopping.Load():
		return []health.Check{health.Failed("broker",
			"broker is shutting down: writing acknowledged records to segments")}
	}
	checks := []health.Check{health.Passed("broker")}
	for i, c := range s.counters.Workers {
		name := fmt.Sprintf("shard-%d", i)
		if s.isReady() || c.Read().Ready {
			checks = append(checks, health.Passed(name))
		} else {
			checks = append(checks, health.Failed(name, "recovery in progress"))
		}
	}
	return append(checks, s.checkDisk())
}

// checkDisk fails if the disk cannot accept writes.
func (s *Server) checkDisk() health.Check {
	for _, c := range s.counters.Workers {
		now := c.Read()
		if now.Shard.Store.ReadOnly && !s.hasWorkingDir() || now.Metadata.ReadOnly {
			return health.Failed("disk", "disk write or flush failed: writes are rejected, reads are still served. "+
				"Repair or replace the disk, then restart the broker")
		}
		if now.Shard.Store.Full || now.Metadata.Full {
			return health.Failed("disk", "file system is full: produce requests are rejected, reads and deletions "+
				"are still served. Free space in the data directory")
		}
	}
	return health.Passed("disk")
}

// isServing reports whether every check of Serving passes.
func (s *Server) isServing() bool {
	return !slices.ContainsFunc(s.Serving(), func(c health.Check) bool { return !c.OK })
}

// isReady reports whether every worker has become ready.
func (s *Server) isReady() bool {
	select {
	case <-s.Ready():
		return true
	default:
		return false
	}
}
