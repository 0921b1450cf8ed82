package backup

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// slowNetwork lets every fetch time out that asks for more than limit bytes.
type slowNetwork struct {
	*script
	limit int32
}

func (n slowNetwork) Call(calls []Call) ([]event.MirrorResult, error) {
	tooLarge := func(c Call) bool {
		fetch, ok := c.Request.(*event.Fetch)
		return ok && fetch.MaxBytes > n.limit
	}
	if !slices.ContainsFunc(calls, tooLarge) {
		return n.script.Call(calls)
	}
	n.now += 2 * event.Second
	return slices.Repeat([]event.MirrorResult{{Error: "no response"}}, len(calls)), nil
}

func TestCopier_AsksForLessAfterATimeout(t *testing.T) {
	s := newScript(t)
	s.process(1, 10, 1)
	cfg := Config{FetchBytes: 1 << 20, RetryFor: 60 * event.Second}
	if err := NewCopier(slowNetwork{s, 100 << 10}, cfg, new(Snapshot)).Run(); err != nil {
		t.Fatal(err)
	}
}

// A leader returns no records for ten minutes, which is far longer than Config.RetryFor.
func TestCopier_WaitsOnlyForALeaderThatDefersItsReads(t *testing.T) {
	for _, deferred := range []bool{true, false} {
		s := newScript(t)
		s.process(1, 10, 1)
		s.change = func(_, reply event.Body) {
			fetched, ok := reply.(*event.FetchReply)
			if !ok || s.now > 600*event.Second {
				return
			}
			s.now += event.Second / 2
			for i := range fetched.Partitions {
				fetched.Partitions[i].Records = nil
				fetched.Partitions[i].Deferred = deferred
			}
		}
		snapshot := new(Snapshot)
		err := NewCopier(s, Config{FetchBytes: 1 << 20, RetryFor: 60 * event.Second}, snapshot).Run()
		if complete := err == nil && len(snapshot.Missing) == 0; complete != deferred {
			t.Errorf("deferred=%t: got the error %v and the omissions %v, want a complete backup only if deferred",
				deferred, err, snapshot.Missing)
		}
	}
}
