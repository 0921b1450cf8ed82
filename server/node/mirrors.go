package node

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/highwater-log/highwater/core/event"
	coremirror "github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/mirror"
	"github.com/highwater-log/highwater/server/mirror/standby"
	"github.com/highwater-log/highwater/server/node/peers"
)

// outbound sends a worker's requests to other brokers and, for mirrors, to other clusters.
type outbound struct {
	peers   *peers.Peers
	mirrors *mirror.Caller
}

func (s *Server) newOutbound() outbound {
	return outbound{s.peers, mirror.NewCaller(s.ctx, mirror.Config{
		Seed: InternalSeed, Dial: s.DialInternal, Recover: s.recoverFatal, MaxInflated: s.apiConfig.Codec.Inflated,
		Deliver: func(ev event.Event) { s.loops[0].queue.push(ev) },
		Schemas: func() standby.Registry {
			registry, _ := s.schemas.(standby.Registry)
			return registry
		},
	})}
}

// Send implements requestSender.
func (o outbound) Send(e *event.Effect) {
	if call, ok := e.Body.(*event.MirrorCall); ok {
		o.mirrors.Send(e.RequestID, call)
	} else {
		o.peers.Send(e)
	}
}

// mirrorWarningDelay is how long an error that is retried must last before it is logged.
const mirrorWarningDelay = 5 * time.Second

// mirrorLogger logs the errors of mirrors once, and reports them as conditions for as long as they last.
type mirrorLogger struct {
	known      map[string]mirrorError
	conditions *condition.Table
	reported   map[conditionKey]bool
}

// report replaces the conditions of the last poll with those of stats, which may be nil.
func (m *mirrorLogger) report(stats *coremirror.Stats) {
	ended := m.reported
	m.reported = map[conditionKey]bool{}
	for _, t := range cmp.Or(stats, &coremirror.Stats{}).Topics {
		c := conditionKey{finding.MirrorFailing, "mirror " + t.Mirror}
		if t.Stopped > 0 {
			c.kind = finding.MirrorStopped
		} else if !m.known[t.Topic+"\nfailing"].logged {
			continue
		}
		// The detail names no topic, because the reader may not be allowed to describe it.
		m.conditions.Report(c.kind, c.subject, fmt.Sprintf("a partition is not being copied (%s)", t.Cause))
		m.reported[c] = true
		delete(ended, c)
	}
	for c := range ended {
		m.conditions.Clear(c.kind, c.subject)
	}
}

type mirrorError struct {
	since  time.Time
	logged bool
}

func (m *mirrorLogger) poll(log *slog.Logger, stats *coremirror.Stats, now time.Time) {
	defer m.report(stats)
	previous := m.known
	m.known = nil
	if stats == nil {
		return
	}
	m.known = map[string]mirrorError{}
	due := func(key string, delay time.Duration) bool {
		e, known := previous[key]
		if !known {
			e.since = now
		}
		m.known[key] = mirrorError{e.since, e.logged || now.Sub(e.since) >= delay}
		return m.known[key].logged && !e.logged
	}
	for _, x := range stats.Mirrors {
		for _, problem := range x.Problems {
			if due(x.Name+" "+problem, mirrorWarningDelay) {
				log.Warn("mirror is incomplete", "mirror", x.Name, "reason", problem)
			}
		}
	}
	for _, t := range stats.Topics {
		attrs := []any{"mirror", t.Mirror, "topic", t.Topic, "partition", t.Partition, "reason", t.Reason}
		if t.Stopped > 0 && due(t.Topic+"\nstopped", 0) {
			log.Error("mirroring has stopped: see highwater mirror status for the remedies", attrs...)
		} else if t.Stopped == 0 && t.Failing > 0 && due(t.Topic+"\nfailing", mirrorWarningDelay) {
			log.Warn("mirroring is failing, and is being retried", attrs...)
		}
	}
}
