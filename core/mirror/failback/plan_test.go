package failback

import (
	"errors"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// growingCluster has topics with one partition that ends at offset 10. A producer writes to the topic "b" as soon as
// any topic has been truncated.
type growingCluster struct{ truncated []string }

func (c *growingCluster) Call(_ event.NodeID, req event.Body) event.MirrorResult {
	if list, ok := req.(*event.ListOffsets); ok {
		reply := event.NewListOffsetsReply(1, event.CodeNone)
		reply.Partitions[0].Offset = 10
		if list.Partitions[0].Name == "b" && len(c.truncated) > 0 {
			reply.Partitions[0].Offset = 11
		}
		return event.MirrorResult{Reply: reply}
	}
	c.truncated = append(c.truncated, string(req.(*event.FailBack).Topic[:1]))
	return event.MirrorResult{Reply: &event.AdminReply{}}
}

func TestApply_StopsAtATopicThatHasGrown(t *testing.T) {
	var plan Plan
	for _, name := range []string{"a", "b", "c"} {
		local := &event.MetadataTopicReply{ID: event.UUID{name[0]}}
		local.Partitions = slices.Grow(local.Partitions, 1)[:1]
		plan.Topics = append(plan.Topics, &Topic{Name: name, Partitions: []Partition{{End: 10}}, local: local})
	}
	var c growingCluster
	if err := plan.Apply(&c); !errors.Is(err, ErrChanged) || !slices.Equal(c.truncated, []string{"a"}) {
		t.Errorf("got the error %v after truncating %q, want ErrChanged after only a", err, c.truncated)
	}
}
