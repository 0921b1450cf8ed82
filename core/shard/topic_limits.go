package shard

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// checkTopicLimits returns an error code and message if the topic configuration rejects a batch. It runs in the same
// step as the append, so a configuration change is never half applied (H-9). Duplicates are not checked: a batch
// already in the log is acknowledged again even if the limits have changed.
// wall is the clock when the request arrived, so that a batch does not become too old while it waits for the disk.
func (s *Shard) checkTopicLimits(
	limits *event.TopicLimits, item *event.ShardProduceItem, wall int64,
) (event.Code, string) {
	size := int64(len(item.Batch))
	switch {
	case item.Internal && size <= s.store.LargestBatch(): // The sender has applied its own limit.
		return event.CodeNone, ""
	case size > int64(limits.MaxMessageBytes) && !item.Mirrored:
		return event.CodeMessageTooLarge, fmt.Sprintf("batch of %d bytes exceeds max.message.bytes (%d)",
			size, limits.MaxMessageBytes)
	case size > limits.SegmentBytes && !item.Mirrored:
		return event.CodeRecordListTooLarge, fmt.Sprintf("batch of %d bytes exceeds segment.bytes (%d)",
			size, limits.SegmentBytes)
	case size > s.store.LargestBatch():
		return event.CodeRecordListTooLarge, fmt.Sprintf("batch of %d bytes exceeds the limit of %d bytes",
			size, s.store.LargestBatch())
	case limits.MaxRecordBytes > 0 && item.LargestRecord > limits.MaxRecordBytes:
		return event.CodeInvalidRecord, fmt.Sprintf("record of %d bytes exceeds max.decompressed.message.bytes (%d)",
			item.LargestRecord, limits.MaxRecordBytes)
	case limits.Compacted && item.NullKey:
		return event.CodeInvalidRecord, "a record has no key, which a topic with cleanup.policy=compact requires"
	case limits.LogAppendTime || item.Earliest == noTimestamp:
		return event.CodeNone, ""
	case limits.TimestampBefore < noBound && item.Earliest < wall-limits.TimestampBefore:
		return event.CodeInvalidTimestamp,
			fmt.Sprintf("timestamp %d is more than message.timestamp.before.max.ms (%d) behind the "+
				"broker's clock (%d)", item.Earliest, limits.TimestampBefore, wall)
	}
	if latest := record.Batch(item.Batch).MaxTimestamp(); latest > wall && latest-wall > limits.TimestampAfter {
		return event.CodeInvalidTimestamp,
			fmt.Sprintf("timestamp %d is more than message.timestamp.after.max.ms (%d) ahead of the "+
				"broker's clock (%d)", latest, limits.TimestampAfter, wall)
	}
	return event.CodeNone, ""
}

// recordRules returns the limits that checkTopicLimits has applied to each record, if code can stem from one of them.
// The protocol layer uses them to name the records at fault (KIP-467).
func recordRules(limits *event.TopicLimits, code event.Code, wall int64) *event.RecordRules {
	if code != event.CodeInvalidRecord && code != event.CodeInvalidTimestamp {
		return nil
	}
	rules := &event.RecordRules{
		MaxBytes: limits.MaxRecordBytes, NeedsKey: limits.Compacted, Earliest: -noBound - 1, Latest: noBound,
	}
	if !limits.LogAppendTime && limits.TimestampBefore < noBound {
		rules.Earliest = wall - limits.TimestampBefore
	}
	if !limits.LogAppendTime && limits.TimestampAfter < noBound-wall {
		rules.Latest = wall + limits.TimestampAfter
	}
	return rules
}

// noTimestamp marks a record without a timestamp. noBound is the millisecond limit that means unlimited.
const (
	noTimestamp = -1
	noBound     = 1<<63 - 1
)
