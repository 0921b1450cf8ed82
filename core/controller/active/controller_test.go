package active_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/coretest/violation"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// startController returns the controller of broker 1 after the election of leader, and a valid Input for it.
func startController(leader event.NodeID, owner active.Owner) (*active.Controller, active.Input) {
	log := newMemoryLog()
	log.elect(leader)
	log.commit()
	c, in := active.New(newConfig(), owner), active.Input{Image: log.image}
	c.Start(log)
	c.Poll(in, &event.Buf{})
	return c, in
}

func TestController_ChecksPreconditions(t *testing.T) {
	var (
		c   *active.Controller
		in  active.Input
		out event.Buf
	)
	q := active.Request{From: 2, Body: createTopic("b", 1)}
	for _, entry := range []struct {
		name                         string
		needsLeader, needsRegistered bool
		call                         func()
	}{
		{"Poll", false, false, func() { c.Poll(in, &out) }},
		{"Abort", false, false, func() { c.Abort(in, event.Failure{}, &out) }},
		{"Submit", false, false, func() { c.Submit(in, q, &out) }},
		{"ErrorReply", false, false, func() { c.ErrorReply(in, q, event.Failure{}, &out) }},
		{"OnHeartbeat", false, false, func() { c.OnHeartbeat(in, 1, &event.BrokerHeartbeat{Broker: 2}) }},
		{"SubmitRegistration", true, false, func() { c.SubmitRegistration(in, q.ID, &event.RegisterBroker{}) }},
		{"ReportSizes", true, false, func() { c.ReportSizes(in, nil) }},
		{"CanStop", true, false, func() { c.CanStop(in) }},
		{"ReportLoad", true, true, func() { c.ReportLoad(in, &event.LoadReport{}) }},
		{"BeginShutdown", true, true, func() { c.BeginShutdown(in) }},
	} {
		t.Run(entry.name, func(t *testing.T) {
			expectIf := func(violated bool, number string) {
				t.Helper()
				if violated {
					violation.Expect(t, number, entry.call)
				} else {
					entry.call()
				}
			}
			c, in = startController(1, &recorder{})
			entry.call()
			in.Image = metadata.New(event.UUID{1})
			expectIf(entry.needsRegistered, "AC-3")
			in.Image = nil
			violation.Expect(t, "AC-1", entry.call)

			c, in = startController(2, &recorder{})
			expectIf(entry.needsLeader, "AC-2")

			c = active.New(newConfig(), &recorder{})
			violation.Expect(t, "AC-1", entry.call)
		})
	}
}

func TestStart_RejectsASecondCall(t *testing.T) {
	c, _ := startController(1, &recorder{})
	violation.Expect(t, "AC-1", func() { c.Start(newMemoryLog()) })
}

func TestPoll_RejectsAnImageBeyondTheLog(t *testing.T) {
	c, in := startController(1, &recorder{})
	in.Image = controller.Draft(in.Image, []metadata.Record{&metadata.NoOpRecord{}})
	violation.Expect(t, "AC-1", func() { c.Poll(in, &event.Buf{}) })
}

func TestPoll_RejectsARequestWithoutAHandler(t *testing.T) {
	c, in := startController(1, &recorder{})
	c.Submit(in, active.Request{From: 2, Body: &event.Fetch{}}, &event.Buf{})
	violation.Expect(t, "AC-4", func() { c.Poll(in, &event.Buf{}) })
}

func TestSubmit_AFullQueueTakesOnlyTheLocalRegistration(t *testing.T) {
	owner := &recorder{}
	c, in := startController(1, owner)
	owner.lines = nil
	for seq := range uint64(active.MaxQueued + 1) {
		c.Submit(in, active.Request{From: 2, ID: event.RequestID{Seq: seq}, Body: createTopic("b", 1)}, &event.Buf{})
	}
	c.SubmitRegistration(in, event.RequestID{}, registration(in.Image, 1, 0))
	want := []string{fmt.Sprint("reject request ", active.MaxQueued)}
	if !slices.Equal(owner.lines, want) || c.Queued() != active.MaxQueued+1 {
		t.Errorf("got %q and %d queued requests, want %q and %d", owner.lines, c.Queued(), want, active.MaxQueued+1)
	}
}

// AC-7: the status of self-healing ends with the leadership.
func TestHealing_StartsOverInEachEpoch(t *testing.T) {
	log, c := newMemoryLog(), active.New(newConfig(), &recorder{})
	c.Start(log)
	for range 2 {
		log.elect(1)
		log.commit()
		in := active.Input{Image: log.image}
		c.Poll(in, &event.Buf{})
		if status, _ := c.Healing(); status != nil {
			t.Errorf("epoch %d: got %+v before a load report, want no status", log.leader.Epoch, status)
		}
		c.ReportLoad(in, &event.LoadReport{})
		c.Poll(in, &event.Buf{})
		if status, _ := c.Healing(); status == nil {
			t.Errorf("epoch %d: got no status after a load report, want that of a pass", log.leader.Epoch)
		}
	}
}
