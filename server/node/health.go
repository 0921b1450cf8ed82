package node

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/http/health"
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
		return []health.Check{health.Failed("broker", end.Error()).WithPublic("broker has halted: see its log")}
	case end != nil:
		return []health.Check{health.Failed("broker", "broker has stopped")}
	case s.stopping.Load():
		return []health.Check{health.Failed("broker",
			"broker is shutting down: writing acknowledged records to segments")}
	}
	ready, startup := s.isReady(), s.counters.Workers[0].Read().Startup
	checks := []health.Check{health.Passed("broker")}
	switch {
	case ready:
	case startup.Registered:
		checks[0] = health.Failed("broker", "assigning partitions to the shards")
	case s.record.lost != "" && startup.Waiting != "":
		checks[0] = health.Failed("broker", startup.Waiting+". "+s.record.lost)
	default:
		checks[0] = health.Failed("broker", cmp.Or(startup.Waiting, "opening the metadata log"))
	}
	for i := range s.counters.Workers {
		name := fmt.Sprintf("shard-%d", i)
		if ready || startup.Registered || i < len(startup.Recovered) && startup.Recovered[i] {
			checks = append(checks, health.Passed(name))
		} else {
			checks = append(checks, health.Failed(name, "recovery in progress"))
		}
	}
	return append(checks, s.checkDisk())
}

// InSync returns the checks of Serving, and those for the broker's replicas, its vote, the connections from other
// brokers, and what its next connection and its next start need. It may wait a second for those.
func (s *Server) InSync() []health.Check {
	ready, im := s.isReady(), s.loops[0].image.Load()
	if !ready || im == nil {
		return append(s.Serving(), health.Failed("replicas", "not started"))
	}
	checks := append(s.Serving(), checkReplicas(im, event.NodeID(s.config.NodeID)), s.checkReachable(im))
	checks = append(checks, s.checkDependencies()...)
	if s.counters.Workers[0].Read().AwaitsVote {
		return append(checks, health.Failed("vote", "the new data directory has not replaced the old one as a voter"))
	}
	return append(checks, health.Passed("vote"))
}

// checkReplicas fails while a replica on node is outside the ISR. It ignores partitions without a leader, which the
// replica cannot catch up with, and replicas that a reassignment is adding.
func checkReplicas(im *metadata.Image, node event.NodeID) health.Check {
	behind, first := 0, ""
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if p.Leader == metadata.NoLeader || !slices.Contains(p.Replicas, node) || slices.Contains(p.ISR, node) ||
				slices.Contains(p.Adding, node) {
				continue
			}
			behind++
			if first == "" {
				first = fmt.Sprintf("%s:%d", t.Name, p.Number)
			}
		}
	}
	if behind > 0 {
		count := fmt.Sprintf("%d not in sync", behind)
		return health.Failed("replicas", count+", starting with "+first).WithPublic(count)
	}
	return health.Passed("replicas")
}

// checkDisk fails if the disk cannot accept writes.
func (s *Server) checkDisk() health.Check {
	for _, c := range s.counters.Workers {
		now := c.Read()
		if now.Shard.Store.ReadOnly && !s.hasWorkingDir() || now.Metadata.ReadOnly {
			return health.Failed("disk", "disk write or flush failed: writes are rejected, reads are still served. "+
				"'highwater cluster status' shows whether the store will reopen")
		}
		full := now.Shard.Store.Full || now.Metadata.Full
		if full && !s.isReady() {
			return health.Failed("disk", "file system is full: the broker is still starting, and serves no requests. "+
				"If this lasts, remove unrelated files or enlarge the volume")
		}
		if full {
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
