package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// leadCopy starts a leader epoch of topic 1.
func (r *harness) leadCopy(epoch int32, state event.CopyState, truncation event.Truncation) {
	r.epoch = epoch
	r.partitionEpoch++
	a := r.assignment(1)
	a.Copy, a.Truncation = state, truncation
	m := &event.ShardAssign{Full: true, BrokerEpoch: r.broker, Assign: []event.Assignment{a}}
	r.step(event.Event{Kind: event.KindMessage, From: event.MetadataManager, Body: m})
	r.drainIO()
}

func TestEpochOfTheSource_EndsWithTheSharedRecords(t *testing.T) {
	r := newHarness(t)
	r.boot()
	for i, step := range []struct {
		epoch, promoted int32
		truncation      event.Truncation
		want            int64
	}{
		{epoch: 100, want: 1},
		{epoch: 101, want: 2},
		{epoch: 200, promoted: 200, want: 2},
		{epoch: 201, promoted: 200, truncation: event.Truncation{Epoch: 201, LastEpoch: 200, Offset: 3}, want: 3},
	} {
		r.leadCopy(step.epoch, event.CopyState{FirstEpoch: 100, PromotedEpoch: step.promoted}, step.truncation)
		r.produceAs(-1, 0, event.CodeNone, int64(i))
		for epoch, want := range map[int32]int64{3: step.want, 100: 1} {
			got := r.s.findEpochEnd(partitionOf(1), &event.EpochPartition{CurrentEpoch: -1, Epoch: epoch})
			if got.Epoch != epoch || got.End != want {
				t.Errorf("in epoch %d: got %+v for epoch %d, want the end %d", step.epoch, got, epoch, want)
			}
		}
	}
}

func TestProducer_MayJumpOnceAfterAFailback(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.leadCopy(10, event.CopyState{}, event.Truncation{})
	r.produceAs(1, 0, event.CodeNone, 0)
	r.produceAs(1, 50, event.CodeOutOfOrderSequence, -1)

	r.leadCopy(11, event.CopyState{}, event.Truncation{Epoch: 11, LastEpoch: 10, Offset: 1})
	r.produceAs(1, 0, event.CodeNone, 0)
	r.produceAs(1, 50, event.CodeNone, 1)
	r.produceAs(1, 49, event.CodeOutOfOrderSequence, -1)
	r.produceAs(1, 60, event.CodeOutOfOrderSequence, -1)
	r.produceAs(1, 51, event.CodeNone, 2)
}
