package node

import (
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/http/health"
	"github.com/highwater-log/highwater/server/metrics"
)

// Liveness fails for a stalled loop, but not during recovery or after a halt.
func TestLive_DetectsStalledLoop(t *testing.T) {
	s := &Server{counters: metrics.New(3), state: newRunState(3), clock: clock{start: time.Now().Add(-time.Minute)}}
	now, _ := s.clock.read()
	for i, c := range s.counters.Workers {
		c.Publish(&metrics.Snapshot{Ready: i < 2})
	}
	s.counters.Workers[0].RecordTurn(now)
	s.counters.Workers[1].RecordTurn(now - 40*event.Second)
	checks := s.Live()
	if len(checks) != 3 || !checks[0].OK || checks[1].OK || !checks[2].OK ||
		!strings.Contains(checks[1].Reason, "no progress for 40s") {
		t.Errorf("got %+v, want only shard-1 stalled", checks)
	}
	s.state.haltAll(&Halted{Code: event.HaltDisk, Text: "a write failed"})
	for _, c := range s.Live() {
		if !c.OK {
			t.Errorf("check failed after a halt: %+v", c)
		}
	}
}

func TestServing_ReportsReason(t *testing.T) {
	s := &Server{counters: metrics.New(1), state: newRunState(1), clock: newClock()}
	for _, c := range []struct {
		then func()
		want string
	}{
		{func() {}, "recovery in progress"},
		{func() {
			waiting := broker.Startup{Waiting: "no response from 2", Recovered: []bool{true}}
			s.counters.Workers[0].Publish(&metrics.Snapshot{Startup: waiting})
			if got := health.Reasons(s.Serving()); got != "broker: no response from 2" {
				t.Errorf("a recovered broker that waits for voters reports %q", got)
			}
		}, "no response from 2"},
		{func() { s.state.markReady() }, ""},
		{func() {
			var full metrics.Snapshot
			full.Shard.Store.Full = true
			s.counters.Workers[0].Publish(&full)
		}, "file system is full"},
		{func() { s.stopping.Store(true) }, "shutting down"},
		{func() { s.state.haltAll(&Halted{Code: event.HaltDisk, Text: "a write failed"}) }, "a disk operation failed"},
	} {
		c.then()
		got := ""
		for _, check := range s.Serving() {
			got += check.Reason
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") || s.isServing() != (c.want == "") {
			t.Errorf("got reason %q, want %q; serving: %v", got, c.want, s.isServing())
		}
	}
}

// An idle loop turns often enough not to look stalled.
func TestLoop_TurnsWhenIdle(t *testing.T) {
	t.Parallel()
	m := haltingMachine(func(ev *event.Event) bool { return ev.Kind == event.KindStop })
	l := newLoop(m, &fakeDisk{})
	over := make(chan struct{})
	go func() {
		defer close(over)
		l.run()
	}()
	time.Sleep(2500 * time.Millisecond)
	now, _ := l.clock.read()
	if beat := l.stats.counters.LastTurn(); now-beat > 2*idleTurnInterval {
		t.Errorf("last turn was %s ago, want at most 2s", time.Duration(now-beat))
	}
	l.queue.push(event.Event{Kind: event.KindStop})
	<-over
	if n := l.stats.current.Turns; n < 3 || n > 10 {
		t.Errorf("got %d turns, want 3 to 10", n)
	}
}
