package workload

import (
	"cmp"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func coordinatorOf(transactionalID string) destination {
	return destination{key: transactionalID, keyType: 1}
}

// isLegacy reports whether the client adds partitions itself and keeps its epoch between transactions (KIP-98). A late
// request could then join or end its next transaction. Like the Java client, it gets a new epoch if one may be left.
func (x *transactor) isLegacy() bool { return x.c.spec.TxnVersion == 1 }

func (x *transactor) version(legacy, current int16) int16 {
	if x.isLegacy() {
		return legacy
	}
	return current
}

// keepForReplay lets DoReplay repeat the pending request, if the protocol promises to tolerate that.
func (x *transactor) keepForReplay() {
	if !x.isLegacy() {
		x.sent = append(x.sent, x.pending)
	}
}

func (x *transactor) initProducer(id string, then func(event.Code)) {
	timeout := int32(x.rand.LogBetween(20, 400))
	if x.h.NodeCount() > 1 {
		timeout *= 10
	}
	req := &kmsg.InitProducerIDRequest{
		Version: 4, TransactionalID: &id, TransactionTimeoutMillis: timeout, ProducerID: -1, ProducerEpoch: -1,
	}
	if x.id == id && x.rand.OneIn(2) { // KIP-360
		req.ProducerID, req.ProducerEpoch = x.producer.ID, x.producer.Epoch
	}
	x.id = ""
	request(x, coordinatorOf(id), req, func(r *kmsg.InitProducerIDResponse) int16 {
		if r.ErrorCode == 0 {
			x.id, x.uncertain = id, false
			x.setProducer(r.ProducerID, r.ProducerEpoch)
		}
		return r.ErrorCode
	}, then)
}

func (x *transactor) setProducer(id int64, epoch int16) {
	if id < 0 || epoch < 0 {
		x.c.fail("the transaction coordinator returned a negative producer ID or epoch")
	}
	x.producer, x.sequences = event.Producer{ID: id, Epoch: epoch}, map[destination]int32{}
}

func (x *transactor) beginTxn() {
	if id := cmp.Or(x.op.Key, x.ownID); x.id != id || x.uncertain {
		x.initProducer(id, func(code event.Code) {
			if code == event.CodeNone {
				x.beginTxn()
			}
		})
		return
	}
	x.txn = x.c.beginOp(x.now, history.Transaction, &topic{}, 0)
	x.txn.Outcome, x.txn.PID, x.txn.Epoch = history.Fail, x.producer.ID, x.producer.Epoch
	write := func() { x.write(x.op.Extra + 1) }
	switch {
	case x.member != nil:
		x.consumeAssigned(write)
	case x.op.Do == DoSecondStage, x.op.Do != DoFirstStage && x.op.Key == "" && x.rand.OneIn(2):
		x.consume(x.id, 0, write)
	default:
		write()
	}
}

// orAbort returns a continuation that calls next after a success, and otherwise aborts the transaction.
func (x *transactor) orAbort(next func()) func(event.Code) {
	return func(code event.Code) {
		if code == event.CodeNone {
			next()
			return
		}
		x.txn.Code, x.uncertain = int16(code), true
		x.endTxn(false)
	}
}

// write writes the given number of batches, and ends the transaction.
func (x *transactor) write(batches int) {
	if batches == 0 {
		if x.rand.OneIn(4) {
			x.replay()
		}
		x.commitOffsets(func() { x.endTxn(x.op.Do == DoCommitTxn || isStage(x.op)) })
		return
	}
	to := x.chooseOutput()
	x.addPartition(to, func() {
		x.produce(to, true, x.orAbort(func() {
			x.sendStaleMarker(to)
			x.write(batches - 1)
		}))
		x.keepForReplay()
		if batches == 1 && x.op.Do == DoLateWrite {
			x.delayPastAbort(x.pending)
		}
	})
}

// sendStaleMarker sometimes asks a partition of the open transaction to abort that of the previous epoch.
func (x *transactor) sendStaleMarker(to destination) {
	if limits := x.h.Transactions; limits != nil && limits.StaleMarkers && x.producer.Epoch > 0 && x.rand.OneIn(12) {
		ended := event.Producer{ID: x.producer.ID, Epoch: x.producer.Epoch - 1}
		x.sendUnawaited(&txnCall{to: to, broker: noLeader, req: abortMarker(ended, to.topic.Name, to.partition)})
	}
}

// chooseOutput returns the partition for the next batch of the transaction.
func (x *transactor) chooseOutput() destination {
	topics := x.c.topics[:cmp.Or(x.h.TxnTopics(), len(x.c.topics))]
	switch last := &topics[len(topics)-1]; x.op.Do {
	case DoFirstStage:
		return destination{topic: &topics[0]}
	case DoSecondStage:
		return destination{topic: last, partition: last.Partitions - 1}
	}
	to := destination{topic: &topics[x.rand.Below(len(topics))]}
	to.partition = int32(x.rand.Below(int(to.topic.Partitions)))
	return to
}

// delayPastAbort aborts the transaction, and sends its last batch just before or afterwards.
func (x *transactor) delayPastAbort(late *txnCall) {
	x.uncertain = true
	x.endTxn(false)
	if x.rand.OneIn(2) {
		x.sendUnawaited(late)
		x.notBefore = x.now.Now + event.Time(x.rand.LogBetween(500, 100_000))*event.Microsecond
		return
	}
	ended := x.pending.then
	x.pending.then = func(code event.Code) {
		ended(code)
		x.notBefore = x.now.Now + event.Time(x.rand.LogBetween(1, 50_000))*event.Microsecond
		x.pending, late.then = late, func(event.Code) {}
	}
}

func (x *transactor) addPartition(to destination, next func()) {
	if !x.isLegacy() {
		next()
		return
	}
	request(x, coordinatorOf(x.id), &kmsg.AddPartitionsToTxnRequest{
		Version: 3, TransactionalID: x.id, ProducerID: x.producer.ID, ProducerEpoch: x.producer.Epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: to.topic.Name, Partitions: []int32{to.partition}}},
	}, func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }, x.orAbort(next))
}

// produce sends a batch of new values, and adds them to x.txn.
func (x *transactor) produce(to destination, transactional bool, then func(event.Code)) {
	w, txn, first := record.NewBuilder(), x.txn, len(x.txn.Writes)
	req := &kmsg.ProduceRequest{Version: x.version(fault.Pick[int16](x.rand, 7, 11), 12), Acks: -1, TimeoutMillis: 1000}
	if transactional {
		w.ProducerID, w.ProducerEpoch, w.BaseSequence = x.producer.ID, x.producer.Epoch, x.sequences[to]
		w.Transactional, req.TransactionID = true, new(x.id)
		x.sequences[to] += int32(x.op.Records)
	}
	for range x.op.Records {
		x.values++
		v := history.TxnWrite{
			Topic: to.topic.Name, Partition: to.partition, Offset: -1, Value: history.NewValue(x.c.id, x.values),
		}
		if to.topic.Compacted != nil {
			v.Key = strconv.Itoa(x.rand.LogBetween(1, 64))
		}
		w.Add(x.c.wallMs+int64(x.now.Now/event.Millisecond), []byte(v.Key), v.Value.Append(nil, x.op.Bytes))
		txn.Writes = append(txn.Writes, v)
	}
	req.Topics = []kmsg.ProduceRequestTopic{{
		Topic:      to.topic.Name,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: to.partition, Records: w.Build()}},
	}}
	request(x, to, req, func(r *kmsg.ProduceResponse) int16 {
		p := &r.Topics[0].Partitions[0]
		for i := first; i < len(txn.Writes) && p.ErrorCode == 0; i++ {
			txn.Writes[i].Offset = p.BaseOffset + int64(i-first)
		}
		return p.ErrorCode
	}, then)
}

// producePlain sends a batch without a producer ID, once. The history has it as a transaction.
func (x *transactor) producePlain(to destination) {
	x.txn = x.c.beginOp(x.now, history.Transaction, &topic{}, 0)
	x.produce(to, false, func(code event.Code) {
		if code == event.CodeNone {
			x.txn.Outcome, x.txn.Return = history.OK, x.now.Event
		}
	})
	x.pending.attempts = x.maxAttempts
}

func (x *transactor) commitOffsets(next func()) {
	if len(x.txn.Consumed) == 0 {
		next()
		return
	}
	input := x.txn.Consumed[0]
	commit := func() {
		req := &kmsg.TxnOffsetCommitRequest{
			Version: x.version(3, 5), TransactionalID: x.id, Group: input.Group, ProducerID: x.producer.ID,
			ProducerEpoch: x.producer.Epoch, Generation: -1,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic:      input.Topic,
				Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: input.Partition, Offset: input.To}},
			}},
		}
		if x.member != nil {
			req.MemberID = x.member.ID
			req.Generation = x.member.Generation
		}
		request(x, destination{key: input.Group}, req,
			func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }, x.orAbort(next))
		x.keepForReplay()
	}
	if !x.isLegacy() {
		commit()
		return
	}
	request(x, coordinatorOf(x.id), &kmsg.AddOffsetsToTxnRequest{
		Version: 3, TransactionalID: x.id, Group: input.Group, ProducerID: x.producer.ID,
		ProducerEpoch: x.producer.Epoch,
	}, func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode }, x.orAbort(commit))
}

func (x *transactor) endTxn(commit bool) {
	if x.op.Do == DoAbandonTxn {
		x.id = ""
		return
	}
	if commit {
		x.txn.Outcome, x.txn.Commit = history.Unknown, x.now.Event
	}
	var call *txnCall
	request(x, coordinatorOf(x.id), &kmsg.EndTxnRequest{
		Version: x.version(3, 5), TransactionalID: x.id, ProducerID: x.producer.ID, ProducerEpoch: x.producer.Epoch,
		Commit: commit,
	}, func(r *kmsg.EndTxnResponse) int16 {
		if r.ErrorCode == 0 && !x.isLegacy() {
			x.setProducer(r.ProducerID, r.ProducerEpoch)
			x.uncertain = false
		}
		return r.ErrorCode
	}, func(code event.Code) {
		x.uncertain = x.uncertain || code != event.CodeNone
		switch {
		case code == event.CodeNone && commit:
			x.txn.Outcome, x.txn.Return = history.OK, x.now.Event
		case call.attempts == 0: // a final error, and no earlier attempt can have committed
			x.txn.Outcome, x.txn.Return = history.Fail, x.now.Event
		}
	})
	call = x.pending
	x.keepForReplay()
}
