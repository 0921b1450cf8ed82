package healing

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

type ids = []event.NodeID

var topicID = event.UUID{2}

// imageOf returns the metadata of four brokers, of which broker 0 has the given registration, and of one topic.
func imageOf(first metadata.RegisterBrokerRecord, partitions ...metadata.PartitionRecord) *metadata.Image {
	records := []metadata.Record{&first, &metadata.TopicRecord{Name: "t", ID: topicID}}
	for id := range event.NodeID(3) {
		records = append(records, &metadata.RegisterBrokerRecord{Broker: 1 + id})
	}
	for number, p := range partitions {
		p.Topic, p.Partition = topicID, int32(number)
		records = append(records, &p)
	}
	return controller.Draft(metadata.New(event.UUID{1}), records)
}

// Broker 0 is lost, and broker 3 is the only spare for partition 0. Disks have 1,000 bytes, of which the controller may
// fill 850, and each log has 100.
func TestState_Unhealed(t *testing.T) {
	lost := metadata.PartitionRecord{Replicas: ids{0, 1, 2}, ISR: ids{1, 2}, Leader: 1}
	healed := metadata.PartitionRecord{Replicas: ids{3, 1, 2}, ISR: ids{1, 2, 3}, Leader: 1}
	// The operator's move to the spare cannot end, because it also adds the lost broker.
	copying := metadata.PartitionRecord{Replicas: ids{1, 0, 3}, ISR: ids{1}, Adding: ids{0, 3}, Leader: 1}
	type partitions = []metadata.PartitionRecord
	const keeps = "keeps its replica on the lost broker 0"
	for name, tc := range map[string]struct {
		partitions partitions
		edit       func(*state)
		want       string
	}{
		"replaced":             {partitions{healed}, func(*state) {}, ""},
		"not replaced":         {partitions{lost}, func(*state) {}, keeps},
		"the log just fits":    {partitions{lost}, func(s *state) { s.hosts[3].disks[0].used = 750 }, keeps},
		"the log does not fit": {partitions{lost}, func(s *state) { s.hosts[3].disks[0].used = 751 }, ""},
		"a copy takes the room": {
			partitions{lost, copying}, func(s *state) { s.hosts[3].disks[0].used = 700 }, "",
		},
		"half of a copy leaves room": {
			partitions{lost, copying},
			func(s *state) {
				s.hosts[3].disks[0].used = 700
				s.hosts[3].logs[event.TP{Topic: topicID, Partition: 1}] = 50
			},
			keeps,
		},
		"the spare hangs":           {partitions{lost}, func(s *state) { s.hosts[3].hung = true }, ""},
		"the spare is a controller": {partitions{lost}, func(s *state) { s.hosts[3].dedicated = true }, ""},
		"maintenance":               {partitions{lost}, func(s *state) { s.setup.Maintenance = true }, ""},
		"damaged": {
			partitions{lost}, func(s *state) { s.skips = func(event.TP) bool { return true } }, "",
		},
		"fenced but running": {
			partitions{healed}, func(s *state) { s.hosts[0].running = true }, "whether broker 0 runs",
		},
		"no controller": {partitions{healed}, func(s *state) { s.voters = nil }, "no active controller"},
	} {
		s := &state{
			hit:   func(string) {},
			setup: &fault.HealingSetup{Fault: fault.HealLost, DiskBytes: 1000, LostPercent: 50}, voters: ids{1, 2, 3},
			image: imageOf(metadata.RegisterBrokerRecord{Fenced: true}, tc.partitions...),
			skips: func(event.TP) bool { return false },
		}
		for node := range 4 {
			s.hosts = append(s.hosts, host{running: node > 0, disks: []diskUse{{}}, logs: map[event.TP]int64{}})
		}
		for number := range int32(2) {
			s.hosts[1].logs[event.TP{Topic: topicID, Partition: number}] = 100
		}
		tc.edit(s)
		if got := s.unhealed(); (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestNeedsMoreReports(t *testing.T) {
	for _, tc := range []struct {
		phase      cluster.Phase
		slow, want bool
	}{{cluster.PhaseHeal, true, true}, {cluster.PhaseHeal, false, false}, {cluster.PhaseRejoin, true, false}} {
		if got := needsMoreReports(tc.phase, imageOf(metadata.RegisterBrokerRecord{Slow: tc.slow})); got != tc.want {
			t.Errorf("in phase %s, with a demoted broker: %t: got %t, want %t", tc.phase, tc.slow, got, tc.want)
		}
	}
}
