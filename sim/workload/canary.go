package workload

import (
	"cmp"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	coremetadata "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/sim/fault"
)

// CanaryTopic is the topic of the canaries. It has up to three replicas, and a partition for each broker.
const CanaryTopic = "canary"

const (
	// CanaryTimeout is the request timeout of a canary. Nothing else ends a request to a paused broker.
	CanaryTimeout  = 2 * event.Second
	canaryBackoff  = 100 * event.Millisecond
	canaryInterval = event.Second // between the end of an operation and the start of the next
	canarySession  = 60_000       // session and transaction timeout, in milliseconds
)

// CanaryOp is the operation that a canary repeats.
type CanaryOp string

// The operations of canaries.
const (
	CanarySetup       CanaryOp = "setup"       // creates the topics, with a min.insync.replicas of 2
	CanaryQuotaSetup  CanaryOp = "quota setup" // creates CanaryTopic, and the quota of AbuserName
	CanaryTopicSetup  CanaryOp = "topic setup" // creates only CanaryTopic
	CanaryFetch       CanaryOp = "fetch"       // of the first records of partition 0
	CanaryProduce     CanaryOp = "produce"
	CanaryCommit      CanaryOp = "offset commit"
	CanaryTransaction CanaryOp = "transaction"
	CanaryRebalance   CanaryOp = "rebalance"
	CanaryShare       CanaryOp = "share delivery"
)

// Canary is a client that measures progress. It retries every request until it succeeds, and records no history. Like
// a client with a single connection, it asks one broker for metadata and coordinators until that connection fails.
//
// A new canary runs its operation once. Repeat makes it continue until Stop.
type Canary struct {
	Op  CanaryOp
	Key string // the group or transactional ID
	// Partitions are the partitions of CanaryTopic that it writes to in turn. A transaction without any only gets a
	// producer ID, and a share delivery only joins its group.
	Partitions []int32
	Bytes      int        // the least size of its records
	Timeout    event.Time // of its requests; 0 for CanaryTimeout

	Since     event.Time // start of the current operation, or event.Never
	Successes int        // since Repeat
	Problem   string     // the last failure of the current operation

	c         *Client
	now       Moment
	repeats   bool
	pending   *canaryCall
	busy      bool
	notBefore event.Time
	dialedAt  event.Time          // when it began to wait for a connection, or 0
	brokers   map[canaryRoute]int // never iterated
	producer  event.Producer      // the ID is -1 if it must be initialized
	memberID  string
	topicID   [16]byte // of CanaryTopic, from the last lookup of a leader
}

// canaryRoute is the coordinator of a key or, without a key, the leader of a partition of CanaryTopic.
type canaryRoute struct {
	key       string
	keyType   int8
	partition int32
}

// anyBroker is the route of a request that every broker serves.
var anyBroker = canaryRoute{partition: -1}

// canaryCall is a request. handle returns its error code, and after a success it may make the next request.
type canaryCall struct {
	to     canaryRoute
	req    kmsg.Request
	handle func(kmsg.Response) int16
}

// NewCanary returns the client that runs k.
func NewCanary(id int, h *fault.Header, k *Canary) *Client {
	spec := fault.Client{Timeout: cmp.Or(k.Timeout, CanaryTimeout), Backoff: canaryBackoff}
	for n := range h.NodeCount() {
		spec.Bootstrap = append(spec.Bootstrap, (id+n)%h.NodeCount())
	}
	k.c = newClient(id, h, spec)
	k.c.role = k
	k.brokers, k.producer.ID = map[canaryRoute]int{}, -1
	k.start()
	return k.c
}

// Repeat makes the canary repeat its operation from the given time, and use the given broker for its lookups.
func (k *Canary) Repeat(at event.Time, broker int) {
	k.repeats, k.notBefore, k.Successes = true, at, 0
	k.Since = max(k.Since, at) // the first operation may not have begun
	k.c.defaultBroker = broker
}

// Stop makes the current operation the last.
func (k *Canary) Stop() { k.repeats = false }

func (k *Canary) done(*Client) bool { return k.pending == nil && !k.repeats }

func (k *Canary) deadline(*Client) event.Time {
	switch {
	case k.busy:
		return event.Never
	case k.dialedAt != 0:
		return k.dialedAt + canaryBackoff
	}
	return k.notBefore
}

func (k *Canary) pump(c *Client, m Moment) {
	k.now = m
	if k.busy || k.done(c) || m.Now < k.notBefore {
		return
	}
	if k.pending == nil {
		k.Since, k.Problem = m.Now, "its request has no response"
		k.start()
	}
	broker, known := k.brokers[k.pending.to]
	if k.pending.to == anyBroker || len(c.conns) == 1 {
		broker, known = c.defaultBroker, true
	}
	switch {
	case !known:
		k.lookUp(k.pending.to)
	case c.ensureConnected(broker):
		k.attempt(broker)
	case k.dialedAt == 0:
		k.dialedAt = m.Now
	case m.Now >= k.dialedAt+canaryBackoff:
		k.backOff(fmt.Sprintf("cannot connect to broker %d", broker))
	}
}

// send sends req. It backs off unless handle returns no error.
func (k *Canary) send(broker int, req kmsg.Request, handle func(kmsg.Response) int16) {
	k.busy, k.dialedAt = true, 0
	k.c.callAt(k.now, broker, req, func(m Moment, response kmsg.Response) {
		k.now, k.busy = m, false
		if response == nil {
			k.backOff(fmt.Sprintf("%s got no response from broker %d", kmsg.NameForKey(req.Key()), broker))
		} else if code := event.Code(handle(response)); code != event.CodeNone {
			k.backOff(fmt.Sprintf("%s got %s from broker %d", kmsg.NameForKey(req.Key()), code, broker))
		}
	})
}

// AwaitedPartition returns the partition of CanaryTopic whose leader must serve the current request, if there is one.
func (k *Canary) AwaitedPartition() (partition int32, ok bool) {
	if k.pending == nil || k.pending.to.key != "" || k.pending.to == anyBroker {
		return 0, false
	}
	return k.pending.to.partition, true
}

func (k *Canary) backOff(problem string) {
	delete(k.brokers, k.pending.to)
	k.Problem, k.notBefore, k.dialedAt = problem, k.c.retryTime(k.now), 0
}

func (k *Canary) attempt(broker int) {
	call := k.pending
	k.send(broker, call.req, func(response kmsg.Response) int16 {
		code := call.handle(response)
		if code == 0 && k.pending == call {
			k.pending, k.Since = nil, event.Never
			k.notBefore = k.now.Now + canaryInterval
			k.Successes++
		}
		return code
	})
}

func (k *Canary) lookUp(to canaryRoute) {
	if to.key != "" {
		k.send(k.c.defaultBroker, findCoordinator(to), func(response kmsg.Response) int16 {
			r := response.(*kmsg.FindCoordinatorResponse)
			k.brokers[to] = int(r.NodeID)
			return r.ErrorCode
		})
		return
	}
	req := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new(CanaryTopic)}}}
	k.send(k.c.defaultBroker, req, func(response kmsg.Response) int16 {
		leaders := leadersOf(response.(*kmsg.MetadataResponse).Topics[0].Partitions, len(k.c.conns))
		if int(to.partition) >= len(leaders) || leaders[to.partition] == noLeader {
			return int16(event.CodeLeaderNotAvailable)
		}
		k.brokers[to] = leaders[to.partition]
		k.topicID = response.(*kmsg.MetadataResponse).Topics[0].TopicID
		return 0
	})
}

func findCoordinator(to canaryRoute) kmsg.Request {
	return &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: to.key, CoordinatorType: to.keyType}
}

// canaryRequest makes req the next request of k.
func canaryRequest[R kmsg.Response](k *Canary, to canaryRoute, req kmsg.Request, handle func(R) int16) {
	k.pending = &canaryCall{to, req, func(r kmsg.Response) int16 { return handle(r.(R)) }}
}

// ifSucceeded calls next unless code is an error. It returns code.
func ifSucceeded(code int16, next func()) int16 {
	if code == 0 {
		next()
	}
	return code
}

func (k *Canary) start() {
	switch k.Op {
	case CanarySetup:
		k.createTopic(func() { k.createInternalTopic(0) })
	case CanaryQuotaSetup:
		k.createTopic(k.setQuota)
	case CanaryTopicSetup:
		k.createTopic(func() {})
	case CanaryFetch:
		k.fetch()
	case CanaryProduce:
		k.produce(func(code int16) int16 { return code })
	case CanaryCommit:
		k.commit()
	case CanaryTransaction:
		k.beginTransaction()
	case CanaryRebalance:
		k.join()
	case CanaryShare:
		k.beginShareDelivery()
	}
}

func (k *Canary) createTopic(next func()) {
	brokers := len(k.c.conns)
	t := kmsg.CreateTopicsRequestTopic{
		Topic: CanaryTopic, NumPartitions: int32(brokers), ReplicationFactor: int16(min(3, brokers)),
	}
	const unlimited = "9223372036854775807"
	for _, config := range [][2]string{ // admins may have changed the defaults, and clocks may be wrong
		{coremetadata.MinInsyncReplicas, strconv.Itoa(min(2, brokers))},
		{"max.message.bytes", "8192"},
		{"segment.bytes", "65536"},
		{"message.timestamp.before.max.ms", unlimited},
		{"message.timestamp.after.max.ms", unlimited},
		{"retention.ms", "-1"},
	} {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config[0], Value: new(config[1])})
	}
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 1500, Topics: []kmsg.CreateTopicsRequestTopic{t}}
	canaryRequest(k, anyBroker, req, func(r *kmsg.CreateTopicsResponse) int16 {
		code := r.Topics[0].ErrorCode
		if event.Code(code) == event.CodeTopicAlreadyExists {
			code = 0
		} else if event.Code(code) == event.CodeInvalidConfig {
			k.c.fail("the valid configs of topic " + CanaryTopic + " were rejected as invalid")
		}
		return ifSucceeded(code, next)
	})
}

func (k *Canary) setQuota() {
	canaryRequest(k, anyBroker, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: event.QuotaUser, Name: new(AbuserName)}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: event.QuotaProduce, Value: AbuserQuota}},
	}}}, func(r *kmsg.AlterClientQuotasResponse) int16 { return r.Entries[0].ErrorCode })
}

// createInternalTopic creates and configures the topic of the group coordinators (key type 0), and then that of the
// transaction coordinators (1).
func (k *Canary) createInternalTopic(keyType int8) {
	alter := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic,
		ResourceName: []string{coremetadata.OffsetsTopic, coremetadata.TransactionsTopic}[keyType],
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: coremetadata.MinInsyncReplicas, Value: new("2")},
		},
	}}}
	configure := func() {
		canaryRequest(k, anyBroker, alter, func(r *kmsg.IncrementalAlterConfigsResponse) int16 {
			if r.Resources[0].ErrorCode == 0 && keyType == 0 {
				k.createInternalTopic(1)
			}
			return r.Resources[0].ErrorCode
		})
	}
	canaryRequest(k, anyBroker, findCoordinator(canaryRoute{key: CanaryTopic, keyType: keyType}),
		func(r *kmsg.FindCoordinatorResponse) int16 { return ifSucceeded(r.ErrorCode, configure) })
}

// partition returns the partition of CanaryTopic that the current operation writes to.
func (k *Canary) partition() int32 { return k.Partitions[k.Successes%len(k.Partitions)] }

func (k *Canary) produce(handle func(code int16) int16) {
	partition, w := k.partition(), record.NewBuilder()
	if k.Op == CanaryTransaction {
		w.ProducerID, w.ProducerEpoch, w.BaseSequence = k.producer.ID, k.producer.Epoch, 0
		w.Transactional = true
	}
	req := canaryProduce(k.c, k.now, w, partition, k.Bytes)
	if w.Transactional {
		req.TransactionID = &k.Key
	}
	canaryRequest(k, canaryRoute{partition: partition}, req,
		func(r *kmsg.ProduceResponse) int16 { return handle(r.Topics[0].Partitions[0].ErrorCode) })
}

// canaryProduce returns a request with one new record of at least the given size in bytes, which it adds to w.
func canaryProduce(c *Client, m Moment, w *record.Builder, partition int32, size int) *kmsg.ProduceRequest {
	w.Add(c.wallMs, nil, fmt.Appendf(nil, "%s at event %-*d", c.name, min(size, 1_000_000), m.Event))
	return &kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
		Topic: CanaryTopic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: w.Build()}},
	}}}
}

// canaryFetch returns a request for the first records of partition 0.
func canaryFetch(maxWaitMs, minBytes int32) *kmsg.FetchRequest {
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 20
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MinBytes = 12, maxWaitMs, minBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: CanaryTopic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return req
}

func (k *Canary) fetch() {
	canaryRequest(k, canaryRoute{}, canaryFetch(500, 1), func(r *kmsg.FetchResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		p := &r.Topics[0].Partitions[0]
		if p.ErrorCode == 0 && len(p.RecordBatches) == 0 {
			return int16(event.CodeRequestTimedOut) // the broker had no memory for records
		}
		return p.ErrorCode
	})
}

func (k *Canary) commit() {
	canaryRequest(k, canaryRoute{key: k.Key}, &kmsg.OffsetCommitRequest{
		Version: 9, Group: k.Key, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: CanaryTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(k.now.Event)}},
		}},
	}, func(r *kmsg.OffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
}

// beginTransaction writes one batch and commits it. The coordinator accepts the batch only once the markers of the
// previous transaction are written, so two successes in a row cover those too.
func (k *Canary) beginTransaction() {
	coordinator := canaryRoute{key: k.Key, keyType: 1}
	if k.producer.ID < 0 {
		canaryRequest(k, coordinator, &kmsg.InitProducerIDRequest{
			Version: 4, TransactionalID: &k.Key, TransactionTimeoutMillis: canarySession, ProducerID: -1,
			ProducerEpoch: -1,
		}, func(r *kmsg.InitProducerIDResponse) int16 {
			return ifSucceeded(r.ErrorCode, func() {
				k.producer = event.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}
				k.beginTransaction()
			})
		})
		return
	}
	if len(k.Partitions) == 0 {
		return
	}
	end := func() {
		canaryRequest(k, coordinator, &kmsg.EndTxnRequest{
			Version: 5, TransactionalID: k.Key, ProducerID: k.producer.ID, ProducerEpoch: k.producer.Epoch,
			Commit: true,
		}, func(r *kmsg.EndTxnResponse) int16 {
			if r.ErrorCode == 0 {
				k.producer = event.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}
			}
			return k.restartIfAborted(r.ErrorCode)
		})
	}
	k.produce(func(code int16) int16 { return k.restartIfAborted(ifSucceeded(code, end)) })
}

// restartIfAborted begins a new transaction if code means that the current one cannot commit, as when a new
// coordinator's clock is past its timeout. It returns code.
func (k *Canary) restartIfAborted(code int16) int16 {
	switch event.Code(code) {
	case event.CodeProducerFenced, event.CodeInvalidProducerEpoch, event.CodeInvalidTxnState,
		event.CodeTransactionAbortable, event.CodeInvalidProducerIDMapping:
		k.producer.ID = -1
		k.beginTransaction()
	}
	return code
}

// join starts a rebalance of a classic group with one member. Its assignment must be written to the log.
func (k *Canary) join() {
	coordinator := canaryRoute{key: k.Key}
	rejoinIfNeeded := func(code int16) int16 {
		switch event.Code(code) {
		case event.CodeUnknownMemberID:
			k.memberID = ""
			k.join()
		case event.CodeMemberIDRequired, event.CodeRebalanceInProgress, event.CodeIllegalGeneration:
			k.join()
		}
		return code
	}
	version := strconv.AppendUint(nil, k.now.Event, 10) // a changed subscription always causes a rebalance
	canaryRequest(k, coordinator, &kmsg.JoinGroupRequest{
		Version: 9, Group: k.Key, MemberID: k.memberID, ProtocolType: CanaryTopic,
		SessionTimeoutMillis: canarySession, RebalanceTimeoutMillis: canarySession,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: CanaryTopic, Metadata: version}},
	}, func(r *kmsg.JoinGroupResponse) int16 {
		if event.Code(r.ErrorCode) == event.CodeMemberIDRequired {
			k.memberID = r.MemberID
		}
		if r.ErrorCode == 0 {
			canaryRequest(k, coordinator, &kmsg.SyncGroupRequest{
				Version: 4, Group: k.Key, MemberID: k.memberID, Generation: r.Generation,
				GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
					{MemberID: k.memberID, MemberAssignment: version},
				},
			}, func(r *kmsg.SyncGroupResponse) int16 { return rejoinIfNeeded(r.ErrorCode) })
		}
		return rejoinIfNeeded(r.ErrorCode)
	})
}
