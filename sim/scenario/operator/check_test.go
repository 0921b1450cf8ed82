package operator

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

func TestChecker_BackupNeedsAllConfigsButThoseOfOneBroker(t *testing.T) {
	im := controller.Draft(metadata.New(event.UUID{1}), []metadata.Record{&metadata.RegisterBrokerRecord{}})
	c := &checker{images: []timed[*metadata.Image]{{0, im}}}
	for _, x := range []struct {
		kind kmsg.ConfigResourceType
		name string
		want bool
	}{
		{kmsg.ConfigResourceTypeBroker, "1", true},
		{kmsg.ConfigResourceTypeBroker, "", false},
		{kmsg.ConfigResourceTypeTopic, "alpha", false},
	} {
		req := &kmsg.DescribeConfigsRequest{
			Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: x.kind, ResourceName: x.name}},
		}
		cmd := &Command{Began: 1, Ended: 2, Unanswered: []kmsg.Request{req}}
		if got := c.wasAvailable(cmd); got != x.want {
			t.Errorf("without the configs of %s %q: got available %t, want %t", x.kind, x.name, got, x.want)
		}
	}
}

func TestChecker_ExcusesOnlyAnElectionThatACommitCanHide(t *testing.T) {
	for _, x := range []struct {
		epochs        []int32
		deleted, want bool
	}{
		{epochs: []int32{3}},
		{epochs: []int32{3, 3, 4}},
		{epochs: []int32{3, 5}, want: true},
		{epochs: []int32{3}, deleted: true, want: true},
	} {
		var states []*metadata.Partition
		for _, epoch := range x.epochs {
			states = append(states, &metadata.Partition{LeaderEpoch: epoch})
		}
		if got := mayHideALeader(states, x.deleted); got != x.want {
			t.Errorf("epochs %v, deleted %t: got %t, want %t", x.epochs, x.deleted, got, x.want)
		}
	}
}
