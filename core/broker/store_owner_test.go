package broker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestStoreOwner_DetectsUnreportedWork(t *testing.T) {
	w := newWorld(t)
	w.start()
	w.create("a", 1)
	w.run(func() bool { return len(w.completions) == 0 })
	s := w.broker.Shard(0)
	if s.NeedsEndTurn() || w.broker.manager.NeedsEndTurn() {
		t.Fatal("an idle broker reports work for the end of the turn")
	}

	w.step(event.Event{Kind: event.KindRequest, More: true, RequestID: event.RequestID{Conn: 9}, Body: &event.Produce{
		Acks: 1, TimeoutMs: 1000, Partitions: []event.ProducePartition{{Name: "a", Batch: batch("x")}},
	}})
	if !s.NeedsEndTurn() {
		t.Fatal("a shard with a staged batch reports no work for the end of the turn")
	}

	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, "K-5") {
			t.Errorf("got panic %q for the staged batch, want a violation of K-5", got)
		}
	}()
	o := storeOwner{machine: s}
	o.checkIdle(&event.Event{Kind: event.KindTick, Now: w.now}, new(event.Buf))
}
