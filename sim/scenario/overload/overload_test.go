package overload

import (
	"testing"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/load"
)

func TestAwaitsPreferredLeader(t *testing.T) {
	if awaitsPreferredLeader(nil) {
		t.Error("the overload waits for a topic that does not exist")
	}
	for leader, want := range map[event.NodeID]bool{2: false, 0: true, metadata.NoLeader: true} {
		id, replicas := event.UUID{2}, []event.NodeID{2, 0, 1}
		im := controller.Draft(metadata.New(event.UUID{1}), []metadata.Record{
			&metadata.TopicRecord{Name: "t", ID: id},
			&metadata.PartitionRecord{Topic: id, Replicas: replicas, ISR: replicas, Leader: leader},
		})
		if got := awaitsPreferredLeader(im.Topic(id)); got != want {
			t.Errorf("leader %d of the replicas %v: got %t, want %t", leader, replicas, got, want)
		}
	}
}

func TestDescribeHarm(t *testing.T) {
	const linkRate = 2000 // A leader of three replicas can commit 1,000.
	for _, tc := range []struct {
		got     load.Figures
		harmful bool
	}{
		{load.Figures{Rate: 800}, false},
		{load.Figures{Rate: 800, Shrinks: 1}, false},
		{load.Figures{Rate: 799}, true},
		{load.Figures{Rate: 1000, BelowMinISR: 1}, true},
		{load.Figures{Rate: 1000, Fencings: 1}, true},
		{load.Figures{Rate: 1000, Rejected: 1}, true},
	} {
		if problem := describeHarm(tc.got, linkRate); (problem != "") != tc.harmful {
			t.Errorf("%v: got %q, want a problem: %t", tc.got, problem, tc.harmful)
		}
	}
}
