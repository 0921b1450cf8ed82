package workload

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// poll reads a partition, sometimes from an earlier position. The final reader continues to the high watermark.
func (x *transactor) poll(to destination) {
	from := x.positions[to]
	switch {
	case x.final:
	case x.rand.OneIn(8):
		x.listStable(to)
		return
	case x.rand.OneIn(3):
		from = int64(x.rand.Below(int(from) + 1))
	}
	x.read(to, from, func(op *history.Op) {
		x.positions[to] = max(x.positions[to], op.End)
		if x.final && op.End > from {
			x.poll(to)
		}
	})
}

// listStable asks for the last stable offset, which a checker compares with the log.
func (x *transactor) listStable(to destination) {
	p := kmsg.ListOffsetsRequestTopicPartition{
		Partition: to.partition, CurrentLeaderEpoch: -1,
		Timestamp: fault.Pick[int64](x.rand, event.TimestampLatest, event.TimestampMax),
	}
	request(x, to, &kmsg.ListOffsetsRequest{
		Version: 7, ReplicaID: -1, IsolationLevel: 1,
		Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: to.topic.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p},
		}},
	}, func(r *kmsg.ListOffsetsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }, func(event.Code) {})
}

// read fetches with read_committed, possibly from a follower. If from was deleted, the operation fails and its End is
// the log start offset. A final read that an open transaction blocks fails with CodeUnstableOffsetCommit.
func (x *transactor) read(to destination, from int64, then func(*history.Op)) {
	op := x.c.beginOp(x.now, history.ReadCommitted, to.topic, to.partition)
	op.Offset, op.End, op.Final = from, from, x.final
	p, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	p.Partition, p.FetchOffset = to.partition, from
	p.PartitionMaxBytes = fault.Pick[int32](x.rand, 1, 2000, 8000, 1<<20)
	req.Version, req.IsolationLevel, req.SessionEpoch = fault.Pick[int16](x.rand, 11, 12), 1, -1
	req.MaxWaitMillis, req.MinBytes = int32(x.rand.LogBetween(1, 20)), fault.Pick[int32](x.rand, 1, 1, 1000)
	req.Topics = []kmsg.FetchRequestTopic{{Topic: to.topic.Name, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	request(x, to, req, func(r *kmsg.FetchResponse) int16 {
		got := &r.Topics[0].Partitions[0]
		op.HighWatermark, op.LogStart = got.HighWatermark, got.LogStartOffset
		if err := deliverCommitted(op, got); err != nil {
			x.c.fail(fmt.Sprintf("fetch of %s/%d from offset %d: %v", op.Topic, op.Partition, from, err))
		}
		switch code := event.Code(got.ErrorCode); {
		case code == event.CodeOffsetOutOfRange && op.LogStart > from:
			op.End = op.LogStart
		case code == event.CodeOffsetOutOfRange && x.final: // deleted during the read
			return int16(event.CodeOffsetNotAvailable)
		case code == event.CodeNone && x.final && op.End == from && from < op.HighWatermark:
			return int16(event.CodeUnstableOffsetCommit)
		}
		return got.ErrorCode
	}, func(code event.Code) {
		op.Outcome, op.Code, op.Return = history.OK, int16(code), x.now.Event
		if code != event.CodeNone {
			op.Outcome = history.Fail
		}
		then(op)
	})
	if x.h.Racks > 0 && !x.final && x.rand.OneIn(2) {
		x.pending.broker = x.rand.Below(x.h.NodeCount())
		req.Rack = x.h.RackOf(x.pending.broker)
	}
}

// deliverCommitted adds to op the records that a consumer delivers, by the rules of KIP-98.
func deliverCommitted(op *history.Op, got *kmsg.FetchResponseTopicPartition) error {
	listed, aborting := got.AbortedTransactions, map[int64]bool{}
	for b := range record.Batches([][]byte{got.RecordBatches}) {
		if err := record.Verify(b); err != nil {
			return err
		}
		for op.End = b.NextOffset(); len(listed) > 0 && listed[0].FirstOffset < op.End; listed = listed[1:] {
			aborting[listed[0].ProducerID] = true
		}
		if m, ok := b.Marker(); ok && !m.Commit {
			delete(aborting, m.Producer.ID)
		}
		if b.Control() || b.Transactional() && aborting[b.ProducerID()] {
			continue
		}
		if err := b.WalkStored(RecordsOf(b), func(r *record.Record) error {
			if offset := b.BaseOffset() + int64(r.Index); offset >= op.Offset {
				op.Records = append(op.Records, history.Record{Offset: offset, Value: history.ParseValue(r.Value)})
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// fetchOffset reads a group's stable offset of a partition of the first topic, and makes it the start of the input of
// x.txn.
func (x *transactor) fetchOffset(group string, partition int32, then func(event.Code)) {
	name := x.c.topics[0].Name
	request(x, destination{key: group}, &kmsg.OffsetFetchRequest{
		Version: 7, Group: group, RequireStable: true,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: name, Partitions: []int32{partition}}},
	}, func(r *kmsg.OffsetFetchResponse) int16 {
		if r.ErrorCode != 0 {
			return r.ErrorCode
		}
		p := &r.Topics[0].Partitions[0]
		if from := max(p.Offset, 0); p.ErrorCode == 0 {
			x.txn.Consumed = []history.Consumed{{Group: group, Topic: name, Partition: partition, From: from, To: from}}
		}
		return p.ErrorCode
	}, then)
	if former, ok := x.former[group]; ok && !x.final && x.rand.OneIn(2) {
		x.pending.broker = former // as after a FindCoordinator response from a broker with old metadata
	}
}

// consume reads the input of the transaction, from the group's committed offset.
func (x *transactor) consume(group string, partition int32, next func()) {
	x.fetchOffset(group, partition, x.orAbort(func() {
		input := destination{topic: &x.c.topics[0], partition: partition}
		x.read(input, x.txn.Consumed[0].From, func(op *history.Op) {
			x.txn.Consumed[0].To = op.End
			next()
		})
	}))
}

// finalTxn succeeds only if neither coordinator is stuck in a transaction of Op.Key.
func (x *transactor) finalTxn() {
	x.txn = x.c.beginOp(x.now, history.Transaction, &topic{}, 0)
	x.txn.Key, x.txn.Final, x.txn.Outcome, x.id = x.op.Key, true, history.Fail, ""
	x.fetchOffset(x.op.Key, x.op.Partition, func(code event.Code) {
		x.txn.Code = int16(code)
		if code == event.CodeNone {
			x.txn.Outcome, x.txn.Return = history.OK, x.now.Event
			x.initProducer(x.op.Key, func(code event.Code) { x.txn.Code = int16(code) })
		}
	})
}
