package coordinators

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coretest/coordinatortest"
	"github.com/highwater-log/highwater/core/event"
)

// counter is a coordinator whose state is the number of its records.
type counter struct{ records int }

func (*counter) Loaded()                  {}
func (*counter) Handle(*coordinator.Call) {}
func (c *counter) View(string) int        { return c.records }

func (c *counter) Replay(_, _ []byte) error {
	c.records++
	return nil
}

// Three timers fire in one tick, and a batch ends after the second. A successor can load the state after the second
// timer, but not the state after the first.
func TestReplayWrites_AddsTheStateAtTheEndOfABatch(t *testing.T) {
	const key = "key"
	h := coordinatortest.New(func(*coordinator.Partition) coordinator.State { return &counter{} })
	p := slices.Collect(h.Runtime.Loaded())[0]
	s := &shadow{Shadow: h.Runtime.NewShadow()}
	c := &checker{process: &process{shadows: map[workerPartition]*shadow{{tp: p.TP()}: s}}}
	stored := &storedViews[int]{writer: p, versions: map[string][]version[int]{}}

	for range 3 {
		p.Schedule(&coordinator.Timer{}, 0, func() { p.Write([]byte(key), make([]byte, coordinatortest.MaxBatch/8)) })
	}
	var out event.Buf
	h.Runtime.Step(&event.Event{Kind: event.KindTick, Now: event.Second}, &out)
	stored.add(p, key, 3)
	c.noteChange(p, key, 0)

	for attempt := range 2 {
		replayWrites(c, p, out.Effects(), stored)
		var got []int
		for _, v := range stored.possible(key) {
			got = append(got, v.view)
		}
		if want := []int{0, 2, 3}; !slices.Equal(got, want) {
			t.Fatalf("after attempt %d of the write, the possible states are %d, want %d", attempt, got, want)
		}
	}
	stored.committed = 3
	if got := stored.possible(key); len(got) != 1 || got[0].view != 3 {
		t.Errorf("after the step is committed, the possible states are %v, want only the last", got)
	}
}
