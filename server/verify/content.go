package verify

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
)

// Values of the topic config message.timestamp.type.
const (
	createTime    = "CreateTime"
	logAppendTime = "LogAppendTime"
)

// newRecord returns the record that stands for v. Its first two headers hold the arguments, so a reader can compute
// all of it without the history. Keys, values and headers are sometimes null and sometimes empty.
func newRecord(v history.Value, sent time.Time) *kgo.Record {
	field := func(period, maxLength uint64) []byte {
		switch n := v.Number(); n % period {
		case 2:
			return nil
		case 3:
			return []byte{}
		default:
			return v.Append(nil, int(n*7919%maxLength))
		}
	}
	return &kgo.Record{
		Key: field(5, 30), Value: field(17, 300), Timestamp: time.UnixMilli(sent.UnixMilli()),
		Headers: []kgo.RecordHeader{
			{Key: "id", Value: v.Append(nil, 0)},
			{Key: "sent", Value: strconv.AppendInt(nil, sent.UnixMilli(), 10)},
			{Key: "id", Value: field(4, 20)}, // The keys of headers need not be unique or sorted.
		},
	}
}

// newBatch encodes the records of a Produce operation.
func newBatch(op *history.Op) []byte {
	batch := record.NewBuilder()
	if op.PID >= 0 {
		batch.ProducerID, batch.ProducerEpoch, batch.BaseSequence = op.PID, op.Epoch, op.Sequence
	}
	for _, v := range op.Values {
		r := newRecord(v, time.Now())
		var headers []record.Header
		for _, h := range r.Headers {
			headers = append(headers, record.Header(h))
		}
		batch.Add(r.Timestamp.UnixMilli(), r.Key, r.Value, headers...)
	}
	return batch.Build()
}

func sameBytes(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }

func describeBytes(p []byte) string {
	if p == nil {
		return "null"
	}
	return fmt.Sprintf("%.24q (%d bytes)", p, len(p))
}

// identify returns the value for which r was written, or Foreign and how r differs from what was written.
func (p *partition) identify(r *kgo.Record) (_ history.Value, difference string) {
	if len(r.Headers) < 2 {
		return history.Foreign, "lacks the headers that were written"
	}
	v := history.ParseValue(r.Headers[0].Value)
	sent, _ := strconv.ParseInt(string(r.Headers[1].Value), 10, 64) // After an error the headers differ.
	want := newRecord(v, time.UnixMilli(sent))
	sameHeader := func(a, b kgo.RecordHeader) bool { return a.Key == b.Key && sameBytes(a.Value, b.Value) }
	timestampType := createTime
	if r.Attrs.TimestampType() == 1 {
		timestampType = logAppendTime
	}
	differs := func(field string, got, want any) (history.Value, string) {
		return history.Foreign, fmt.Sprintf("has the %s %v, but %v was written with %v", field, got, v, want)
	}
	switch transactional := p.kind == history.ReadCommitted; {
	case v == history.Foreign || !slices.EqualFunc(r.Headers, want.Headers, sameHeader):
		return history.Foreign, "has other headers than were written"
	case !sameBytes(r.Key, want.Key):
		return differs("key", describeBytes(r.Key), describeBytes(want.Key))
	case !sameBytes(r.Value, want.Value):
		return differs("value", describeBytes(r.Value), describeBytes(want.Value))
	case p.topic.timestampType != "" && timestampType != p.topic.timestampType:
		return differs("timestamp type", timestampType, p.topic.timestampType)
	case timestampType == createTime && r.Timestamp.UnixMilli() != sent:
		return differs("timestamp", r.Timestamp.UnixMilli(), sent)
	case r.Attrs.IsTransactional() != transactional:
		return differs("transactional flag", !transactional, transactional)
	}
	return v, ""
}

// producerID is the ID and the epoch of a producer. Both are -1 if it is not idempotent.
type producerID struct {
	id    int64
	epoch int16
}

// entry is a record that was read: its offset, its value, and the fields that do not follow from the value.
type entry struct {
	history.Record
	timestamp   int64
	producer    producerID
	leaderEpoch int32
}

func historyRecords(entries []entry) (records []history.Record) {
	for _, e := range entries {
		records = append(records, e.Record)
	}
	return records
}

// countBelow returns the number of entries before the first one at or above offset.
func countBelow(entries []entry, offset int64) int {
	if i := slices.IndexFunc(entries, func(e entry) bool { return e.Offset >= offset }); i >= 0 {
		return i
	}
	return len(entries)
}

func digest(entries []entry) uint64 {
	hash := fnv.New64a()
	var buffer [8]byte
	for _, e := range entries {
		for _, field := range []int64{
			e.Offset, int64(e.Value), e.timestamp, e.producer.id, int64(e.producer.epoch), int64(e.leaderEpoch),
		} {
			binary.BigEndian.PutUint64(buffer[:], uint64(field))
			_, _ = hash.Write(buffer[:]) // never fails
		}
	}
	return hash.Sum64()
}
