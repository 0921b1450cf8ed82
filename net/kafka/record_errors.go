package kafka

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// Limits on the record errors of one response. A few kilobytes of compressed records could otherwise cause megabytes.
const (
	MaxRecordErrors  = 1 << 14
	maxRecordReasons = 128 // the remaining errors have only an index
)

// RecordErrors collects the invalid records of one Produce request, up to MaxRecordErrors (KIP-467).
type RecordErrors []InvalidRecord

// Add lists a record, unless the list is full. reason is called only if its result is kept.
func (list *RecordErrors) Add(item int, index int32, reason func() string) {
	invalid := InvalidRecord{Item: item, Record: index}
	if len(*list) < maxRecordReasons {
		invalid.Reason = reason()
	}
	if len(*list) < MaxRecordErrors {
		*list = append(*list, invalid)
	}
}

// ListViolations adds the records of b that violate rules to list. b must have passed Validate, and item is the index
// of its partition in the request. Only a rejected batch is read a second time, so valid ones bear no cost.
func (c *Codec) ListViolations(list *RecordErrors, item int, b record.Batch, rules *event.RecordRules) {
	r := c.Records(b)
	for len(*list) < MaxRecordErrors {
		r.largest = 0 // It then holds the size of the next record.
		rec, ok := r.Next()
		if !ok {
			return
		}
		index, at := r.Index(), timestampOf(b, rec)
		add := func(format string, value, limit int64) {
			list.Add(item, index, func() string { return fmt.Sprintf("record %d "+format, index, value, limit) })
		}
		switch {
		case b.Codec() != record.CodecNone && rules.MaxBytes > 0 && r.largest > rules.MaxBytes:
			add("has %d bytes, but max.decompressed.message.bytes is %d", int64(r.largest), int64(rules.MaxBytes))
		case rules.NeedsKey && rec.NullKey:
			list.Add(item, index, func() string {
				return fmt.Sprintf("record %d has no key, which a topic with cleanup.policy=compact requires", index)
			})
		case at == noTimestamp:
		case at < rules.Earliest:
			add("has timestamp %d, but message.timestamp.before.max.ms allows none before %d", at, rules.Earliest)
		case at > rules.Latest:
			add("has timestamp %d, but message.timestamp.after.max.ms allows none after %d", at, rules.Latest)
		}
	}
}
