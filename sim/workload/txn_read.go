package workload

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/ledger"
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
	end := x.read(to, from)
	for x.final && end > from {
		from = end
		end = x.read(to, from)
	}
	x.positions[to] = max(x.positions[to], end)
}

// listStable asks for the last stable offset, which a checker compares with the log.
func (x *transactor) listStable(to destination) {
	p := kmsg.ListOffsetsRequestTopicPartition{
		Partition: to.partition, CurrentLeaderEpoch: -1,
		Timestamp: fault.Pick[int64](x.rand, event.TimestampLatest, event.TimestampMax),
	}
	x.call(request{to: to, msg: &kmsg.ListOffsetsRequest{
		Version: 7, ReplicaID: -1, IsolationLevel: 1,
		Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: to.topic.Name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p},
		}},
	}})
}

// read fetches with read_committed, possibly from a follower, and returns the next offset. If from was deleted, that is
// the log start offset. A final read that an open transaction blocks fails with CodeUnstableOffsetCommit.
func (x *transactor) read(to destination, from int64) int64 {
	op := x.c.beginOp(x.now, history.ReadCommitted, to.topic, to.partition)
	op.Offset, op.End, op.Final = from, from, x.final
	p, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	p.Partition, p.FetchOffset = to.partition, from
	p.PartitionMaxBytes = fault.Pick[int32](x.rand, 1, 2000, 8000, 1<<20)
	req.Version, req.IsolationLevel, req.SessionEpoch = fault.Pick[int16](x.rand, 11, 12), 1, -1
	req.MaxWaitMillis, req.MinBytes = int32(x.rand.LogBetween(1, 20)), fault.Pick[int32](x.rand, 1, 1, 1000)
	req.Topics = []kmsg.FetchRequestTopic{{Topic: to.topic.Name, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	fetch := request{to: to, msg: req, check: func(r kmsg.Response) event.Code {
		got := &r.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		op.HighWatermark, op.LogStart = got.HighWatermark, got.LogStartOffset
		if err := deliverCommitted(op, got); err != nil {
			x.c.fail(fmt.Sprintf("fetch of %s/%d from offset %d: %v", op.Topic, op.Partition, from, err))
		}
		switch code := event.Code(got.ErrorCode); {
		case code == event.CodeOffsetOutOfRange && op.LogStart > from:
			op.End = op.LogStart
		case code == event.CodeOffsetOutOfRange && x.final: // deleted during the read
			return event.CodeOffsetNotAvailable
		case code == event.CodeNone && x.final && op.End == from && from < op.HighWatermark:
			return event.CodeUnstableOffsetCommit
		}
		return event.Code(got.ErrorCode)
	}}
	if x.h.Racks > 0 && !x.final && x.rand.OneIn(2) {
		fetch.via = new(x.rand.Below(x.h.BrokerCount()))
		req.Rack = x.h.RackOf(*fetch.via)
	}
	code := x.call(fetch).code
	op.Outcome, op.Code, op.Return = history.OK, int16(code), x.now.Event
	if code != event.CodeNone {
		op.Outcome = history.Fail
	}
	return op.End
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
		if err := b.WalkStored(ledger.RecordsOf(b), func(r *record.Record) error {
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
func (x *transactor) fetchOffset(group string, partition int32) event.Code {
	name := x.c.topics[0].Name
	fetch := request{to: destination{key: group}, msg: &kmsg.OffsetFetchRequest{
		Version: 7, Group: group, RequireStable: true,
		Topics: []kmsg.OffsetFetchRequestTopic{{Topic: name, Partitions: []int32{partition}}},
	}, check: func(resp kmsg.Response) event.Code {
		r := resp.(*kmsg.OffsetFetchResponse)
		if r.ErrorCode != 0 {
			return event.Code(r.ErrorCode)
		}
		p := &r.Topics[0].Partitions[0]
		if from := max(p.Offset, 0); p.ErrorCode == 0 {
			x.txn.Consumed = []history.Consumed{{Group: group, Topic: name, Partition: partition, From: from, To: from}}
		}
		return event.Code(p.ErrorCode)
	}}
	if former, ok := x.former[group]; ok && !x.final && x.rand.OneIn(2) {
		fetch.via = &former // as after a FindCoordinator response from a broker with old metadata
	}
	return x.call(fetch).code
}

// consume reads the input of the transaction, from the group's committed offset.
func (x *transactor) consume(group string, partition int32) event.Code {
	code := x.fetchOffset(group, partition)
	if code == event.CodeNone {
		input := &x.txn.Consumed[0]
		input.To = x.read(destination{topic: &x.c.topics[0], partition: partition}, input.From)
	}
	return code
}

// finalTxn succeeds only if neither coordinator is stuck in a transaction of Op.Key.
func (x *transactor) finalTxn() {
	x.txn = x.c.beginOp(x.now, history.Transaction, &topic{}, 0)
	x.txn.Key, x.txn.Final, x.txn.Outcome, x.id = x.op.Key, true, history.Fail, ""
	code := x.fetchOffset(x.op.Key, x.op.Partition)
	if code == event.CodeNone {
		x.txn.Outcome, x.txn.Return = history.OK, x.now.Event
		code = x.initProducer(x.op.Key)
	}
	x.txn.Code = int16(code)
}
