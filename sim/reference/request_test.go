package reference

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestLeaderHint_FollowsTheRoutedTopic(t *testing.T) {
	images := []*metadata.Image{metadata.New(event.UUID{1})}
	commit := func(records ...metadata.Record) {
		last := images[len(images)-1]
		e := last.Edit()
		for i, r := range records {
			if err := e.Apply(last.Offset()+1+int64(i), 1, r); err != nil {
				t.Fatal(err)
			}
		}
		images = append(images, e.Image())
	}
	create := func(id event.UUID) {
		replicas := []event.NodeID{0, 1}
		commit(&metadata.TopicRecord{Name: "a", ID: id},
			&metadata.PartitionRecord{Topic: id, Replicas: replicas, ISR: replicas})
	}
	renamed := event.UUID{2}
	create(renamed)
	commit(&metadata.TopicNameRecord{Topic: renamed, Name: "b", FirstName: "a"})
	create(event.UUID{3})
	commit(&metadata.PartitionChangeRecord{Topic: renamed, Leader: 1, Recovering: metadata.RecoveringUnchanged})

	at, hint := target{name: "a"}, event.Leader{Node: 1, Epoch: 1}
	if !isCommittedHint(hint, at, images[1:], images) {
		t.Error("the hint is rejected for a request that arrived before the topic was renamed")
	}
	if isCommittedHint(hint, at, images[2:], images) {
		t.Error("the hint is accepted for a request that arrived after the topic was renamed")
	}
}
