package workload

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/fault"
)

// Operations of share consumers, besides DoHeartbeat, DoLeave and DoVanish. DoFetch also acknowledges the records that
// the consumer holds, and DoCreateTopic creates the dead-letter topic.
const (
	DoAcknowledge  = "acknowledge"
	DoCloseSession = "close-session"
	DoSetBackoff   = "set-backoff"
	doDescribe     = "describe"
)

// The share group, which consumes the first topic.
const (
	ShareGroup      = "share"
	DeadLetterTopic = "dlq.share"
	ShareLockMs     = 200
)

var shareCoordinator = destination{key: ShareGroup}

// AddShareConsumers adds the share group to p, and returns the IDs of its clients.
func AddShareConsumers(p *fault.Plan) (ids []int) {
	h := &p.Header
	s := fault.NewRand(h.Seed, fault.StreamWorkload, uint64(len(h.Clients))).Seq()
	h.Cleaner = cmp.Or(h.Cleaner, &fault.Cleaner{BackoffMs: 200, MapBytes: 4 << 10})
	h.Share = &fault.ShareLimits{
		Deliveries: s.Between(2, 5), Locks: fault.Pick(s, 20, 100, 2000), Copy: !s.OneIn(4),
		Memory: fault.Pick[int64](s, 0, 0, 16<<10), Backoff: s.OneIn(2),
	}
	if h.Pools { // The consumers are one principal, and keep their sessions to the end. Its share must hold them all.
		h.Share.Memory = h.Share.Memory * 100 / fault.PoolShare
	}
	for range 3 {
		id, spec := len(h.Clients), memberSpec(h, ShareGroup)
		spec.Role = fault.ShareConsumer
		h.Clients, ids = append(h.Clients, spec), append(ids, id)
		for i := range 60 {
			op := fault.Op{
				Client: id, Do: fault.Pick(s, DoFetch, DoFetch, DoFetch, DoAcknowledge), Variant: uint32(s.Next()),
				Partition: int32(s.Below(int(h.Topics[0].Partitions))),
				Pause:     event.Time(s.LogBetween(1, 60*h.BrokerCount())) * event.Millisecond,
			}
			if s.OneIn(6) {
				op.Do = fault.Pick(s, DoHeartbeat, DoLeave, DoVanish, DoCloseSession, DoCreateTopic)
			}
			if h.Share.Backoff && (i == 0 || s.OneIn(50)) {
				op.Do = DoSetBackoff
			}
			p.Ops = append(p.Ops, op)
		}
	}
	return ids
}

// NewFinalShareConsumer returns a client that accepts records until the group has no lag, and then reads all dead
// letters.
func NewFinalShareConsumer(id int, h *fault.Header) *Client {
	spec := memberSpec(h, ShareGroup)
	spec.Timeout = 5 * event.Second
	c := newClient(id, h, spec)
	s := newShareConsumer(c, h)
	c.role, s.final = s, true
	c.ops = []fault.Op{{Do: DoCreateTopic}, {Do: DoHeartbeat}}
	if h.Share.Backoff {
		c.ops = append(c.ops, fault.Op{Do: DoSetBackoff})
	}
	for i := range 3 * h.Topics[0].Partitions {
		c.ops = append(c.ops, fault.Op{Do: DoFetch, Partition: i / 3})
	}
	c.ops = append(c.ops, fault.Op{Do: doDescribe})
	return c
}

// shareConsumer is the role of a share group's client. It has one request in flight and never retries one. It ignores
// its assignment, so that all members compete for all records.
type shareConsumer struct {
	*script
	h *fault.Header

	configured map[int]bool // the brokers that know the group's configs; never iterated
	created    bool
	backoffSet bool
	member     string
	epoch      int32
	sessions   []shareSession // by broker

	// The final consumer repeats its operations until the group has drained.
	final, drained bool
	lag            int64 // of the group, when it was last described; math.MaxInt64 before that
	letterBroker   int
	letterOffset   int64
}

type shareSession struct {
	epoch int32
	held  map[int32][]int64 // offsets by partition; never iterated
}

func newShareConsumer(c *Client, h *fault.Header) *shareConsumer {
	s := &shareConsumer{
		h: h, member: c.name, sessions: make([]shareSession, len(c.conns)), configured: map[int]bool{},
		lag: math.MaxInt64,
	}
	s.script = newScript(c, s.run)
	s.hasMore = func() bool { return s.final }
	s.usesMetadata = true
	return s
}

// run runs one operation. After a failure, the consumer refreshes its metadata and pauses.
func (s *shareConsumer) run() {
	if ok := s.perform(); !ok {
		s.stale = true
		s.backOff()
	}
}

// perform reports whether the next operation succeeded, as do the methods that it calls.
func (s *shareConsumer) perform() bool {
	if s.drained {
		return s.readDeadLetters()
	}
	s.c.next %= len(s.c.ops)
	op := s.takeOp()
	switch {
	case op.Do == DoCreateTopic:
		return s.created || s.createDeadLetterTopic()
	case op.Do == DoSetBackoff:
		return s.final && s.backoffSet || s.setBackoff(choices(op.Variant))
	case s.brokerOf(shareCoordinator) == noLeader:
		s.lookUp(shareCoordinator)
		return s.c.ensureConnected(s.brokerOf(shareCoordinator))
	case s.epoch == 0 || op.Do == DoHeartbeat:
		return s.heartbeat(s.epoch)
	case op.Do == DoLeave:
		return s.heartbeat(event.EpochLeave)
	case op.Do == DoVanish:
		s.member, s.epoch = fmt.Sprintf("%s-%d", s.c.name, s.now.Event), 0
		clear(s.sessions)
		return true
	case op.Do == doDescribe:
		return s.describe()
	}
	return s.fetch(op)
}

// expect reports whether code is zero, and fails the run unless it is that or one of the allowed errors.
func (s *shareConsumer) expect(code int16, allowed ...event.Code) bool {
	if code != 0 && !slices.Contains(allowed, event.Code(code)) {
		s.c.fail(fmt.Sprintf("a share group request returned error %s, expected one of %v", event.Code(code), allowed))
	}
	return code == 0
}

func (s *shareConsumer) configure(broker int) bool {
	req := setConfigs(kmsg.ConfigResourceTypeGroupConfig, ShareGroup,
		"errors.deadletterqueue.copy.record.enable="+strconv.FormatBool(s.h.Share != nil && s.h.Share.Copy),
		"errors.deadletterqueue.topic.name="+DeadLetterTopic,
		"share.auto.offset.reset=earliest",
		"share.isolation.level=read_committed")
	s.configured[broker] = s.attempt(request{via: &broker, msg: req}).code == event.CodeNone
	return s.configured[broker]
}

// setBackoff changes the group's backoff. Some outlast a change of leader, so the final consumer sets a short one.
func (s *shareConsumer) setBackoff(rand *fault.Seq) bool {
	ms := fault.Pick(rand, 0, 5, 60, 400, 5000, 60_000)
	maxMs := fault.Pick(rand, 0, ms/2, 3*ms, 100*ms)
	if s.final {
		ms, maxMs = 10, 30
	}
	req := setConfigs(kmsg.ConfigResourceTypeGroupConfig, ShareGroup,
		"share.redelivery.backoff.ms="+strconv.Itoa(ms), "share.redelivery.backoff.max.ms="+strconv.Itoa(maxMs))
	s.backoffSet = s.attempt(request{to: anyBroker, msg: req}).code == event.CodeNone
	return s.backoffSet
}

func (s *shareConsumer) createDeadLetterTopic() bool {
	like, unlimited := &s.h.Topics[0], new(strconv.Itoa(math.MaxInt64))
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 10_000, Topics: []kmsg.CreateTopicsRequestTopic{{
		Topic: DeadLetterTopic, NumPartitions: 1, ReplicationFactor: max(like.Replicas, 1),
		Configs: append(topicConfigs(&fault.Topic{Segment: 1 << 16, MinInsync: like.MinInsync}),
			[]kmsg.CreateTopicsRequestTopicConfig{
				{Name: "errors.deadletterqueue.group.enable", Value: new("true")},
				{Name: "max.message.bytes", Value: new("4096")},
				{Name: "message.timestamp.after.max.ms", Value: unlimited}, // the brokers' clocks differ
				{Name: "message.timestamp.before.max.ms", Value: unlimited},
				{Name: "retention.bytes", Value: new("-1")}, {Name: "retention.ms", Value: new("-1")},
			}...),
	}}}
	code := s.attempt(request{to: anyBroker, msg: req}).code
	s.created = code == event.CodeNone || code == event.CodeTopicAlreadyExists
	return s.created
}

func (s *shareConsumer) heartbeat(epoch int32) bool {
	req := &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: ShareGroup, MemberID: s.member, MemberEpoch: epoch,
		SubscribedTopicNames: []string{s.c.topics[0].Name},
	}
	r, ok := s.attempt(request{to: shareCoordinator, msg: req}).resp.(*kmsg.ShareGroupHeartbeatResponse)
	if !ok || r.ErrorCode != 0 {
		delete(s.brokers, shareCoordinator)
	}
	if !ok {
		return false
	}
	s.epoch = max(r.MemberEpoch, 0)
	return s.expect(r.ErrorCode, event.CodeNotCoordinator, event.CodeCoordinatorNotAvailable,
		event.CodeCoordinatorLoadInProgress, event.CodeUnknownMemberID, event.CodeFencedMemberEpoch,
		event.CodeGroupIDNotFound)
}

func (s *shareConsumer) describe() bool {
	t := kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: s.c.topics[0].Name}
	t.Partitions = fault.UpTo(s.c.topics[0].Partitions)
	req := &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{
		{GroupID: ShareGroup, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{t}},
	}}
	r, ok := s.exchange(s.brokerOf(shareCoordinator), req).resp.(*kmsg.DescribeShareGroupOffsetsResponse)
	if !ok || r.Groups[0].ErrorCode != 0 {
		return false
	}
	lag := int64(0)
	for _, p := range r.Groups[0].Topics[0].Partitions {
		if p.Lag < 0 { // unknown
			return false
		}
		lag += p.Lag
	}
	s.lag = lag
	s.drained = s.created && lag == 0
	return s.drained
}

// ShareLag returns the number of unfinished records that the share group last reported to its final consumer. It
// returns math.MaxInt64 before the first report, and for any other client.
func (c *Client) ShareLag() int64 {
	if s, ok := c.role.(*shareConsumer); ok {
		return s.lag
	}
	return math.MaxInt64
}

// readDeadLetters shows the dead letters to the checker. It tries each broker in turn, and asks for the end offset
// first because a new leader's high watermark may be too low.
func (s *shareConsumer) readDeadLetters() bool {
	p, fetch := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	p.FetchOffset, p.PartitionMaxBytes, fetch.Version, fetch.SessionEpoch = s.letterOffset, 1<<20, 12, -1
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: DeadLetterTopic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	list := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic:      DeadLetterTopic,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: event.TimestampLatest}},
	}}}
	o := s.attempt(request{via: &s.letterBroker, msg: list})
	if o.code != event.CodeNone {
		if o.resp != nil {
			s.letterBroker = (s.letterBroker + 1) % len(s.sessions)
		}
		return false
	}
	s.final = s.letterOffset < o.resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset
	if !s.final {
		return true
	}
	r, ok := s.exchange(s.letterBroker, fetch).resp.(*kmsg.FetchResponse)
	if ok {
		for b := range record.Batches([][]byte{r.Topics[0].Partitions[0].RecordBatches}) {
			s.letterOffset = b.NextOffset()
		}
	}
	return ok
}
