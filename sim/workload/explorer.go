package workload

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/pretty"
)

// DoExplore sends the request that Op.Variant selects.
const DoExplore = "explore"

// ScratchTopic is the explorer's own topic. It has no history: package reference checks it.
const ScratchTopic = "scratch.topic"

// explorer sends the requests that ordinary clients rarely do: every API in every version, with boundary and invalid
// values. It reads all topics, writes only to ScratchTopic, and never retries. It checks the errors that follow from a
// request alone; package reference checks the rest.
type explorer struct {
	*script
	*fault.Seq // choices of the current operation
	header     *fault.Header
	found      int64                  // timestamp of the record that ListOffsets last found
	ends       map[partitionRef]int64 // latest high watermarks; never iterated
	sessions   []session              // by broker
	writers    [2]scratchWriter
}

// experiment is a request and what to do with its response.
type experiment struct {
	req        kmsg.Request
	minVersion int16
	clientID   string // if not the usual one
	// outcome processes the response. If want is set, it must return one of those codes or a transient error.
	outcome func(kmsg.Response) int16
	want    []event.Code
}

func newExplorer(c *Client, h *fault.Header) *explorer {
	c.topics = append(c.topics, topic{Topic: fault.Topic{Name: ScratchTopic, ToDelete: true}}) // it may not exist
	e := &explorer{header: h, ends: map[partitionRef]int64{}, sessions: make([]session, h.BrokerCount())}
	e.script = newScript(c, e.run)
	e.usesMetadata = true
	return e
}

func (e *explorer) run() {
	op := e.takeOp()
	e.Seq = choices(op.Variant)
	e.stale = e.OneIn(10)
	x, to := e.choose(e.c, e.now, op)
	e.clientID = x.clientID
	api, _ := kafka.Lookup(kafka.Key(x.req.Key()))
	newest := int(api.Max)
	x.req.SetVersion(int16(fault.Pick(e.Seq, newest, e.Between(int(max(api.Served, x.minVersion)), newest))))
	response := e.exchange(to, x.req).resp
	if response == nil || x.outcome == nil {
		return
	}
	switch code := event.Code(x.outcome(response)); code {
	case event.CodeRequestTimedOut, event.CodeNotController, event.CodeKafkaStorageError,
		event.CodeNotLeaderOrFollower:
	default:
		if x.want != nil && !slices.Contains(x.want, code) {
			e.c.fail(pretty.Sprintf("%s got %s, expected one of %v; the request was %+v",
				api.Name, code, x.want, x.req))
		}
	}
}

// choose returns the next experiment and the broker to send it to.
func (e *explorer) choose(c *Client, m Moment, op *fault.Op) (experiment, int) {
	now := c.wallMs + int64(m.Now/event.Millisecond)
	switch op.Do {
	case DoAuthorize:
		return e.authorize(c)
	case DoGrant, DoRevoke, DoUseGrants:
		return e.useACLs(c, op), c.defaultBroker
	case DoCompact, DoProduceKeyed, DoValidateTiers, DoAlterTier, DoResetTier, DoReadHistory:
		return e.useStorage(c, op, now)
	}
	if op.Do == DoFinalize || op.Do == DoDescribeLogDirs {
		return e.operate(op, &c.topics[op.Topic]), c.defaultBroker
	}
	if op.Do == DoMoveReplicas || op.Do == DoCordon {
		to := c.leader(&c.topics[op.Topic], 0)
		if !c.ensureConnected(to) || e.OneIn(2) {
			to = c.defaultBroker
		}
		return e.changeDisks(op, &c.topics[op.Topic]), to
	}
	index := op.Topic
	scratch, kind := len(c.topics)-1, e.Below(20)
	if !c.topics[scratch].known && kind >= 10 {
		e.stale = true
		return e.createScratch(), c.defaultBroker
	}
	partition := int32(e.Below(int(max(1, c.topics[index].count))))
	if kind >= 14 {
		index, partition = scratch, 0
	}
	t := &c.topics[index]
	to := c.leader(t, partition)
	if !c.ensureConnected(to) || e.OneIn(10) {
		to = c.defaultBroker
	}
	switch {
	case kind < 3:
		return e.fetch(c, index, &e.sessions[to]), to
	case kind < 7:
		return e.listOffsets(t, now), to
	case kind < 8:
		return e.epochEnds(t), to
	case kind < 10:
		return e.describe(c, t), to
	case kind < 14:
		return e.administer(c, t), to
	case kind < 15:
		return e.invalidWrite(t, now), to
	}
	return e.produce(t, now), to
}

// partitions returns the partitions of t, and sometimes one that does not exist.
func (e *explorer) partitions(t *topic) (list []int32) {
	list = fault.UpTo(max(1, t.count))
	if e.OneIn(8) {
		list = append(list, fault.Pick(e.Seq, -1, int32(len(list))))
	}
	return list
}

// epochs draws a current leader epoch, which is usually right, and any epoch up to the next.
func (e *explorer) epochs(t *topic, partition int32) (current, other int32) {
	if partition >= 0 && int(partition) < len(t.epochs) {
		current = t.epochs[partition]
	}
	other = int32(e.Between(-1, int(current)+1))
	if e.OneIn(100) { // rare, because the broker waits for the epoch
		return current + 1, other
	}
	return fault.Pick(e.Seq, -1, -1, -1, current, current, current-1), other
}

func (e *explorer) fetch(c *Client, index int, s *session) experiment {
	t, req := &c.topics[index], kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes = fault.Pick[int32](e.Seq, 0, 1, 20), int32(e.LogBetween(1, 1<<14))
	req.MaxBytes, req.IsolationLevel = int32(e.LogBetween(64, 1<<15)-64), int8(e.Below(2))
	req.SessionID, req.SessionEpoch = s.id, fault.Pick(e.Seq, -1, -1, -1, 0, s.epoch, s.epoch, 2*s.epoch)
	req.Topics = []kmsg.FetchRequestTopic{{Topic: t.Name, TopicID: cmp.Or(t.id, [16]byte{1})}}
	for _, n := range e.partitions(t) {
		p, end := kmsg.NewFetchRequestTopicPartition(), e.ends[partitionRef{index, n}]
		inside := int64(e.Below(int(end) + 1))
		p.Partition, p.PartitionMaxBytes = n, int32(e.LogBetween(64, 1<<14)-64)
		p.FetchOffset = fault.Pick(e.Seq, inside, inside, inside, inside, end, end, end-1, end+1)
		p.CurrentLeaderEpoch, p.LastFetchedEpoch = e.epochs(t, n)
		if e.OneIn(2) {
			p.LastFetchedEpoch = -1
		}
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return experiment{req: req, outcome: func(response kmsg.Response) int16 {
		resp := response.(*kmsg.FetchResponse)
		*s = (session{id: resp.SessionID})
		if s.id != 0 {
			s.epoch = req.SessionEpoch + 1
		}
		for _, got := range resp.Topics {
			for i := range got.Partitions {
				if p := &got.Partitions[i]; p.HighWatermark > 0 && matchesTopic(t, got.Topic, got.TopicID) {
					e.ends[partitionRef{index, p.Partition}] = p.HighWatermark
				}
			}
		}
		return resp.ErrorCode
	}}
}

func (e *explorer) listOffsets(t *topic, now int64) experiment {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.Name}}
	if e.OneIn(12) {
		req.ReplicaID = -2 // the local replica, leader or not
	}
	for _, n := range e.partitions(t) {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		past, recent := now-int64(e.Below(int(now-e.header.WallMs)+1)), now-int64(e.LogBetween(1, 256))
		p.Partition, p.Timestamp = n, fault.Pick(e.Seq, past, past-past%100, recent, recent, e.found, e.found+1,
			event.TimestampMax, event.TimestampMax, event.TimestampLatest, int64(-e.Below(7)))
		p.CurrentLeaderEpoch, _ = e.epochs(t, n)
		if req.ReplicaID == -2 {
			p.Timestamp = fault.Pick[int64](e.Seq, event.TimestampEarliest, event.TimestampLatest)
		}
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return experiment{req: req, outcome: func(response kmsg.Response) int16 {
		got := &response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		if got.Timestamp > 0 {
			e.found = got.Timestamp
		}
		return got.ErrorCode
	}}
}

func (e *explorer) epochEnds(t *topic) experiment {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID, req.Topics = -1, []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: t.Name}}
	for _, n := range e.partitions(t) {
		p := kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: n}
		p.CurrentLeaderEpoch, p.LeaderEpoch = e.epochs(t, n)
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, p)
	}
	return experiment{req: req}
}

func (e *explorer) describe(c *Client, t *topic) experiment {
	name := fault.Pick(e.Seq, t.Name, t.Name, ScratchTopic, "missing", "not valid")
	switch e.Below(10) {
	case 0:
		return experiment{req: &kmsg.MetadataRequest{}}
	case 1:
		return experiment{
			req: &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}, minVersion: 4,
		}
	case 2:
		topics := []kmsg.MetadataRequestTopic{{TopicID: cmp.Or(t.id, [16]byte{1})}, {TopicID: [16]byte{2}}}
		return experiment{req: &kmsg.MetadataRequest{Topics: topics}, minVersion: 12}
	case 3:
		return experiment{req: &kmsg.DescribeClusterRequest{EndpointType: 1, IncludeFencedBrokers: e.OneIn(2)}}
	case 4, 5:
		req := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: int32(e.LogBetween(1, 32))}
		if e.OneIn(2) {
			req.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: t.Name}, {Topic: name},
				{Topic: c.topics[0].Name}}
		}
		if e.OneIn(2) {
			req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: t.Name, Partition: int32(e.Below(4))}
		}
		return experiment{req: req}
	case 6:
		topics := []kmsg.ListPartitionReassignmentsRequestTopic{{Topic: name, Partitions: e.partitions(t)}}
		return experiment{req: &kmsg.ListPartitionReassignmentsRequest{Topics: fault.Pick(e.Seq, nil, nil, topics)}}
	case 7:
		return experiment{req: &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
			Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
		}}}}
	}
	key := alterable[e.Below(len(alterable))]
	keys := fault.Pick(e.Seq, nil, []string{key.key, key.broker, "missing"})
	return experiment{req: &kmsg.DescribeConfigsRequest{IncludeSynonyms: true,
		Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: keys},
			{
				ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(e.Below(len(c.conns))),
				ConfigNames: keys,
			},
		}}}
}
