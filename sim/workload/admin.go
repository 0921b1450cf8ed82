package workload

import (
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// admin creates the header's topics, then runs its operations from the plan.
type admin struct {
	metadata
	created bool // the header's topics exist
	busy    bool
	backoff event.Time
}

func (a *admin) done(c *Client) bool { return a.created && !a.busy && c.next == len(c.ops) }

func (a *admin) deadline(c *Client) event.Time {
	switch {
	case a.busy:
		return event.Never
	case !a.created:
		return a.backoff
	case a.peekOp(c).Do == DoDeleteRecords && a.needsRefresh(c):
		return max(a.backoff, a.metadata.deadline())
	}
	return max(a.backoff, c.pauseUntil, a.retryAt)
}

// nextAttempt returns when a client that repeats one request may send it again.
func (a *admin) nextAttempt() event.Time {
	if a.busy {
		return event.Never
	}
	return a.backoff
}

func (a *admin) pump(c *Client, m Moment) {
	if a.busy || m.Now < a.backoff || a.done(c) {
		return
	}
	if !a.created {
		a.createTopics(c, m, c.topics, func() { a.created = true })
		return
	}
	if a.peekOp(c).Do == DoDeleteRecords && !a.ensureFresh(c, m) {
		return
	}
	op := c.nextOp(m)
	if op == nil {
		return
	}
	switch op.Do {
	case DoDeleteRecords:
		t := &c.topics[op.Topic]
		if led := c.leader(t, op.Partition) != noLeader; led && !a.connectLeader(c, m, t, op.Partition) {
			return
		} else {
			c.advance(m)
			if led {
				a.deleteRecords(c, m, t, op)
			}
		}
	case DoCreateTopic, DoDeleteTopic:
		if op.Key != "" {
			a.changeSharedTopic(c, m, op)
			return
		}
		if op.Do == DoDeleteTopic {
			a.deleteTopic(c, m, &c.topics[op.Topic], func() { c.advance(m) })
			return
		}
		t := topic{
			Topic: fault.Topic{
				Name: "extra-" + strconv.Itoa(c.next), Partitions: max(1, op.Partition), Replicas: op.Replicas,
			},
		}
		a.createTopics(c, m, []topic{t}, func() { c.advance(m) })
	case DoCreatePartitions:
		a.createPartitions(c, m, op, func() { c.advance(m) })
	case DoAlterConfig:
		a.alterConfig(c, m, op, func() { c.advance(m) })
	case DoDescribeConfig:
		a.describe(c, m, op.Topic, func() { c.advance(m) })
	case DoReassign:
		c.advance(m)
		a.reassign(c, m, op)
	case DoAutoCreateTopic:
		c.advance(m)
		a.autoCreate(c, m, op.Key)
	case DoChangeVoters:
		c.advance(m)
		a.toggleVoter(c, m, op.Partition)
	}
}

// changeSharedTopic creates or deletes a topic that other admins also use. It does not retry.
func (a *admin) changeSharedTopic(c *Client, m Moment, op *fault.Op) {
	t := topic{Topic: fault.Topic{Name: op.Key, Partitions: max(1, op.Partition), Replicas: op.Replicas}}
	c.advance(m)
	if op.Do == DoCreateTopic {
		a.createTopics(c, m, []topic{t}, func() {})
	} else {
		a.deleteTopic(c, m, &t, func() {})
	}
}

// createTopics sends CreateTopics and calls then if all topics exist afterwards. Otherwise pump retries.
func (a *admin) createTopics(c *Client, m Moment, topics []topic, then func()) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Version = 7
	req.TimeoutMillis = 10_000
	var ops []*history.Op
	for i := range topics {
		ops = append(ops, c.beginOp(m, history.CreateTopic, &topics[i], 0))
		t := kmsg.NewCreateTopicsRequestTopic()
		t.Topic, t.NumPartitions, t.ReplicationFactor = topics[i].Name, topics[i].Partitions, max(1, topics[i].Replicas)
		t.Configs = topicConfigs(&topics[i].Topic)
		req.Topics = append(req.Topics, t)
	}
	a.busy = true
	c.call(m, req, func(m Moment, response kmsg.Response) {
		a.busy = false
		a.backoff = c.retryTime(m)
		resp, ok := response.(*kmsg.CreateTopicsResponse)
		if !ok {
			return
		}
		exist := 0
		for i := range resp.Topics {
			code := event.Code(resp.Topics[i].ErrorCode)
			if i < len(ops) {
				finishAdminOp(m, ops[i], code)
			}
			if code == event.CodeNone || code == event.CodeTopicAlreadyExists {
				exist++
			}
		}
		if exist == len(topics) {
			then()
		}
	})
}

// topicConfigs returns the configs to create t with.
func topicConfigs(t *fault.Topic) (list []kmsg.CreateTopicsRequestTopicConfig) {
	add := func(name string, value int64) {
		if value > 0 {
			text := strconv.FormatInt(value, 10)
			list = append(list, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &text})
		}
	}
	list = append(policyConfigs(t), tierConfigs(t.Tiered)...)
	add("segment.bytes", int64(t.Segment))
	add("segment.ms", t.SegmentMs)
	add("retention.bytes", t.RetentionBytes)
	add("retention.ms", t.RetentionMs)
	add("min.insync.replicas", int64(t.MinInsync))
	if c := t.Compacted; c != nil {
		list = append(list, kmsg.CreateTopicsRequestTopicConfig{Name: "cleanup.policy", Value: &c.Policy},
			kmsg.CreateTopicsRequestTopicConfig{Name: "min.cleanable.dirty.ratio", Value: &c.DirtyRatio})
		add("min.compaction.lag.ms", c.MinLagMs)
		add("max.compaction.lag.ms", c.MaxLagMs)
		add("delete.retention.ms", c.DeleteRetentionMs)
	}
	return list
}

// peekOp returns the next operation, or the zero Op.
func (a *admin) peekOp(c *Client) fault.Op {
	if c.next == len(c.ops) {
		return fault.Op{}
	}
	return c.ops[c.next]
}

// deleteRecords advances a log start offset to op.Percent of the high watermark. For 100 percent it skips
// ListOffsets, which fails on a damaged log. It does not retry, even if the outcome is unknown.
func (a *admin) deleteRecords(c *Client, m Moment, t *topic, op *fault.Op) {
	partition, percent := op.Partition, int64(op.Percent)
	if percent == 100 {
		a.deleteRecordsBefore(c, m, t, partition, event.HighWatermark)
		return
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version = 8
	req.ReplicaID = -1
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = partition, event.TimestampLatest
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	a.busy = true
	c.callAt(m, c.leader(t, partition), req, func(m Moment, response kmsg.Response) {
		a.busy = false
		a.backoff = c.retryTime(m)
		resp, ok := response.(*kmsg.ListOffsetsResponse)
		if !ok || len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 ||
			resp.Topics[0].Partitions[0].ErrorCode != 0 {
			return
		}
		target := resp.Topics[0].Partitions[0].Offset * percent / 100
		if percent > 100 {
			target += 1000
		}
		a.deleteRecordsBefore(c, m, t, partition, target)
	})
}

func (a *admin) deleteRecordsBefore(c *Client, m Moment, t *topic, partition int32, target int64) {
	req := kmsg.NewPtrDeleteRecordsRequest()
	req.Version = 2
	req.TimeoutMillis = int32(c.spec.Timeout / event.Millisecond)
	p := kmsg.NewDeleteRecordsRequestTopicPartition()
	p.Partition, p.Offset = partition, target
	req.Topics = []kmsg.DeleteRecordsRequestTopic{{
		Topic: t.Name, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{p},
	}}
	op := c.beginOp(m, history.DeleteRecords, t, partition)
	op.Offset, op.LogStart = target, -1
	a.busy = true
	c.callAt(m, c.leader(t, partition), req, func(m Moment, response kmsg.Response) {
		a.busy = false
		a.backoff = c.retryTime(m)
		resp, ok := response.(*kmsg.DeleteRecordsResponse)
		if !ok {
			return
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			c.fail("DeleteRecords response does not have exactly the one requested partition")
			return
		}
		part := &resp.Topics[0].Partitions[0]
		op.Code, op.LogStart = part.ErrorCode, part.LowWatermark
		switch event.Code(op.Code) {
		case event.CodeNone:
			op.Outcome, op.Return = history.OK, m.Event
		case event.CodeOffsetOutOfRange, event.CodePolicyViolation:
			op.Outcome, op.Return = history.Fail, m.Event
		default: // outcome unknown: the leader may have written the deletion before failing
			a.stale = true
		}
	})
}

// deleteTopic sends DeleteTopics and calls then if the topic is gone afterwards. Otherwise pump retries.
func (a *admin) deleteTopic(c *Client, m Moment, t *topic, then func()) {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Version = 6
	req.TimeoutMillis = 10_000
	name := t.Name
	rt := kmsg.NewDeleteTopicsRequestTopic()
	rt.Topic = &name
	req.Topics = []kmsg.DeleteTopicsRequestTopic{rt}
	op := c.beginOp(m, history.DeleteTopic, t, 0)
	a.busy = true
	c.call(m, req, func(m Moment, response kmsg.Response) {
		a.busy = false
		a.backoff = c.retryTime(m)
		resp, ok := response.(*kmsg.DeleteTopicsResponse)
		if !ok || len(resp.Topics) != 1 {
			return
		}
		code := event.Code(resp.Topics[0].ErrorCode)
		finishAdminOp(m, op, code)
		if code == event.CodeNone || code == event.CodeUnknownTopicOrPartition {
			then()
		}
	})
}

// finishAdminOp records the outcome of an admin operation. Transient errors leave it unknown.
func finishAdminOp(m Moment, op *history.Op, code event.Code) {
	op.Code, op.Return = int16(code), m.Event
	switch code {
	case event.CodeNone:
		op.Outcome = history.OK
	case event.CodeTopicAlreadyExists, event.CodeUnknownTopicOrPartition, event.CodeInvalidPartitions,
		event.CodeInvalidReplicationFactor:
		op.Outcome = history.Fail
	default:
		op.Return = 0
	}
}
