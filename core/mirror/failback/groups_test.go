package failback

import (
	"errors"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// coordinatorCluster has one broker. It coordinates the group "g" from request number first to last, inclusive,
// although its metadata always says so.
type coordinatorCluster struct {
	topicCode             event.Code
	first, last, requests int
}

func (c *coordinatorCluster) Call(_ event.NodeID, req event.Body) event.MirrorResult {
	c.requests++
	leads := c.first <= c.requests && c.requests <= c.last
	switch req.(type) {
	case *event.Metadata:
		topic := event.MetadataTopicReply{Code: c.topicCode}
		if c.topicCode == event.CodeNone {
			topic.Partitions = make([]event.MetadataPartition, 1)
		}
		return event.MirrorResult{
			Reply: &event.MetadataReply{Brokers: make([]event.Broker, 1), Topics: []event.MetadataTopicReply{topic}},
		}
	case *event.ListOffsets:
		if !leads {
			return event.MirrorResult{Reply: event.NewListOffsetsReply(1, event.CodeNotLeaderOrFollower)}
		}
		return event.MirrorResult{Reply: event.NewListOffsetsReply(1, event.CodeNone)}
	}
	reply := &event.ListGroupsReply{}
	if leads {
		reply.Groups = []event.ListedGroup{{ID: "g"}}
	}
	return event.MirrorResult{Reply: reply}
}

func (c *coordinatorCluster) listGroups() ([]string, error) {
	x := &examination{request: &Request{Local: c}}
	groups, _, err := x.listGroups()
	return groups, err
}

func TestListGroups_FailsUnlessComplete(t *testing.T) {
	const requests = 10
	for first := range requests {
		for last := first; last <= requests; last++ {
			groups, err := (&coordinatorCluster{first: first, last: last}).listGroups()
			stable := first == 0 && last == requests
			if err == nil && len(groups) != 1 || err != nil && stable {
				t.Errorf("with a coordinator from request %d to %d, got %q and the error %v", first, last, groups, err)
			}
		}
	}
}

func TestListGroups_DistinguishesAMissingTopicFromAHiddenOne(t *testing.T) {
	if _, err := (&coordinatorCluster{topicCode: event.CodeUnknownTopicOrPartition}).listGroups(); err != nil {
		t.Errorf("got %v in a cluster without groups, want no error", err)
	}
	_, err := (&coordinatorCluster{topicCode: event.CodeTopicAuthorizationFailed}).listGroups()
	if refusal, ok := errors.AsType[*CodeError](err); !ok || refusal.Code != event.CodeTopicAuthorizationFailed {
		t.Errorf("got %v without the permission, want TOPIC_AUTHORIZATION_FAILED", err)
	}
}

// committingCluster has a group at offset 1 of partition t-0, and an open transaction that changes this offset.
type committingCluster struct{}

func (committingCluster) Call(_ event.NodeID, req event.Body) event.MirrorResult {
	offset := event.PartitionOffset{Offset: 1}
	if req.(*event.OffsetFetch).RequireStable {
		offset = event.PartitionOffset{Offset: -1, Code: event.CodeUnstableOffsetCommit}
	}
	return event.MirrorResult{Reply: &event.OffsetFetchReply{Topics: []event.TopicOffsets{{
		MetadataTopic: event.MetadataTopic{Name: "t"}, Partitions: []event.PartitionOffset{offset},
	}}}}
}

func TestExamineGroup_FailsWhileAnOffsetIsUnstable(t *testing.T) {
	x := &examination{
		request: &Request{Local: committingCluster{}, SelectsGroup: func(string) bool { return false }},
		plan:    Plan{fenced: true},
		topics:  map[string]*Topic{"t": {Partitions: []Partition{{Divergence: 5}}}},
	}
	err := x.examineGroup("g")
	if refusal, ok := errors.AsType[*CodeError](err); !ok || refusal.Code != event.CodeUnstableOffsetCommit {
		t.Errorf("got %v, want UNSTABLE_OFFSET_COMMIT", err)
	}

	x.topics = map[string]*Topic{"other": {}}
	if err := x.examineGroup("g"); err != nil {
		t.Errorf("got %v for a topic that does not fail back, want no error", err)
	}
}

// offsetCluster has a group at this offset of partition t-0, or without an offset if it is -1.
type offsetCluster int64

func (c offsetCluster) Call(event.NodeID, event.Body) event.MirrorResult {
	return event.MirrorResult{Reply: &event.OffsetFetchReply{Topics: []event.TopicOffsets{{
		MetadataTopic: event.MetadataTopic{Name: "t"}, Partitions: []event.PartitionOffset{{Offset: int64(c)}},
	}}}}
}

func TestExamineGroup_CommitsEveryOffsetThatTheSourceLacks(t *testing.T) {
	for _, tc := range []struct {
		local, source      offsetCluster
		rewinds, recommits int
	}{{8, -1, 1, 0}, {5, -1, 0, 1}, {4, 3, 1, 0}, {4, 4, 0, 0}} {
		x := &examination{
			request: &Request{Local: tc.local, Source: tc.source, SelectsGroup: func(string) bool { return true }},
			topics:  map[string]*Topic{"t": {Partitions: []Partition{{Divergence: 5}}}},
		}
		err := x.examineGroup("g")
		if err != nil || len(x.plan.Rewinds) != tc.rewinds || len(x.plan.recommits) != tc.recommits {
			t.Errorf("%+v: got the plan %+v and the error %v", tc, x.plan, err)
		}
	}
}

// groupCluster has one offset of a group in partition t-0, which a commit replaces.
type groupCluster struct{ offset event.PartitionOffset }

func (c *groupCluster) Call(_ event.NodeID, req event.Body) event.MirrorResult {
	switch req := req.(type) {
	case *event.OffsetCommit:
		c.offset = req.Topics[0].Partitions[0]
		return event.MirrorResult{Reply: &event.GroupReply{Items: []event.Code{event.CodeNone}}}
	default:
		return event.MirrorResult{Reply: &event.OffsetFetchReply{Topics: []event.TopicOffsets{{
			MetadataTopic: event.MetadataTopic{Name: "t"}, Partitions: []event.PartitionOffset{c.offset},
		}}}}
	}
}

func TestRewind_KeepsMetadataOnlyIfOffsetAndRecordsStay(t *testing.T) {
	for _, tc := range []struct {
		local, source, end int64
		want               string
	}{{8, -1, 9, ""}, {4, 3, 5, ""}, {4, 4, 9, ""}, {4, -1, 9, ""}, {4, 4, 5, "finished"}, {4, -1, 5, "finished"}} {
		local := &groupCluster{event.PartitionOffset{Offset: tc.local, Metadata: "finished"}}
		x := &examination{
			request: &Request{
				Local: local, Source: offsetCluster(tc.source), SelectsGroup: func(string) bool { return true },
			},
			topics: map[string]*Topic{"t": {Partitions: []Partition{{Divergence: 5, End: tc.end}}}},
		}
		err := x.examineGroup("g")
		for _, r := range append(x.plan.Rewinds, x.plan.recommits...) {
			err = errors.Join(err, r.apply(local))
		}
		if err != nil || local.offset.Metadata != tc.want {
			t.Errorf("%+v: got %+v and the error %v", tc, local.offset, err)
		}
	}
}
