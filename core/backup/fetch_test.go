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
