package coordinator_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coretest/coordinatortest"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// register stores one string. DeleteGroup sets it to the group ID, DescribeGroup reads it, and other calls wait.
type register struct {
	p     *coordinator.Partition
	value string
}

func (r *register) Loaded() {}

func (r *register) Replay(_, value []byte) error {
	r.value = string(value)
	if r.value == "unreadable" {
		return errors.New("bad value")
	}
	return nil
}

func (r *register) Handle(c *coordinator.Call) {
	if f := r.p.Unwritable(); f.Code != event.CodeNone {
		r.p.ReplyNow(c, c.Request.ErrorReply(f))
		return
	}
	switch req := c.Request.(type) {
	case *event.DeleteGroup:
		r.value = string(req.GroupID)
		r.p.Write([]byte("k"), []byte(r.value))
		r.p.Reply(c, &event.GroupReply{})
	case *event.DescribeGroup:
		if req.GroupID == "confirmed" {
			r.p.ConfirmLeader()
		}
		r.p.Reply(c, &event.DescribeGroupReply{State: r.value})
	}
}

type harness struct{ *coordinatortest.Harness }

func newHarness() harness {
	return harness{coordinatortest.New(func(p *coordinator.Partition) coordinator.State { return &register{p: p} })}
}

func (h harness) set(v string) *coordinatortest.Result {
	return h.Call(&event.DeleteGroup{GroupID: event.GroupID(v)})
}

func (h harness) get() *coordinatortest.Result { return h.Call(&event.DescribeGroup{}) }

// expect compares the results, as error codes followed by values, and the values in the log.
func (h harness) expect(t *testing.T, want string, results ...*coordinatortest.Result) {
	t.Helper()
	got := ""
	for _, r := range results {
		switch r := r.Reply.(type) {
		case *event.GroupReply:
			got += fmt.Sprintf("%d ", r.Code)
		case *event.DescribeGroupReply:
			got += fmt.Sprintf("%d%s ", r.Code, r.State)
		default:
			got += "waiting "
		}
	}
	got += "log="
	for _, r := range h.Records() {
		got += string(r.Value)
	}
	if got != want {
		t.Fatalf("got %q, want %q", got, want)
	}
}

// CO-3
func TestRuntime_ResponsesWaitForCommit(t *testing.T) {
	h := newHarness()
	h.Paused = true
	a, read, b, c := h.set("a"), h.get(), h.set("b"), h.set("c")
	h.expect(t, "waiting waiting waiting waiting log=", a, read, b, c)
	h.Paused = false
	h.Advance(0)
	h.expect(t, "0 0a 0 0 log=abc", a, read, b, c)
	if len(h.Log) != 2 {
		t.Errorf("got %d batches, want the two later writes to share the second", len(h.Log))
	}
}

// CO-6. The write that is in flight may have been replicated before the reads arrived, so it does not count.
func TestRuntime_ConfirmLeader(t *testing.T) {
	h := newHarness()
	confirm := func() *coordinatortest.Result { return h.Call(&event.DescribeGroup{GroupID: "confirmed"}) }
	h.Paused = true
	a, first, second := h.set("a"), confirm(), confirm()
	h.Paused = false
	h.Advance(0)
	h.expect(t, "0 0a 0a log=a", a, first, second)
	if len(h.Log) != 2 || len(h.Records()) != 2 {
		t.Errorf("got %d batches and %d records, want the reads to share one tombstone", len(h.Log), len(h.Records()))
	}
	h.Failure = event.CodeRequestTimedOut
	h.expect(t, "0a 15 log=a", h.get(), confirm())
}

// CO-4
func TestRuntime_FailedWritesAreRetriedInOrder(t *testing.T) {
	for code, want := range map[event.Code]string{
		event.CodeNotEnoughReplicas: "15 15 15 0b log=ab",
		event.CodeKafkaStorageError: "16 16 16 0b log=ab",
		event.CodeRequestTimedOut:   "15 15 15 0b log=aab",
	} {
		h := newHarness()
		h.Paused = true
		a, b := h.set("a"), h.set("b")
		h.Paused, h.Failure = false, code
		h.Advance(0)
		refused := h.set("c")
		h.Failure = 0
		h.Advance(event.Second)
		h.expect(t, want, a, b, refused, h.get())
	}
}

// CO-1, CO-2, CO-4
func TestRuntime_NewEpochDiscardsUncommittedState(t *testing.T) {
	h := newHarness()
	h.set("a")
	h.Paused = true
	lost, parked := h.set("b"), h.Call(&event.Heartbeat{})
	h.Reload()
	h.Paused, h.Failure = false, event.CodeOffsetNotAvailable
	h.Advance(event.Second)
	early := h.get()
	h.Failure = 0
	h.Advance(event.Second)
	h.expect(t, "16 16 14 0a log=a", lost, parked, early, h.get())
	h.Apply(&metadata.RemoveTopicRecord{Topic: h.Image.TopicNamed(metadata.OffsetsTopic).ID})
	h.expect(t, "16 log=a", h.get())
}

func TestRuntime_UnreadableRecordStopsLoading(t *testing.T) {
	h := newHarness()
	h.set("unreadable")
	h.Reload()
	h.expect(t, "15 log=unreadable", h.get())
}

func TestRuntime_BacklogAndBatchesAreBounded(t *testing.T) {
	h := newHarness()
	h.Paused = true
	accepted := 0
	for h.set(strings.Repeat("x", 5000+accepted%2*25_000)).Reply == nil {
		accepted++
		if accepted > 20 {
			t.Fatal("writes are still accepted")
		}
	}
	h.Paused = false
	h.Advance(0)
	oversized := slices.ContainsFunc(h.Log, func(b record.Batch) bool { return len(b) > coordinatortest.MaxBatch })
	if got := len(h.Records()); got != accepted || oversized {
		t.Errorf("got %d of %d records; oversized batch: %v", got, accepted, oversized)
	}
}
