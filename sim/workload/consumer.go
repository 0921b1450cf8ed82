package workload

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// unset marks a position that must first be looked up with ListOffsets.
const unset = -1

// consumer fetches each partition sequentially, with one request in flight.
type consumer struct {
	metadata
	positions  [][]int64 // by topic and partition
	busy       bool
	sessions   []session // by broker
	session    *session  // the most recently used of sessions
	backoff    event.Time
	sources    map[partitionRef]int // preferred read replica plus 1; never iterated
	redirected bool                 // the current operation is being repeated on another replica

	// call is Client.callAt, except in the final reader.
	call func(m Moment, broker int, req kmsg.Request, then func(Moment, kmsg.Response))
}

func newConsumer(c *Client, h *fault.Header) *consumer {
	r := &consumer{sessions: make([]session, h.BrokerCount()), sources: map[partitionRef]int{}, call: c.callAt}
	r.session = &r.sessions[0]
	for _, t := range h.Topics {
		row := make([]int64, t.MaxPartitions())
		for i := range row {
			row[i] = unset
		}
		r.positions = append(r.positions, row)
	}
	return r
}

func (r *consumer) done(c *Client) bool { return c.next == len(c.ops) && !r.busy }

func (r *consumer) deadline(c *Client) event.Time {
	switch {
	case r.needsRefresh(c):
		return r.metadata.deadline()
	case r.busy:
		return event.Never
	}
	return max(c.pauseUntil, r.backoff, r.retryAt)
}

func (r *consumer) pump(c *Client, m Moment) {
	if r.busy || c.next == len(c.ops) || !r.ensureFresh(c, m) || m.Now < r.backoff {
		return
	}
	op := c.nextOp(m)
	if op == nil {
		return
	}
	t := &c.topics[op.Topic]
	position := &r.positions[op.Topic][op.Partition]
	switch {
	case !r.hasLeader(c, op):
		c.advance(m)
	case op.Do == DoFetch && *position != unset && !r.connectSource(c, m, partitionRef{op.Topic, op.Partition}):
	case (op.Do != DoFetch || *position == unset) && !r.connectLeader(c, m, t, op.Partition):
	case op.Do == DoListOffsets:
		c.advance(m)
		if c.spec.Rack == "" || op.Timestamp != event.TimestampLatest {
			position = nil
		} // otherwise seek to the leader's high watermark, which the read replica may not have reached
		r.listOffsets(c, m, t, op.Partition, op.Timestamp, position)
	case *position == unset:
		r.listOffsets(c, m, t, op.Partition, event.TimestampEarliest, position)
	default:
		c.advance(m)
		r.fetch(c, m, op, c.spec.MaxWait)
	}
}

// listOffsets looks up an offset and stores it in position, unless position is nil.
func (r *consumer) listOffsets(c *Client, m Moment, t *topic, partition int32, timestamp int64, position *int64) {
	op := c.beginOp(m, history.ListOffsets, t, partition)
	op.Timestamp = timestamp
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version = 8
	req.ReplicaID = -1
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition, p.Timestamp = partition, timestamp
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	r.busy = true
	r.call(m, c.leader(t, partition), req, func(m Moment, response kmsg.Response) {
		r.busy = false
		resp, ok := response.(*kmsg.ListOffsetsResponse)
		if !ok {
			return
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			c.fail("ListOffsets response does not have exactly the one requested partition")
			return
		}
		part := &resp.Topics[0].Partitions[0]
		op.Code = part.ErrorCode
		op.Return = m.Event
		if part.ErrorCode != 0 {
			op.Outcome = history.Fail
			r.retryLater(c, m)
			return
		}
		op.Outcome, op.Offset = history.OK, part.Offset
		if position != nil {
			*position = part.Offset
		}
	})
}

// retryLater backs off and schedules a metadata refresh.
func (r *consumer) retryLater(c *Client, m Moment) {
	r.backoff = c.retryTime(m)
	r.stale = true
	if op := c.nextOp(m); op != nil && c.topics[op.Topic].ToDelete {
		c.advance(m)
	}
}

// fetchPart is one partition of a fetch in flight.
type fetchPart struct {
	partitionRef
	op *history.Op
}

func (x fetchPart) ref() partitionRef { return x.partitionRef }

// fetch requests those partitions of the operation that have a position and the same source broker as the first.
func (r *consumer) fetch(c *Client, m Moment, plan *fault.Op, maxWait int32) {
	var parts []fetchPart
	source := r.source(c, partitionRef{plan.Topic, plan.Partition})
	r.session = &r.sessions[source]
	for _, s := range c.partitionsOf(plan) {
		if position := r.positions[s.topic][s.partition]; position != unset && r.source(c, s) == source {
			op := c.beginOp(m, history.Fetch, &c.topics[s.topic], s.partition)
			op.Offset, op.Follower = position, r.sources[s] != 0
			parts = append(parts, fetchPart{s, op})
		}
	}
	r.busy = true
	req := r.buildRequest(c, parts, plan.MaxBytes, maxWait)
	if plan.Variant != 0 {
		varyFetch(req, plan.Variant)
	}
	r.call(m, source, req, func(m Moment, response kmsg.Response) {
		r.busy = false
		resp, ok := response.(*kmsg.FetchResponse)
		if !ok {
			*r.session = session{} // sessions end with their connection
			for _, x := range parts {
				delete(r.sources, x.partitionRef)
			}
			return
		}
		r.handleResponse(c, m, parts, resp)
	})
}

func (r *consumer) buildRequest(c *Client, parts []fetchPart, maxBytes, maxWait int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 12
	if c.spec.ByID {
		req.Version = 16
	}
	req.ReplicaID = -1
	req.MaxWaitMillis = maxWait
	req.MinBytes = 1
	req.MaxBytes = maxBytes
	if maxBytes == 0 {
		req.MaxBytes = 1 << 20
	}
	req.SessionEpoch, req.Rack = -1, c.spec.Rack
	if c.spec.Sessions {
		all := parts
		parts = r.session.changedParts(all)
		r.session.fillRequest(c, req, all)
	}
	groupByTopic(parts, fetchPart.ref, func(topic int, members []fetchPart) {
		t := kmsg.FetchRequestTopic{Topic: c.topics[topic].Name, TopicID: c.topics[topic].id}
		for _, x := range members {
			p := kmsg.NewFetchRequestTopicPartition()
			p.Partition, p.FetchOffset, p.CurrentLeaderEpoch, p.PartitionMaxBytes = x.partition, x.op.Offset, -1, 32<<10
			t.Partitions = append(t.Partitions, p)
		}
		req.Topics = append(req.Topics, t)
	})
	return req
}

func (r *consumer) handleResponse(c *Client, m Moment, parts []fetchPart, resp *kmsg.FetchResponse) {
	if resp.ErrorCode != 0 {
		*r.session = session{}
		for _, x := range parts {
			x.op.Code, x.op.Return, x.op.Outcome = resp.ErrorCode, m.Event, history.Fail
		}
		r.retryLater(c, m)
		return
	}
	incremental := c.spec.Sessions && r.session.advance(resp)
	reported := make([]bool, len(parts))
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			part := &resp.Topics[i].Partitions[j]
			for n, x := range parts {
				if x.partition == part.Partition &&
					matchesTopic(&c.topics[x.topic], resp.Topics[i].Topic, resp.Topics[i].TopicID) {
					reported[n] = true
					r.session.recordState(x.partitionRef, part)
					r.handlePartition(c, m, x, part)
				}
			}
		}
	}
	for n, x := range parts {
		switch {
		case reported[n]:
		case incremental:
			r.handleOmitted(c, m, x)
		default:
			c.fail("full Fetch response omits a requested partition")
		}
	}
}

// handlePartition processes one partition of a fetch response.
func (r *consumer) handlePartition(c *Client, m Moment, x fetchPart, part *kmsg.FetchResponseTopicPartition) {
	op, position := x.op, &r.positions[x.topic][x.partition]
	op.Return = m.Event
	op.Code = part.ErrorCode
	op.HighWatermark, op.LogStart = part.HighWatermark, part.LogStartOffset
	if part.ErrorCode != 0 {
		op.Outcome = history.Fail
		if event.Code(part.ErrorCode) == event.CodeOffsetOutOfRange {
			*position = unset
		}
		delete(r.sources, x.partitionRef)
		r.retryLater(c, m)
		return
	}
	op.Outcome = history.OK
	if part.PreferredReadReplica >= 0 {
		r.followRedirect(c, x.partitionRef, part)
		return
	}
	r.redirected = false
	if c.topics[x.topic].Compacted != nil {
		op.Records = parseKeyedBatches(part.RecordBatches, op.Offset)
	} else {
		op.Records = parseBatches(nil, part.RecordBatches, op.Offset)
	}
	if n := len(op.Records); n > 0 {
		*position = op.Records[n-1].Offset + 1
	} else if len(part.RecordBatches) > 0 {
		c.fail(fmt.Sprintf("Fetch from offset %d returned %d bytes, but no record at or after that offset",
			op.Offset, len(part.RecordBatches)))
	}
}
