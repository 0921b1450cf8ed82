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

// OverloadTopic is the topic of a fault.Overload. It is like CanaryTopic, with one partition.
const OverloadTopic = "overload"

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
	CanaryTrim        CanaryOp = "deletion"    // of all records of partition 0
	CanaryProduce     CanaryOp = "produce"
	CanaryCommit      CanaryOp = "offset commit"
	CanaryTransaction CanaryOp = "transaction"
	CanaryBegin       CanaryOp = "open transaction" // writes a batch, and does not end its transaction
	CanaryRebalance   CanaryOp = "rebalance"
	CanaryShare       CanaryOp = "share delivery"

	CanaryOverloadSetup CanaryOp = "overload setup" // creates only OverloadTopic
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
	// SegmentBytes is the segment size of a topic that it creates, or 0 for 64 KiB.
	SegmentBytes int
	Bytes        int        // the least size of its records
	Timeout      event.Time // of its requests; 0 for CanaryTimeout
	// LimitsFetches makes CanaryQuotaSetup set a fetch quota as well.
	LimitsFetches bool

	Since     event.Time // start of the current operation, or event.Never
	Successes int        // since Repeat
	Problem   string     // the last failure of the current operation

	*script
	repeats  bool
	awaited  destination    // of the current request
	producer event.Producer // the ID is -1 if it must be initialized
	memberID string
}

// NewCanary returns the client that runs k.
func NewCanary(id int, h *fault.Header, k *Canary) *Client {
	spec := fault.Client{Timeout: cmp.Or(k.Timeout, CanaryTimeout), Backoff: canaryBackoff}
	for n := range h.BrokerCount() {
		spec.Bootstrap = append(spec.Bootstrap, (id+n)%h.BrokerCount())
	}
	k.script = newScript(newClient(id, h, spec), k.run)
	k.hasMore = func() bool { return k.repeats }
	k.c.role = k
	k.producer.ID = -1
	k.resume(Moment{})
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

// AwaitedPartition returns the partition of CanaryTopic whose leader must serve the current request, if there is one.
func (k *Canary) AwaitedPartition() (partition int32, ok bool) {
	return k.awaited.partition, k.active && k.awaited.keyType == topicKey
}

func canaryLeader(partition int32) destination {
	return destination{key: CanaryTopic, keyType: topicKey, partition: partition}
}

// call retries a request until it succeeds.
func (k *Canary) call(to destination, msg kmsg.Request) kmsg.Response {
	return k.callUntil(request{to: to, msg: msg}, nil).resp
}

// callUntil retries r until it succeeds, or its response has an error that isFinal accepts. isFinal may be nil.
func (k *Canary) callUntil(r request, isFinal func(event.Code) bool) outcome {
	k.awaited = r.to
	r.dialWait = canaryBackoff
	if len(k.c.conns) == 1 && r.to.keyType == topicKey { // Only its lookup creates the topic of a coordinator.
		r.to = anyBroker
	}
	k.awaitStep()
	return k.do(r, func(o outcome) bool {
		name := kmsg.NameForKey(r.msg.Key())
		if o.inLookup {
			name = "the lookup for " + name
		}
		switch {
		case o.unreachable:
			k.Problem = fmt.Sprintf("cannot connect to broker %d", o.broker)
		case o.resp == nil:
			k.Problem = fmt.Sprintf("%s got no response from broker %d", name, o.broker)
		default:
			k.Problem = fmt.Sprintf("%s got %s from broker %d", name, o.code, o.broker)
		}
		delete(k.brokers, r.to)
		k.backOff()
		return o.resp == nil || o.inLookup || isFinal == nil || !isFinal(o.code)
	})
}

func (k *Canary) run() {
	k.Since, k.Problem = k.now.Now, "its request has no response"
	switch k.Op {
	case CanarySetup:
		k.createTopic()
		k.createInternalTopic(groupKey, coremetadata.OffsetsTopic)
		k.createInternalTopic(transactionKey, coremetadata.TransactionsTopic)
	case CanaryQuotaSetup:
		k.createTopic()
		k.setQuota()
	case CanaryTopicSetup, CanaryOverloadSetup:
		k.createTopic()
	case CanaryFetch:
		k.fetch()
	case CanaryTrim:
		k.call(canaryLeader(0), deleteBefore(CanaryTopic, event.HighWatermark, 30_000))
	case CanaryProduce:
		k.produce(nil)
	case CanaryCommit:
		k.commit()
	case CanaryTransaction, CanaryBegin:
		for !k.transact() {
			k.producer.ID = -1
		}
	case CanaryRebalance:
		k.rebalance()
	case CanaryShare:
		k.deliverShare()
	}
	k.Since = event.Never
	k.notBefore = k.now.Now + canaryInterval
	k.Successes++
}

func (k *Canary) createTopic() {
	brokers := len(k.c.conns)
	t := kmsg.CreateTopicsRequestTopic{
		Topic: CanaryTopic, NumPartitions: int32(brokers), ReplicationFactor: int16(min(3, brokers)),
	}
	if k.Op == CanaryOverloadSetup {
		t.Topic, t.NumPartitions = OverloadTopic, 1
	}
	const unlimited = "9223372036854775807"
	for _, config := range [][2]string{ // admins may have changed the defaults, and clocks may be wrong
		{coremetadata.MinInsyncReplicas, strconv.Itoa(min(2, brokers))},
		{"max.message.bytes", "8192"},
		{"segment.bytes", strconv.Itoa(cmp.Or(k.SegmentBytes, 65536))},
		{"message.timestamp.before.max.ms", unlimited},
		{"message.timestamp.after.max.ms", unlimited},
		{"retention.ms", "-1"},
	} {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config[0], Value: new(config[1])})
	}
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 1500, Topics: []kmsg.CreateTopicsRequestTopic{t}}
	k.callUntil(request{to: anyBroker, msg: req, check: func(r kmsg.Response) event.Code {
		code := errorCode(r)
		switch code {
		case event.CodeTopicAlreadyExists:
			return event.CodeNone
		case event.CodeInvalidConfig:
			k.c.fail("the valid configs of topic " + t.Topic + " were rejected as invalid")
		}
		return code
	}}, nil)
}

func (k *Canary) setQuota() {
	ops := []kmsg.AlterClientQuotasRequestEntryOp{{Key: event.QuotaProduce, Value: AbuserQuota}}
	if k.LimitsFetches {
		ops = append(ops, kmsg.AlterClientQuotasRequestEntryOp{Key: event.QuotaFetch, Value: AbuserQuota})
	}
	k.call(anyBroker, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: event.QuotaUser, Name: new(AbuserName)}},
		Ops:    ops,
	}}})
}

// createInternalTopic creates and configures the topic of the coordinators for a type of key.
func (k *Canary) createInternalTopic(keyType int8, name string) {
	k.call(anyBroker, findCoordinator(destination{key: CanaryTopic, keyType: keyType}))
	k.call(anyBroker, setTopicConfig(name, coremetadata.MinInsyncReplicas, "2"))
}

func setTopicConfig(name, key, value string) kmsg.Request {
	return setConfigs(kmsg.ConfigResourceTypeTopic, name, key+"="+value)
}

// partition returns the partition of CanaryTopic that the current operation writes to.
func (k *Canary) partition() int32 { return k.Partitions[k.Successes%len(k.Partitions)] }

func (k *Canary) produce(isFinal func(event.Code) bool) event.Code {
	partition, w := k.partition(), record.NewBuilder()
	if k.Op == CanaryTransaction || k.Op == CanaryBegin {
		w.ProducerID, w.ProducerEpoch, w.BaseSequence = k.producer.ID, k.producer.Epoch, 0
		w.Transactional = true
	}
	req := canaryProduce(k.c, k.now, w, partition, k.Bytes)
	if w.Transactional {
		req.TransactionID = &k.Key
	}
	return k.callUntil(request{to: canaryLeader(partition), msg: req}, isFinal).code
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
	req := canaryFetch(500, 1)
	req.MaxBytes = 64 << 10 // More might not pass the smallest sockets within the timeout.
	k.callUntil(request{to: canaryLeader(0), msg: req, check: func(resp kmsg.Response) event.Code {
		r := resp.(*kmsg.FetchResponse)
		if r.ErrorCode != 0 {
			return event.Code(r.ErrorCode)
		}
		p := &r.Topics[0].Partitions[0]
		if p.ErrorCode == 0 && len(p.RecordBatches) == 0 {
			return event.CodeRequestTimedOut // the broker had no memory for records
		}
		return event.Code(p.ErrorCode)
	}}, nil)
}

func (k *Canary) commit() {
	k.call(destination{key: k.Key}, &kmsg.OffsetCommitRequest{
		Version: 9, Group: k.Key, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: CanaryTopic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(k.now.Event)}},
		}},
	})
}

// transact writes one batch, and reports whether it was committed. The coordinator accepts the batch only once the
// markers of the previous transaction are written, so two successes in a row cover those too.
func (k *Canary) transact() bool {
	if k.producer.ID < 0 {
		r := k.call(coordinatorOf(k.Key), &kmsg.InitProducerIDRequest{
			Version: 4, TransactionalID: &k.Key, TransactionTimeoutMillis: canarySession, ProducerID: -1,
			ProducerEpoch: -1,
		}).(*kmsg.InitProducerIDResponse)
		k.producer = event.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}
	}
	if len(k.Partitions) == 0 {
		return true
	}
	if k.produce(isAborted) != event.CodeNone {
		delete(k.brokers, coordinatorOf(k.Key))
		return false
	}
	if k.Op == CanaryBegin {
		return true
	}
	r := k.callUntil(request{to: coordinatorOf(k.Key), msg: &kmsg.EndTxnRequest{
		Version: 5, TransactionalID: k.Key, ProducerID: k.producer.ID, ProducerEpoch: k.producer.Epoch, Commit: true,
	}}, isAborted).resp.(*kmsg.EndTxnResponse)
	k.producer = event.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}
	return r.ErrorCode == 0
}

// isAborted reports whether code means that a transaction cannot commit, as when a new coordinator's clock is past its
// timeout.
func isAborted(code event.Code) bool {
	return code == event.CodeProducerFenced || code == event.CodeInvalidProducerEpoch ||
		code == event.CodeInvalidTxnState || code == event.CodeTransactionAbortable ||
		code == event.CodeInvalidProducerIDMapping
}

func mustRejoin(code event.Code) bool {
	return code == event.CodeUnknownMemberID || code == event.CodeMemberIDRequired ||
		code == event.CodeRebalanceInProgress || code == event.CodeIllegalGeneration
}

// rebalance completes a rebalance of a classic group with one member. Its assignment must be written to the log.
func (k *Canary) rebalance() {
	for {
		version := strconv.AppendUint(nil, k.now.Event, 10) // a changed subscription always causes a rebalance
		o := k.callUntil(request{to: destination{key: k.Key}, msg: &kmsg.JoinGroupRequest{
			Version: 9, Group: k.Key, MemberID: k.memberID, ProtocolType: CanaryTopic,
			SessionTimeoutMillis: canarySession, RebalanceTimeoutMillis: canarySession,
			Protocols: []kmsg.JoinGroupRequestProtocol{{Name: CanaryTopic, Metadata: version}},
		}}, mustRejoin)
		joined := o.resp.(*kmsg.JoinGroupResponse)
		if o.code == event.CodeNone {
			o = k.callUntil(request{to: destination{key: k.Key}, msg: &kmsg.SyncGroupRequest{
				Version: 4, Group: k.Key, MemberID: k.memberID, Generation: joined.Generation,
				GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
					{MemberID: k.memberID, MemberAssignment: version},
				},
			}}, mustRejoin)
		}
		switch o.code {
		case event.CodeNone:
			return
		case event.CodeMemberIDRequired:
			k.memberID = joined.MemberID
		case event.CodeUnknownMemberID:
			k.memberID = ""
		}
	}
}
