package workload

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	catalog "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/sim/fault"
)

const (
	undoGroup = fault.UndoPrefix + "group"
	undoID    = fault.UndoPrefix + "id"
	// undeleterAttempts limits how often an undeleter sends one operation.
	undeleterAttempts = 8
)

// undeleter is the role of fault.Undeleter. It uses partition 0 of each topic. Like an erratic client it accepts any
// result, and leaves the responses to the checkers, but it repeats an operation that has failed for a passing reason.
type undeleter struct {
	*erratic
	attempts  int                  // of the last operation; 0 once that has ended
	sequences map[event.UUID]int32 // by topic, in the current producer epoch; never iterated
	values    uint64
}

func newUndeleter(c *Client, h *fault.Header) *undeleter {
	return &undeleter{erratic: newErratic(c, h), sequences: map[event.UUID]int32{}}
}

func (u *undeleter) mustRepeat() bool { return u.attempts > 0 && u.attempts < undeleterAttempts }

func (u *undeleter) done(c *Client) bool { return u.erratic.done(c) && !u.mustRepeat() }

func (u *undeleter) deadline(c *Client) event.Time {
	switch {
	case u.busy:
		return event.Never
	case u.mustRepeat():
		return u.notBefore
	}
	return c.pauseUntil
}

func (u *undeleter) pump(c *Client, m Moment) {
	u.now = m
	if u.done(c) || m.Now < u.deadline(c) {
		return
	}
	if !u.mustRepeat() {
		u.attempts = 0
		c.advance(m)
	}
	u.attempts++
	u.notBefore = m.Now + event.Time(u.attempts)*c.spec.Backoff
	op := &c.ops[c.next-1]
	u.Seq = choices(op.Variant)
	u.start(op)
}

// finish ends the operation unless code is transient, and returns code.
func (u *undeleter) finish(code int16) int16 {
	switch event.Code(code) {
	case event.CodeNotLeaderOrFollower, event.CodeRequestTimedOut, event.CodeNotEnoughReplicas,
		event.CodeNotCoordinator, event.CodeCoordinatorNotAvailable, event.CodeCoordinatorLoadInProgress,
		event.CodeConcurrentTransactions, event.CodeInvalidReplicationFactor:
	default:
		u.attempts = 0
	}
	return code
}

func (u *undeleter) start(op *fault.Op) {
	switch name := op.Key; op.Do {
	case DoCreateTopic:
		u.create(name)
	case DoDeleteTopic:
		req := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{name}, TimeoutMillis: 1000}
		sendTo(u.erratic, u.c.defaultBroker, req, func(r *kmsg.DeleteTopicsResponse) {
			u.finish(r.Topics[0].ErrorCode)
		})
	case DoUndeleteTopic:
		u.alterDeleted(func(t event.DeletedTopic) event.Operation {
			return &event.UndeleteTopic{Name: t.Name, ID: t.ID, NewName: name, ValidateOnly: u.OneIn(10)}
		})
	case DoPurgeTopic:
		u.alterDeleted(func(t event.DeletedTopic) event.Operation {
			return &event.PurgeTopic{Name: t.Name, ID: t.ID, ValidateOnly: u.OneIn(10)}
		})
	case DoProtectTopic:
		u.alter(event.ResourceTopic, name, catalog.DeletionProtection, cmp.Or(op.Value, "false"))
	case DoProduce, DoProduceInTxn, DoFetch, DoDeleteRecords:
		u.findLeader(name, func(id event.UUID, leader int) { u.useLeader(op, id, leader) })
	case DoCommit:
		u.commitOffset(name)
	case DoCommitInTxn:
		u.commitOffsetInTxn(name)
	case DoFetchOffsets:
		u.fetchOffsets(name)
	case DoInitProducer:
		u.restartProducer()
	default:
		u.finishTxn(op.Do == DoCommitTxn)
	}
}

// create creates a topic that is tiered if the run allows that, and sometimes has a short retention.
func (u *undeleter) create(name string) {
	first := &u.h.Topics[0]
	t := fault.Topic{Segment: 4096, MinInsync: first.MinInsync}
	if u.h.Tier != nil && u.OneIn(2) {
		t.Tiered = &fault.TieredTopic{LocalBytes: "0", LocalMs: "-2"}
	}
	if u.OneIn(4) {
		t.RetentionMs = int64(u.LogBetween(20, 400) * u.h.NodeCount())
	}
	sendTo(u.erratic, u.c.defaultBroker, &kmsg.CreateTopicsRequest{
		Version: 7, TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: name, NumPartitions: 1, ReplicationFactor: max(1, first.Replicas), Configs: topicConfigs(&t),
		}},
	}, func(r *kmsg.CreateTopicsResponse) { u.finish(r.Topics[0].ErrorCode) })
}

func (u *undeleter) alter(kind int8, name, key, value string) {
	sendTo(u.erratic, u.c.defaultBroker, &kmsg.IncrementalAlterConfigsRequest{
		Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceType(kind), ResourceName: name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}},
	}, func(r *kmsg.IncrementalAlterConfigsResponse) { u.finish(r.Resources[0].ErrorCode) })
}

// alterDeleted lists the trash, and undeletes or purges one of the client's topics in it.
func (u *undeleter) alterDeleted(change func(event.DeletedTopic) event.Operation) {
	sendOperation(u.erratic, &event.ListDeletedTopics{}, func(r *event.ListDeletedTopicsReply) {
		own := slices.DeleteFunc(r.Topics, func(t event.DeletedTopic) bool { return !fault.IsUndoTopic(t.Name) })
		if len(own) == 0 {
			u.finish(0)
			return
		}
		op := change(fault.Pick(u.Seq, own...))
		sendOperation(u.erratic, op, func(r *event.AdminReply) { u.finish(int16(r.Code)) })
	})
}

// sendOperation is sendTo for one of Highwater's own operations.
func sendOperation[R event.OperationReply](e *erratic, op event.Operation, then func(R)) {
	sendTo(e, e.c.defaultBroker, kafka.OperationRequest(op), func(resp *kmsg.DescribeClusterResponse) {
		then(protocol.Decode(op, resp).Reply.(R))
	})
}

// findLeader calls then if the topic has a leader. If there is no such topic, then gets the default broker.
func (u *undeleter) findLeader(name string, then func(id event.UUID, leader int)) {
	req := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	sendTo(u.erratic, u.c.defaultBroker, req, func(r *kmsg.MetadataResponse) {
		switch t := &r.Topics[0]; {
		case len(t.Partitions) == 0:
			then(event.UUID{}, u.c.defaultBroker)
		case t.Partitions[0].Leader >= 0:
			then(t.TopicID, int(t.Partitions[0].Leader))
		}
	})
}

func (u *undeleter) useLeader(op *fault.Op, id event.UUID, leader int) {
	switch {
	case op.Do == DoFetch:
		u.fetch(op.Key, leader)
	case op.Do == DoDeleteRecords:
		sendTo(u.erratic, leader, &kmsg.DeleteRecordsRequest{
			Version: 2, TimeoutMillis: 500, Topics: []kmsg.DeleteRecordsRequestTopic{{
				Topic: op.Key, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 0}},
			}},
		}, func(r *kmsg.DeleteRecordsResponse) { u.finish(r.Topics[0].Partitions[0].ErrorCode) })
	case op.Do == DoProduce:
		u.produce(op.Key, id, leader, false)
	case u.producer.current.ID < 0:
		u.finish(0)
	case u.c.spec.TxnVersion == 1:
		p := u.producer.current
		sendToCoordinator(u.erratic, coordinatorOf(undoID), &kmsg.AddPartitionsToTxnRequest{
			Version: 3, TransactionalID: undoID, ProducerID: p.ID, ProducerEpoch: p.Epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: op.Key, Partitions: []int32{0}}},
		}, func(r *kmsg.AddPartitionsToTxnResponse) int16 {
			return u.continueAfter(r.Topics[0].Partitions[0].ErrorCode, func() { u.produce(op.Key, id, leader, true) })
		})
	default:
		u.produce(op.Key, id, leader, true)
	}
}

// continueAfter calls next if the first request of an operation has succeeded, and returns its code.
func (u *undeleter) continueAfter(code int16, next func()) int16 {
	if code != 0 {
		return u.finish(code)
	}
	next()
	return code
}

// produce writes a new batch. A transactional one is sent once, because each attempt takes a sequence number.
func (u *undeleter) produce(name string, id event.UUID, leader int, transactional bool) {
	if !u.c.ensureConnected(leader) {
		return
	}
	w, req := record.NewBuilder(), &kmsg.ProduceRequest{Version: 11, Acks: -1, TimeoutMillis: 1000}
	if transactional {
		w.ProducerID, w.ProducerEpoch = u.producer.current.ID, u.producer.current.Epoch
		w.Transactional, w.BaseSequence = true, u.sequences[id]
		req.Version, req.TransactionID = int16(10+u.c.spec.TxnVersion), new(undoID)
		u.sequences[id]++
		u.finish(0)
	}
	u.values++
	number, size := u.values, u.LogBetween(30, 3000)
	if transactional && u.h.Trash.SameBatches {
		// The leader may know another topic by this name, which has already received the sequence number. It takes the
		// batch for a retry, so the batch must be one.
		number = 1<<32 | uint64(w.ProducerEpoch)<<16 | uint64(w.BaseSequence)
		size = fault.NewRand(u.h.Seed, fault.StreamWorkload, number).Seq().LogBetween(30, 3000)
	}
	value := history.NewValue(u.c.id, number).Append(nil, size)
	w.Add(u.c.wallMs+int64(u.now.Now/event.Millisecond), nil, value)
	req.Topics = []kmsg.ProduceRequestTopic{
		{Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: w.Build()}}},
	}
	sendTo(u.erratic, leader, req, func(r *kmsg.ProduceResponse) { u.finish(r.Topics[0].Partitions[0].ErrorCode) })
}

func (u *undeleter) fetch(name string, leader int) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 16
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.IsolationLevel, req.MaxBytes, req.SessionEpoch = 12, int8(u.Below(2)), 1<<16, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: name, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	sendTo(u.erratic, leader, req, func(*kmsg.FetchResponse) { u.finish(0) })
}

// commitOffset sometimes uses a version that has a retention time.
func (u *undeleter) commitOffset(name string) {
	sendToCoordinator(u.erratic, destination{key: undoGroup}, &kmsg.OffsetCommitRequest{
		Version: fault.Pick[int16](u.Seq, 4, 8, 8), Group: undoGroup, Generation: -1,
		RetentionTimeMillis: fault.TrashDayMs, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic:      name,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(u.now.Event), LeaderEpoch: -1}},
		}},
	}, func(r *kmsg.OffsetCommitResponse) int16 { return u.finish(r.Topics[0].Partitions[0].ErrorCode) })
}

func (u *undeleter) commitOffsetInTxn(name string) {
	p := u.producer.current
	commit := func() {
		sendToCoordinator(u.erratic, destination{key: undoGroup}, &kmsg.TxnOffsetCommitRequest{
			Version: u.txnVersion(), TransactionalID: undoID, ProducerID: p.ID, ProducerEpoch: p.Epoch,
			Group: undoGroup, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic:      name,
				Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: int64(u.now.Event), LeaderEpoch: -1}},
			}},
		}, func(r *kmsg.TxnOffsetCommitResponse) int16 { return u.finish(r.Topics[0].Partitions[0].ErrorCode) })
	}
	switch {
	case p.ID < 0:
		u.finish(0)
	case u.c.spec.TxnVersion == 1:
		sendToCoordinator(u.erratic, coordinatorOf(undoID), &kmsg.AddOffsetsToTxnRequest{
			Version: 3, TransactionalID: undoID, ProducerID: p.ID, ProducerEpoch: p.Epoch, Group: undoGroup,
		}, func(r *kmsg.AddOffsetsToTxnResponse) int16 { return u.continueAfter(r.ErrorCode, commit) })
	default:
		commit()
	}
}

func (u *undeleter) fetchOffsets(name string) {
	req := &kmsg.OffsetFetchRequest{Version: 7, Group: undoGroup, RequireStable: u.OneIn(2)}
	if !u.OneIn(3) { // otherwise all of them
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: name, Partitions: []int32{0}}}
	}
	sendToCoordinator(u.erratic, destination{key: undoGroup}, req, func(r *kmsg.OffsetFetchResponse) int16 {
		return u.finish(r.ErrorCode)
	})
}

func (u *undeleter) restartProducer() {
	u.producer.current = event.Producer{ID: -1, Epoch: -1}
	sendToCoordinator(u.erratic, coordinatorOf(undoID), &kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: new(undoID), ProducerID: -1, ProducerEpoch: -1,
		TransactionTimeoutMillis: int32(u.LogBetween(100, 2000) * u.h.NodeCount()),
	}, func(r *kmsg.InitProducerIDResponse) int16 {
		if r.ErrorCode == 0 {
			u.producer.adopt(r.ProducerID, r.ProducerEpoch)
			clear(u.sequences)
		}
		return u.finish(r.ErrorCode)
	})
}

// finishTxn ends the transaction. The producer then writes nothing until it is initialized again.
func (u *undeleter) finishTxn(commit bool) {
	p := u.producer.current
	if p.ID < 0 {
		u.finish(0)
		return
	}
	sendToCoordinator(u.erratic, coordinatorOf(undoID), &kmsg.EndTxnRequest{
		Version: u.txnVersion(), TransactionalID: undoID, ProducerID: p.ID, ProducerEpoch: p.Epoch, Commit: commit,
	}, func(r *kmsg.EndTxnResponse) int16 {
		if r.ErrorCode == 0 {
			u.producer.current = event.Producer{ID: -1, Epoch: -1}
		}
		return u.finish(r.ErrorCode)
	})
}
