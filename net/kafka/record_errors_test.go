package kafka

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

func indexesOf(list RecordErrors) (indexes []int32) {
	for _, invalid := range list {
		indexes = append(indexes, invalid.Record)
	}
	return indexes
}

// Kafka 4.4.0 lists every record that has no key or a timestamp out of range.
func TestListViolations(t *testing.T) {
	builder, key := record.NewBuilder(), []byte("k")
	builder.Add(100, key, nil)
	builder.Add(100, nil, nil)
	builder.Add(9, key, nil)
	builder.Add(201, key, nil)
	builder.Add(10, key, make([]byte, 100))
	builder.Add(200, key, nil)
	builder.Add(noTimestamp, key, nil)
	plain := builder.Build()
	gzipped := slices.Concat(plain[:record.HeaderSize], compress(t, record.CodecGzip, true, plain.Records()))
	gzipped[22] = byte(record.CodecGzip)
	gzipped.Seal()

	rules := &event.RecordRules{MaxBytes: 50, NeedsKey: true, Earliest: 10, Latest: 200}
	var list RecordErrors
	NewCodec(Limits{}).ListViolations(&list, 0, plain, rules)
	NewCodec(Limits{}).ListViolations(&list, 1, gzipped, rules)
	if !slices.Equal(indexesOf(list), []int32{1, 2, 3, 1, 2, 3, 4}) {
		t.Fatalf("got %+v", list)
	}
	for i, want := range []string{"record 1 has no key", "before.max.ms", "after.max.ms", "max.decompressed"} {
		if got := list[3+i]; got.Item != 1 || !strings.Contains(got.Reason, want) {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
}

func TestRecordErrors_AreBounded(t *testing.T) {
	builder := record.NewBuilder()
	for range 2 * MaxRecordErrors {
		builder.Add(1, nil, nil)
	}
	b := builder.Build()
	var list RecordErrors
	NewCodec(Limits{}).ListViolations(&list, 0, b, &event.RecordRules{NeedsKey: true, Latest: math.MaxInt64})
	if len(list) != MaxRecordErrors || list[0].Reason == "" || list[maxRecordReasons].Reason != "" {
		t.Errorf("got %d errors", len(list))
	}

	seen := 0
	v := NewCodec(Limits{}).ValidateWith(b, zstdVersion, func(*Contents) (event.Code, string) {
		seen++
		if seen%3 == 0 {
			return event.CodeNone, ""
		}
		return event.CodeInvalidRecord, "no"
	})
	if v.Record != 0 || len(v.Others) != MaxRecordErrors || !slices.Equal(indexesOf(v.Others[:3]), []int32{1, 3, 4}) {
		t.Errorf("got record %d and %d others", v.Record, len(v.Others))
	}
}
