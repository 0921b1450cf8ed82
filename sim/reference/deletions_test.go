package reference

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/replica"
)

func TestOpenDeletions_StandForTheHighWatermarksDuringTheRequest(t *testing.T) {
	s := &state{}
	s.Role, s.Tier.Active, s.Flushed = replica.Leader, true, 100
	r := &replicaModel{partition: &partition{}, states: []*state{s}}
	var open openDeletions
	step := func(hw int64, body event.Body, effects ...event.Effect) {
		s.HW = hw
		open.onStep(&event.Event{Body: body}, effects, func(event.TP) *replicaModel { return r })
	}

	request := &event.ShardDeleteRecords{
		TP: []event.TP{{}}, Items: []event.DeleteRecordsPartition{{Offset: event.HighWatermark}},
	}

	step(8, nil)
	step(16, request)
	step(20, nil, event.Effect{Body: &event.ShardDeletedRecords{}})
	step(32, nil)
	step(40, request)
	step(40, &event.CancelRequest{})
	step(48, nil)
	if want := []int64{16, 20, 40}; !slices.Equal(r.deletions, want) {
		t.Errorf("the leader may delete up to %v, want %v", r.deletions, want)
	}
}
