package failback

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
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

// busyLeader has one record, and returns it only after some empty responses.
type busyLeader struct {
	empty    int
	deferred bool
}

func (l *busyLeader) Call(event.NodeID, event.Body) event.MirrorResult {
	result := event.FetchPartitionReply{HighWatermark: 1, Deferred: l.deferred && l.empty > 0}
	if l.empty == 0 {
		b := record.NewBuilder()
		b.Add(0, nil, nil)
		result.Records = [][]byte{b.Build()}
	}
	l.empty--
	return event.MirrorResult{Reply: &event.FetchReply{Partitions: []event.FetchPartitionReply{result}}}
}

func TestFetch_WaitsForHistory(t *testing.T) {
	topic := &event.MetadataTopicReply{Partitions: make([]event.MetadataPartition, 1)}
	for leader, want := range map[busyLeader]int{{3, false}: 1, {1000, true}: 1, {1000, false}: 0} {
		batches, err := (&remoteLog{cluster: new(leader), topic: topic}).fetch(0, 1)
		if len(batches) != want || (err == nil) != (want > 0) {
			t.Errorf("%+v: got %d batches and the error %v, want %d batches, or an error without any",
				leader, len(batches), err, want)
		}
	}
}
