package reference

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// appendImage appends the image that results from applying records to the last one.
func appendImage(t *testing.T, images []*metadata.Image, records ...metadata.Record) []*metadata.Image {
	t.Helper()
	last := images[len(images)-1]
	e := last.Edit()
	for i, r := range records {
		if err := e.Apply(last.Offset()+1+int64(i), 1, r); err != nil {
			t.Fatal(err)
		}
	}
	return append(images, e.Image())
}

func TestLeaderHint_FollowsTheRoutedTopic(t *testing.T) {
	images := []*metadata.Image{metadata.New(event.UUID{1})}
	commit := func(records ...metadata.Record) { images = appendImage(t, images, records...) }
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

func TestFetch_MayAbandonOnlyAReadThatHoldsUpOthers(t *testing.T) {
	for _, c := range []struct {
		partitions, reading int
		waited              event.Time
		want                bool
	}{
		{2, 1, 3 * event.Second, true}, {2, 1, 2 * event.Second, false},
		{2, 0, 7 * event.Second, false}, {1, 1, 7 * event.Second, false},
	} {
		q := request{parts: make([]event.FetchPartition, c.partitions), reading: c.reading}
		if got := q.mayAbandonRead(c.waited); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
