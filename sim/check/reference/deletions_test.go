package reference

import (
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/sim/ledger"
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

// Broker 1 has replaced broker 0 as the leader, with a log that starts at offset 0.
func TestKeeping_JudgesTheEarlierLogAfterAnUncleanElection(t *testing.T) {
	topic, replicas := event.UUID{2}, []event.NodeID{0, 1}
	for _, tt := range []struct {
		name       string
		recovering int8
		epoch      int32 // of the leader that responds
		trimmed    int64
		behind     int
	}{
		{"unclean election", 1, 0, 5, 0},
		{"never deleted", 1, 0, 4, 1},
		{"clean election", 0, 0, 5, 1},
		{"response after the election", 1, 1, 5, 1},
	} {
		m := &Model{images: appendImage(t, []*metadata.Image{metadata.New(event.UUID{1})},
			&metadata.TopicRecord{Name: "a", ID: topic},
			&metadata.PartitionRecord{Topic: topic, Replicas: replicas, ISR: replicas},
			&metadata.PartitionChangeRecord{Topic: topic, Leader: 1, ISR: replicas[1:], Recovering: tt.recovering})}
		p := &partition{
			Partition: &ledger.Partition{TP: event.TP{Topic: topic}},
			replicas:  []*replicaModel{{}, {last: &state{}, removed: true}},
		}
		p.replicas[1].noteLogStart(0, tt.trimmed)
		leader := &state{isr: replicas}
		leader.Epoch = tt.epoch
		if got := m.keeping(p, leader, 5); len(got) != tt.behind {
			t.Errorf("%s: replicas %v keep the records, want %d of them", tt.name, got, tt.behind)
		}
	}
}

// Broker 1 has left the ISR to move to another shard. An unclean election had reset its log before.
func TestKeeping_JudgesAMovedReplicaByTheEpochOfTheLeader(t *testing.T) {
	topic, replicas := event.UUID{2}, []event.NodeID{0, 1}
	m := &Model{images: appendImage(t, []*metadata.Image{metadata.New(event.UUID{1})},
		&metadata.TopicRecord{Name: "a", ID: topic},
		&metadata.PartitionRecord{Topic: topic, Replicas: replicas, ISR: replicas[:1]})}
	p := &partition{
		Partition: &ledger.Partition{TP: event.TP{Topic: topic}},
		replicas:  []*replicaModel{{}, {last: &state{}, removed: true}},
	}
	p.replicas[1].noteLogStart(0, 100)
	p.replicas[1].noteLogStart(2, 5)
	p.replicas[1].noteLogStart(2, 0)
	leader := &state{isr: replicas}
	leader.Epoch = 2

	if got := m.keeping(p, leader, 5); len(got) != 0 {
		t.Errorf("replicas %v keep the records below 5, want none", got)
	}
	if got := m.keeping(p, leader, 50); !slices.Equal(got, replicas[1:]) {
		t.Errorf("replicas %v keep the records below 50, want [1]", got)
	}
}
