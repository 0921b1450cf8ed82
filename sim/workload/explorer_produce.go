package workload

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/sim/fault"
)

// scratchWriter is a producer identity on partition 0 of ScratchTopic.
type scratchWriter struct {
	identity // of the next batch in order
	accepted []identity
}

// ScratchProducerID is the explorer's first producer ID. It is above every ID that a run allocates, and needs more
// than 32 bits.
const ScratchProducerID = 1 << 52

// scratchBatch builds a batch whose records depend only on its identity and count, so that whatever a broker takes for
// a duplicate is one.
func scratchBatch(id identity, count int, timestamp int64) record.Batch {
	values := make([]history.Value, count)
	for i := range values {
		values[i] = history.NewValue(0, uint64(uint32(id.sequence))+uint64(i))
	}
	return appendBatch(nil, id, timestamp, values, 40)
}

func (e *explorer) produceRequest(t *topic, b []byte) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{
		Acks: fault.Pick[int16](e.Seq, -1, -1, 1), TimeoutMillis: fault.Pick[int32](e.Seq, 1, 200, 200, 200),
		Topics: []kmsg.ProduceRequestTopic{{
			Topic: t.Name, TopicID: t.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b}},
		}},
	}
}

func produceCode(r kmsg.Response) int16 {
	return r.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
}

// produce sends the next batch, a retry of any earlier one, or one with a wrong sequence number or another epoch.
func (e *explorer) produce(t *topic, now int64) experiment {
	n := e.Below(8) / 7
	w := &e.writers[n]
	if w.pid == 0 {
		w.identity = identity{
			pid: ScratchProducerID + int64(n), epoch: fault.Pick[int16](e.Seq, 1, 255, math.MaxInt16-1),
			sequence: fault.Pick(e.Seq, 0, int32(math.MaxInt32-e.Below(12))),
		}
	}
	id, extra := w.identity, 0
	switch kind := e.Below(20); {
	case len(w.accepted) == 0 || kind > 7:
	case kind == 0:
		id.sequence = (id.sequence + fault.Pick[int32](e.Seq, -1, 1, -20)) & math.MaxInt32
	case kind == 1:
		id.epoch = max(0, id.epoch-1)
	case kind == 2:
		id.epoch, id.sequence = min(id.epoch, math.MaxInt16-1)+1, fault.Pick(e.Seq, 0, 1, id.sequence)
	default:
		id, extra = w.accepted[max(0, len(w.accepted)-e.Between(1, dedupWindow+2))], kind/7
	}
	count := 1 + int(id.sequence%3) + extra
	b := scratchBatch(id, count, now+fault.Pick[int64](e.Seq, 0, 0, 0, -1000, -999, 999, 1000))
	return experiment{req: e.produceRequest(t, b), outcome: func(r kmsg.Response) int16 {
		if produceCode(r) == 0 && !slices.Contains(w.accepted, id) {
			w.identity, w.accepted = id, append(w.accepted, id)
			w.sequence = (id.sequence + int32(count)) & math.MaxInt32
		}
		return produceCode(r)
	}}
}

// malformations turn one byte of a valid batch with two records into an error.
var malformations = []struct {
	at    int
	value byte
	want  event.Code
}{
	{16, 3, event.CodeInvalidRecord},       // magic
	{21, 1, event.CodeInvalidRecord},       // unused attribute
	{22, 0x20, event.CodeInvalidRecord},    // control batch
	{22, 0x08, event.CodeInvalidTimestamp}, // LogAppendTime
	{22, 5, event.CodeUnsupportedCompression},
	{22, 1, event.CodeInvalidRecord},    // not gzip
	{26, 0, event.CodeInvalidRecord},    // last offset delta too low
	{26, 2, event.CodeInvalidRecord},    // and too high
	{43, 0x80, event.CodeInvalidRecord}, // negative producer ID
	{51, 0xff, event.CodeInvalidRecord}, // producer epoch -1
	{53, 0xff, event.CodeInvalidRecord}, // sequence -1
	{60, 0, event.CodeInvalidRecord},    // no records
	{61, 2, event.CodeInvalidRecord},    // record length
	{64, 2, event.CodeInvalidRecord},    // offset delta
}

// invalidWrite sends a Produce or DeleteRecords request that must change nothing.
func (e *explorer) invalidWrite(t *topic, now int64) experiment {
	b := scratchBatch(identity{pid: ScratchProducerID + 2, epoch: 0xff, sequence: 0xffffff}, 2, now)
	req, want := e.produceRequest(t, b), event.CodeCorruptMessage
	switch p := &req.Topics[0].Partitions[0]; e.Below(14) {
	case 0:
		b[e.Between(17, len(b)-1)] ^= 1
	case 1:
		p.Records = b[:fault.Pick(e.Seq, record.HeaderSize-1, len(b)-1)]
	case 2:
		p.Records, want = slices.Concat(b, b), event.CodeInvalidRecord
	case 3:
		req.Acks, want = fault.Pick[int16](e.Seq, -2, 2), event.CodeInvalidRequiredAcks
	case 4:
		p.Partition = fault.Pick[int32](e.Seq, -1, 1000)
		return experiment{req: req}
	case 5:
		return experiment{req: &kmsg.DeleteRecordsRequest{TimeoutMillis: 50, Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic: t.Name,
			Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: fault.Pick[int64](e.Seq, -2, 0, 1<<40)},
				{Partition: 1000}},
		}}}}
	default:
		bad := fault.Pick(e.Seq, malformations...)
		b[bad.at], want = bad.value, bad.want
		b.Seal()
	}
	return experiment{req: req, outcome: produceCode, want: []event.Code{want}}
}
