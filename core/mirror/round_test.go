package mirror

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestDigest_SumsOfOtherOffsetsDiffer(t *testing.T) {
	seen := map[uint64][2]int{}
	for first := range 50 {
		for second := range 50 {
			sum := digest(event.UUID{1}, 0, first, "") + digest(event.UUID{1}, 1, second, "")
			if other, found := seen[sum]; found {
				t.Fatalf("the offsets %v and [%d %d] of two partitions have the same sum", other, first, second)
			}
			seen[sum] = [2]int{first, second}
		}
	}
}

func TestSyncGroups_DelaysAPromotionIfAGroupMayBeMissing(t *testing.T) {
	for _, tt := range []struct {
		name    string
		leader  event.NodeID
		listed  []event.GroupID
		delayed bool
	}{
		{"same groups", 0, []event.GroupID{"copied", "unrelated"}, false},
		{"unrelated group missing", 0, []event.GroupID{"copied"}, false},
		{"copied group missing", 0, []event.GroupID{"unrelated"}, true},
		{"no coordinator", event.NoNode, []event.GroupID{"copied", "unrelated"}, true},
	} {
		l := &link{manager: &Manager{}}
		l.def.State, l.def.Groups = metadata.MirrorPromoting, ".*"
		sync := func(leader event.NodeID, listed ...event.GroupID) (waiting string) {
			r := newRound(l)
			r.groups = listed
			r.source = &event.MetadataReply{Topics: []event.MetadataTopicReply{{
				Name:       metadata.OffsetsTopic,
				Partitions: []event.MetadataPartition{{Leader: event.Leader{Node: leader}}},
			}}}
			r.syncGroups()
			return r.waiting
		}
		l.rounds.withOffsets = []event.GroupID{"copied"}

		if waiting := sync(tt.leader, tt.listed...); (waiting != "") != tt.delayed {
			t.Errorf("%s: the promotion waits for %q, want a delay: %t", tt.name, waiting, tt.delayed)
		}
		if waiting := sync(0, tt.listed...); waiting != "" {
			t.Errorf("%s: the next round still waits for %q", tt.name, waiting)
		}
	}
}

func TestBuildCommit_KeepsMetadataOnlyWithItsOffset(t *testing.T) {
	topic := &metadata.Topic{Name: "t", ID: event.UUID{1}}
	r := newRound(&link{manager: &Manager{out: &event.Buf{}}})
	r.checkpoints = map[event.TP]Checkpoint{{Topic: topic.ID}: {End: 4, Started: true}}
	step := &groupSync{round: r, copies: map[string]*metadata.Topic{"t": topic}}
	for offset, want := range map[int64]string{3: "finished", 4: "finished", 5: ""} {
		commit, _ := step.buildCommit("g", []event.TopicOffsets{{
			MetadataTopic: event.MetadataTopic{Name: "t"},
			Partitions:    []event.PartitionOffset{{Offset: offset, Metadata: "finished"}},
		}})
		if got := commit.Topics[0].Partitions[0]; got.Metadata != want {
			t.Errorf("got %+v for offset %d in a copy that ends at 4, want the metadata %q", got, offset, want)
		}
	}
}
