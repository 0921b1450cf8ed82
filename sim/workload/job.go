package workload

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	catalog "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/sim/fault"
)

// DoRestoreTopic is an operation of a job. It restores a topic whose records below Op.Offset are all gone, from a
// cluster that has had very many elections. Op.Value is as for DoCreateTopic.
const DoRestoreTopic = "restore-topic"

// jobClassic is the Op.Value of a group job that uses the classic protocol instead of KIP-848.
const jobClassic = "classic"

// job is the role of fault.Job. Op.Key names the topic, group or transactional ID of an operation, and each topic has
// one partition. A job records no history, and leaves the responses to the checkers.
type job struct {
	*script
	values uint64
}

func newJob(c *Client) *job {
	j := &job{}
	j.script = newScript(c, j.run)
	return j
}

func (j *job) run() {
	switch op := j.takeOp(); op.Do {
	case DoCreateTopic:
		j.createTopic(op)
	case DoRestoreTopic:
		j.restoreTopic(op)
	case DoAlterConfig:
		for _, config := range parseConfigs(op.Value) {
			j.call(anyBroker, setTopicConfig(op.Key, config.Key, config.Value))
		}
	case DoDeleteTopic:
		j.call(anyBroker, &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{op.Key}, TimeoutMillis: 1500})
	case DoDeleteRecords:
		j.call(leaderOf(op.Key), deleteBefore(op.Key, event.HighWatermark, 1500))
	case DoProduce, DoProduceKeyed:
		j.produce(op)
	case DoCommit:
		j.commit(op.Key, "", -1)
	case DoLeave, DoVanish:
		if op.Value == jobClassic {
			j.useClassicGroup(op)
		} else {
			j.useConsumerGroup(op)
		}
	default:
		j.transact(op)
	}
}

func leaderOf(topic string) destination { return destination{key: topic, keyType: topicKey} }

// jobRetries are the errors after which a job repeats a request.
var jobRetries = []event.Code{
	event.CodeNotLeaderOrFollower, event.CodeRequestTimedOut, event.CodeNotEnoughReplicas,
	event.CodeNotEnoughReplicasAfter, event.CodeNotCoordinator, event.CodeCoordinatorNotAvailable,
	event.CodeCoordinatorLoadInProgress, event.CodeConcurrentTransactions, event.CodeInvalidReplicationFactor,
	event.CodeNotController,
}

// jobLookups limits the failed lookups for one request, because a shrunk plan may lack the topic.
const jobLookups = 100

// call repeats a request until it has a lasting result. It reports whether that is a success.
func (j *job) call(to destination, msg kmsg.Request) (kmsg.Response, bool) {
	return j.send(request{to: to, msg: msg})
}

func (j *job) send(r request) (kmsg.Response, bool) {
	j.awaitStep()
	r.dialWait = j.c.spec.Backoff
	lookups := 0
	o := j.do(r, func(o outcome) bool {
		delete(j.brokers, r.to)
		if o.inLookup {
			lookups++
		}
		again := lookups < jobLookups && (o.resp == nil || o.inLookup || slices.Contains(jobRetries, o.code))
		if again {
			j.backOff()
		}
		return again
	})
	if o.inLookup {
		return nil, false
	}
	return o.resp, o.code == event.CodeNone
}

// parseConfigs parses pairs of KEY=VALUE between spaces.
func parseConfigs(text string) (configs []event.ConfigEntry) {
	for pair := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(pair, "=")
		configs = append(configs, event.ConfigEntry{Key: key, Value: value})
	}
	return configs
}

// createTopic creates a topic with the configs in op.Value.
func (j *job) createTopic(op *fault.Op) {
	t := kmsg.CreateTopicsRequestTopic{Topic: op.Key, NumPartitions: 1, ReplicationFactor: -1}
	for _, config := range parseConfigs(op.Value) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config.Key, Value: &config.Value})
	}
	j.call(anyBroker, &kmsg.CreateTopicsRequest{
		Version: 7, TimeoutMillis: 1500, Topics: []kmsg.CreateTopicsRequestTopic{t},
	})
}

// restoreTopic sends the requests of a restore.
func (j *job) restoreTopic(op *fault.Op) {
	mirror := "restore-" + op.Key
	j.operate(&event.CreateMirror{Mirror: mirror, State: catalog.MirrorRestoring})
	described, _ := j.operate(&event.DescribeMirrors{Mirror: mirror}).(*event.DescribeMirrorsReply)
	if described == nil || len(described.Mirrors) == 0 {
		return
	}
	j.operate(&event.CreateMirrorTopic{
		Name: op.Key, Partitions: 1, Replicas: 3, Configs: parseConfigs(op.Value), Renamed: true,
		Origin: event.Origin{
			Mirror: mirror, MirrorID: described.Mirrors[0].Definition.ID, Topic: event.UUID{1, byte(j.c.id)},
			CreatedMs: j.wallMs(), Clusters: []string{"source"}, SourceEpoch: math.MaxInt32,
		},
	})
	for base := int64(0); base < op.Offset; base += math.MaxInt32 {
		req := produceOne(op.Key, record.Filler(base, min(base+math.MaxInt32, op.Offset), 0))
		req.UnknownTags.Set(kafka.TagRestore, nil)
		j.call(leaderOf(op.Key), req)
	}
	j.operate(&event.PromoteMirror{Mirror: mirror, Force: true})
}

// operate sends one of Highwater's own operations, and returns its response or nil. It then gives all brokers the time
// to learn of the change.
func (j *job) operate(op event.Operation) (reply any) {
	accept := func(kmsg.Response) event.Code { return event.CodeNone }
	if resp, ok := j.send(request{to: anyBroker, msg: kafka.OperationRequest(op), check: accept}); ok {
		reply = protocol.Decode(op, resp).Reply
	}
	j.notBefore = j.now.Now + event.Second
	return reply
}

func (j *job) wallMs() int64 { return j.c.wallMs + int64(j.now.Now/event.Millisecond) }

func (j *job) initProducer(to destination, transactionalID *string) (p event.Producer, ok bool) {
	resp, ok := j.call(to, &kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: transactionalID, TransactionTimeoutMillis: 20_000, ProducerID: -1,
		ProducerEpoch: -1,
	})
	if !ok {
		return p, false
	}
	r := resp.(*kmsg.InitProducerIDResponse)
	return event.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}, true
}

// produce writes op.Records batches as a new producer, whose sequence wraps after the first. The keys of DoProduceKeyed
// begin with op.Value, and its records are tombstones if op.Bytes is 0.
func (j *job) produce(op *fault.Op) {
	p, ok := j.initProducer(anyBroker, nil)
	for n := 0; ok && n < op.Records; n++ {
		w := record.NewBuilder()
		w.ProducerID, w.ProducerEpoch, w.BaseSequence = p.ID, p.Epoch, int32(n-1)&math.MaxInt32
		var key []byte
		if op.Do == DoProduceKeyed {
			key = fmt.Appendf(nil, "%s-%d", op.Value, n)
		}
		_, ok = j.call(leaderOf(op.Key), j.produceRequest(op.Key, w, key, op.Bytes))
	}
}

func (j *job) produceRequest(topic string, w *record.Builder, key []byte, size int) *kmsg.ProduceRequest {
	var value []byte
	if size > 0 {
		j.values++
		value = history.NewValue(j.c.id, j.values).Append(nil, size)
	}
	w.Add(j.wallMs(), key, value)
	return produceOne(topic, w.Build())
}

// deleteBefore returns a request that deletes the records below offset in the first partition of a topic.
func deleteBefore(topic string, offset int64, timeoutMs int32) *kmsg.DeleteRecordsRequest {
	return &kmsg.DeleteRecordsRequest{Version: 2, TimeoutMillis: timeoutMs, Topics: []kmsg.DeleteRecordsRequestTopic{{
		Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}},
	}}}
}

func produceOne(topic string, batch record.Batch) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 12, Acks: -1, TimeoutMillis: 1500, Topics: []kmsg.ProduceRequestTopic{{
		Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}},
	}}}
}

// transact runs op.Records transactions (KIP-890), each with a batch and an offset of the group with the same name.
func (j *job) transact(op *fault.Op) {
	p, ok := j.initProducer(coordinatorOf(op.Key), &op.Key)
	for n := 0; ok && n < op.Records; n++ {
		w := record.NewBuilder()
		w.ProducerID, w.ProducerEpoch, w.BaseSequence, w.Transactional = p.ID, p.Epoch, 0, true
		produce := j.produceRequest(jobTxnTopic, w, nil, op.Bytes)
		produce.TransactionID = &op.Key
		if _, ok = j.call(leaderOf(jobTxnTopic), produce); !ok {
			return
		}
		_, ok = j.call(destination{key: op.Key}, &kmsg.TxnOffsetCommitRequest{
			Version: 5, TransactionalID: op.Key, ProducerID: p.ID, ProducerEpoch: p.Epoch, Group: op.Key,
			Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic:      j.c.topics[0].Name,
				Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: j.offset(), LeaderEpoch: -1}},
			}},
		})
		if !ok || op.Do == DoAbandonTxn {
			return
		}
		resp, ended := j.call(coordinatorOf(op.Key), &kmsg.EndTxnRequest{
			Version: 5, TransactionalID: op.Key, ProducerID: p.ID, ProducerEpoch: p.Epoch, Commit: op.Do == DoCommitTxn,
		})
		if !ended {
			return
		}
		r := resp.(*kmsg.EndTxnResponse)
		p = event.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch}
	}
}

// offset returns an offset to commit, which needs more than 32 bits.
func (j *job) offset() int64 { return 1<<32 + int64(j.now.Event) }

func (j *job) commit(group, member string, generation int32) {
	j.call(destination{key: group}, &kmsg.OffsetCommitRequest{
		Version: 9, Group: group, MemberID: member, Generation: generation, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic:      j.c.topics[0].Name,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: j.offset(), LeaderEpoch: -1}},
		}},
	})
}

// useClassicGroup joins a group and commits an offset. With DoLeave, it then leaves.
func (j *job) useClassicGroup(op *fault.Op) {
	to := destination{key: op.Key}
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{j.c.topics[0].Name}}
	resp, ok := j.call(to, &kmsg.JoinGroupRequest{
		Version: 3, Group: op.Key, ProtocolType: "consumer", SessionTimeoutMillis: j.c.groupSessionMs,
		RebalanceTimeoutMillis: 1000,
		Protocols:              []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	})
	if !ok {
		return
	}
	r := resp.(*kmsg.JoinGroupResponse)
	j.call(to, &kmsg.SyncGroupRequest{Version: 3, Group: op.Key, MemberID: r.MemberID, Generation: r.Generation})
	j.commit(op.Key, r.MemberID, r.Generation)
	if op.Do == DoLeave {
		j.call(to, &kmsg.LeaveGroupRequest{Version: 2, Group: op.Key, MemberID: r.MemberID})
	}
}

// useConsumerGroup is useClassicGroup for KIP-848.
func (j *job) useConsumerGroup(op *fault.Op) {
	to, member := destination{key: op.Key}, fmt.Sprintf("%s-%d", j.c.name, j.c.next)
	resp, ok := j.call(to, &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: op.Key, MemberID: member, RebalanceTimeoutMillis: 1000,
		SubscribedTopicNames: []string{j.c.topics[0].Name}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	})
	if !ok {
		return
	}
	j.commit(op.Key, member, resp.(*kmsg.ConsumerGroupHeartbeatResponse).MemberEpoch)
	if op.Do == DoLeave {
		j.call(to, &kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: op.Key, MemberID: member, MemberEpoch: event.EpochLeave, RebalanceTimeoutMillis: -1,
		})
	}
}
