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
	finished  bool                 // the current operation needs no further attempt
	sequences map[event.UUID]int32 // by topic, in the current producer epoch; never iterated
	values    uint64
}

func newUndeleter(c *Client, h *fault.Header) *undeleter {
	u := &undeleter{erratic: newErratic(c, h), sequences: map[event.UUID]int32{}}
	u.script = newScript(c, u.run)
	return u
}

func (u *undeleter) run() {
	op := u.takeOp()
	u.finished = false
	for n := 1; n <= undeleterAttempts && !u.finished; n++ {
		u.awaitStep()
		retryAt := u.now.Now + event.Time(n)*u.c.spec.Backoff
		u.notBefore = 0
		u.Seq = choices(op.Variant)
		u.try(op)
		u.notBefore = cmp.Or(u.notBefore, retryAt) // A failed request may have backed off already.
	}
	u.notBefore = 0
}

// finish ends the operation unless the response is nil or has a transient error.
func (u *undeleter) finish(resp kmsg.Response) {
	if resp != nil {
		u.finishWith(errorCode(resp))
	}
}

func (u *undeleter) finishWith(code event.Code) {
	switch code {
	case event.CodeNotLeaderOrFollower, event.CodeRequestTimedOut, event.CodeNotEnoughReplicas,
		event.CodeNotCoordinator, event.CodeCoordinatorNotAvailable, event.CodeCoordinatorLoadInProgress,
		event.CodeConcurrentTransactions, event.CodeInvalidReplicationFactor:
	default:
		u.finished = true
	}
}

func (u *undeleter) try(op *fault.Op) {
	switch name := op.Key; op.Do {
	case DoCreateTopic:
		u.create(name)
	case DoDeleteTopic:
		req := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{name}, TimeoutMillis: 1000}
		u.finish(u.send(u.c.defaultBroker, req))
	case DoUndeleteTopic:
		u.alterDeleted(func(t event.DeletedTopic) event.Operation {
			return &event.UndeleteTopic{Name: t.Name, ID: t.ID, NewName: name, ValidateOnly: u.OneIn(10)}
		})
	case DoPurgeTopic:
		u.alterDeleted(func(t event.DeletedTopic) event.Operation {
			return &event.PurgeTopic{Name: t.Name, ID: t.ID, ValidateOnly: u.OneIn(10)}
		})
	case DoProtectTopic:
		u.finish(u.send(u.c.defaultBroker, setTopicConfig(name, catalog.DeletionProtection, cmp.Or(op.Value, "false"))))
	case DoProduce, DoProduceInTxn, DoFetch, DoDeleteRecords:
		u.useLeader(op)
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
		t.RetentionMs = int64(u.LogBetween(20, 400) * u.h.BrokerCount())
	}
	u.finish(u.send(u.c.defaultBroker, &kmsg.CreateTopicsRequest{
		Version: 7, TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic: name, NumPartitions: 1, ReplicationFactor: max(1, first.Replicas), Configs: topicConfigs(&t),
		}},
	}))
}

// alterDeleted lists the trash, and undeletes or purges one of the client's topics in it.
func (u *undeleter) alterDeleted(change func(event.DeletedTopic) event.Operation) {
	list, ok := u.sendOperation(&event.ListDeletedTopics{}).(*event.ListDeletedTopicsReply)
	if !ok {
		return
	}
	own := slices.DeleteFunc(list.Topics, func(t event.DeletedTopic) bool { return !fault.IsUndoTopic(t.Name) })
	if len(own) == 0 {
		u.finished = true
	} else if r, ok := u.sendOperation(change(fault.Pick(u.Seq, own...))).(*event.AdminReply); ok {
		u.finishWith(r.Code)
	}
}

// sendOperation is send for one of Highwater's own operations.
func (u *undeleter) sendOperation(op event.Operation) any {
	if resp := u.send(u.c.defaultBroker, kafka.OperationRequest(op)); resp != nil {
		return protocol.Decode(op, resp).Reply
	}
	return nil
}

// useLeader runs op if its topic has a leader. If there is no such topic, it uses the default broker.
func (u *undeleter) useLeader(op *fault.Op) {
	req := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &op.Key}}}
	r, ok := u.send(u.c.defaultBroker, req).(*kmsg.MetadataResponse)
	if !ok {
		return
	}
	id, leader := event.UUID{}, u.c.defaultBroker
	if t := &r.Topics[0]; len(t.Partitions) > 0 {
		id, leader = t.TopicID, int(t.Partitions[0].Leader)
	}
	switch {
	case leader < 0:
	case op.Do == DoFetch:
		u.fetch(op.Key, leader)
	case op.Do == DoDeleteRecords:
		u.finish(u.send(leader, deleteBefore(op.Key, 0, 500)))
	case op.Do == DoProduce:
		u.produce(op.Key, id, leader, false)
	case u.producer.current.ID < 0:
		u.finished = true
	default:
		p := u.producer.current
		added := u.addToLegacyTxn(&kmsg.AddPartitionsToTxnRequest{
			Version: 3, TransactionalID: undoID, ProducerID: p.ID, ProducerEpoch: p.Epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: op.Key, Partitions: []int32{0}}},
		})
		if added {
			u.produce(op.Key, id, leader, true)
		}
	}
}

// addToLegacyTxn sends req if the client's transaction protocol needs it, and reports whether the operation continues.
func (u *undeleter) addToLegacyTxn(req kmsg.Request) bool {
	if u.c.spec.TxnVersion != 1 {
		return true
	}
	resp := u.call(coordinatorOf(undoID), req)
	if resp != nil && errorCode(resp) == event.CodeNone {
		return true
	}
	u.finish(resp)
	return false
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
		u.finished = true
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
	u.finish(u.send(leader, req))
}

func (u *undeleter) fetch(name string, leader int) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 16
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.IsolationLevel, req.MaxBytes, req.SessionEpoch = 12, int8(u.Below(2)), 1<<16, -1
	req.Topics = []kmsg.FetchRequestTopic{{Topic: name, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	u.finished = u.send(leader, req) != nil
}

// commitOffset sometimes uses a version that has a retention time.
func (u *undeleter) commitOffset(name string) {
	u.finish(u.call(destination{key: undoGroup}, &kmsg.OffsetCommitRequest{
		Version: fault.Pick[int16](u.Seq, 4, 8, 8), Group: undoGroup, Generation: -1,
		RetentionTimeMillis: fault.TrashDayMs, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic:      name,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(u.now.Event), LeaderEpoch: -1}},
		}},
	}))
}

func (u *undeleter) commitOffsetInTxn(name string) {
	p := u.producer.current
	if p.ID < 0 {
		u.finished = true
		return
	}
	added := u.addToLegacyTxn(&kmsg.AddOffsetsToTxnRequest{
		Version: 3, TransactionalID: undoID, ProducerID: p.ID, ProducerEpoch: p.Epoch, Group: undoGroup,
	})
	if added {
		u.finish(u.call(destination{key: undoGroup}, &kmsg.TxnOffsetCommitRequest{
			Version: u.txnVersion(), TransactionalID: undoID, ProducerID: p.ID, ProducerEpoch: p.Epoch,
			Group: undoGroup, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic:      name,
				Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: int64(u.now.Event), LeaderEpoch: -1}},
			}},
		}))
	}
}

func (u *undeleter) fetchOffsets(name string) {
	req := &kmsg.OffsetFetchRequest{Version: 7, Group: undoGroup, RequireStable: u.OneIn(2)}
	if !u.OneIn(3) { // otherwise all of them
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: name, Partitions: []int32{0}}}
	}
	u.finish(u.call(destination{key: undoGroup}, req))
}

func (u *undeleter) restartProducer() {
	u.producer.current = event.Producer{ID: -1, Epoch: -1}
	resp := u.call(coordinatorOf(undoID), &kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: new(undoID), ProducerID: -1, ProducerEpoch: -1,
		TransactionTimeoutMillis: int32(u.LogBetween(100, 2000) * u.h.BrokerCount()),
	})
	if r, ok := resp.(*kmsg.InitProducerIDResponse); ok && r.ErrorCode == 0 {
		u.producer.adopt(r.ProducerID, r.ProducerEpoch)
		clear(u.sequences)
	}
	u.finish(resp)
}

// finishTxn ends the transaction. The producer then writes nothing until it is initialized again.
func (u *undeleter) finishTxn(commit bool) {
	p := u.producer.current
	if p.ID < 0 {
		u.finished = true
		return
	}
	resp := u.call(coordinatorOf(undoID), &kmsg.EndTxnRequest{
		Version: u.txnVersion(), TransactionalID: undoID, ProducerID: p.ID, ProducerEpoch: p.Epoch, Commit: commit,
	})
	if r, ok := resp.(*kmsg.EndTxnResponse); ok && r.ErrorCode == 0 {
		u.producer.current = event.Producer{ID: -1, Epoch: -1}
	}
	u.finish(resp)
}
