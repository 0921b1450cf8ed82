package failback

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// timedLog is a cluster with one log of ten records, whose timestamps equal their offsets.
type timedLog struct{ policy, retentionMs string }

func (l timedLog) Call(_ event.NodeID, req event.Body) event.MirrorResult {
	if list, ok := req.(*event.ListOffsets); ok {
		found := event.ListOffsetsPartitionReply{Offset: list.Partitions[0].Timestamp}
		if found.Offset >= 10 {
			found.Offset = -1
		}
		return event.MirrorResult{Reply: &event.ListOffsetsReply{Partitions: []event.ListOffsetsPartitionReply{found}}}
	}
	configs := []event.Config{{Key: "cleanup.policy", Value: l.policy}, {Key: "retention.ms", Value: l.retentionMs}}
	return event.MirrorResult{
		Reply: &event.DescribeConfigsReply{Resources: []event.ConfigResourceReply{{Configs: configs}}},
	}
}

func TestLacksEarlierRecords_CountsWhatTheSourceKeeps(t *testing.T) {
	topic := &event.MetadataTopicReply{Partitions: make([]event.MetadataPartition, 1)}
	for name, tc := range map[string]struct {
		source     timedLog
		localStart int64
		want       bool
	}{
		"the same start":       {timedLog{"delete", "-1"}, 0, false},
		"unlimited retention":  {timedLog{"delete", "-1"}, 5, true},
		"only compaction":      {timedLog{"compact", "1"}, 5, true},
		"none has expired":     {timedLog{"delete", "1000"}, 5, true},
		"one has not expired":  {timedLog{"delete", "96"}, 5, true},
		"all five are expired": {timedLog{"compact,delete", "95"}, 5, false},
		"the log has expired":  {timedLog{"delete", "1"}, 5, false},
	} {
		c := &comparison{
			local:  remoteLog{start: tc.localStart, end: 10},
			source: remoteLog{cluster: tc.source, topic: topic, end: 10},
			nowMs:  100,
		}
		if got, err := c.lacksEarlierRecords(); got != tc.want || err != nil {
			t.Errorf("%s: got %t and the error %v, want %t", name, got, err, tc.want)
		}
	}
}
