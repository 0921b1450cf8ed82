package kafka

import (
	"errors"
	"fmt"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
)

// ValidationResult is the result of validating a batch. Code is CodeNone if the batch is valid.
type ValidationResult struct {
	Code event.Code
	// Record is the index of the invalid record, or -1 if no single record is at fault.
	Record int32
	Reason string
	// Others lists the records after Record that the RecordCheck has also rejected. Their Item is 0.
	Others RecordErrors
	// Earliest is the smallest record timestamp of a valid batch in milliseconds, or -1 if no record has one. The
	// caller checks it against any limit.
	Earliest int64
	// NullKey is set if a record of a valid batch has no key.
	NullKey bool
	// LargestRecord is the size in bytes of the largest record of a compressed batch, and otherwise 0.
	LargestRecord int32
	// Inflated is the number of bytes decompressed during validation.
	Inflated int
}

// OK reports whether the batch may be appended.
func (v ValidationResult) OK() bool { return v.Code == event.CodeNone }

// zstdVersion is the first Produce version that allows zstd (KIP-110).
const zstdVersion = 7

// rejectBatch returns a failure that applies to the whole batch.
func rejectBatch(code event.Code, reason string) ValidationResult {
	return ValidationResult{Code: code, Record: -1, Reason: reason}
}

// Validate checks every record of one partition's batch in a Produce request of the given version. The error codes
// are those of record.Validate for the header, UNSUPPORTED_COMPRESSION_TYPE for zstd in old versions,
// MESSAGE_TOO_LARGE if decompression exceeds the limits (producers then split the batch and retry), and otherwise
// INVALID_RECORD.
//
// Validate corrects a valid batch's max timestamp in place, because lookups by time depend on it. It ignores the base
// offset and leader epoch, which the leader overwrites.
func (c *Codec) Validate(data []byte, version int16) ValidationResult {
	return c.ValidateWith(data, version, nil)
}

// ValidateWith is Validate with an additional check of each record, in the same pass. check may be nil.
func (c *Codec) ValidateWith(data []byte, version int16, check RecordCheck) ValidationResult {
	b := record.Batch(data)
	if len(b) == 0 {
		return rejectBatch(event.CodeInvalidRecord, "no record batch: exactly one is expected for each partition")
	}
	if code, reason := record.Validate(b); code != event.CodeNone {
		return rejectBatch(code, reason)
	}
	if b.Codec() == record.CodecZstd && version < zstdVersion {
		return rejectBatch(event.CodeUnsupportedCompression, "zstd needs Produce version 7 or later")
	}
	v := c.validateRecords(b, check)
	v.Inflated = c.iter.inflated
	if b.Codec() != record.CodecNone {
		v.LargestRecord = c.iter.largest
	}
	if v.OK() && b.Codec() == record.CodecLZ4 {
		if reason := checkLZ4(b.Records()); reason != "" {
			v.Code, v.Record, v.Reason = event.CodeInvalidRecord, -1, reason
		}
	}
	return v
}

// validateRecords checks that record lengths are consistent, that offset deltas are 0, 1, 2, ..., and that no bytes
// follow the last record.
func (c *Codec) validateRecords(b record.Batch, check RecordCheck) ValidationResult {
	r := c.Records(b)
	r.keep = check != nil
	earliest, latest := int64(math.MaxInt64), int64(math.MinInt64)
	nullKey := false
	for want := int32(0); ; want++ {
		rec, ok := r.Next()
		if !ok {
			break
		}
		if rec.OffsetDelta != want {
			reason := fmt.Sprintf("record %d has offset delta %d: deltas must be consecutive from 0",
				want, rec.OffsetDelta)
			return ValidationResult{Code: event.CodeInvalidRecord, Record: want, Reason: reason}
		}
		if check != nil {
			if code, reason := check(&r.contents); code == event.CodeInvalidRecord {
				return ValidationResult{
					Code: code, Record: want, Reason: fmt.Sprintf("record %d: %s", want, reason),
					Others: checkRemaining(r, check),
				}
			} else if code != event.CodeNone {
				return rejectBatch(code, reason)
			}
		}
		nullKey = nullKey || rec.NullKey
		at := timestampOf(b, rec)
		latest = max(latest, at)
		if at != noTimestamp {
			earliest = min(earliest, at)
		}
	}
	if err := r.Err(); err != nil {
		return rejectUnreadable(r, err)
	}
	if latest != b.MaxTimestamp() {
		b.SetMaxTimestamp(latest)
	}
	if earliest == math.MaxInt64 {
		earliest = noTimestamp
	}
	return ValidationResult{Record: -1, Earliest: earliest, NullKey: nullKey}
}

// checkRemaining lists the remaining records of r that check rejects. It stops at any other error.
func checkRemaining(r *Records, check RecordCheck) (list RecordErrors) {
	for len(list) < MaxRecordErrors {
		if _, ok := r.Next(); !ok {
			break
		}
		code, reason := check(&r.contents)
		if code == event.CodeInvalidRecord {
			list.Add(0, r.Index(), func() string { return fmt.Sprintf("record %d: %s", r.Index(), reason) })
		} else if code != event.CodeNone {
			break
		}
	}
	return list
}

// noTimestamp is the timestamp of a record that has none (Kafka's RecordBatch.NO_TIMESTAMP).
const noTimestamp = -1

// rejectUnreadable converts an iteration error to a result. Decompression errors are not attributed to a record.
func rejectUnreadable(r *Records, err error) ValidationResult {
	v := rejectBatch(event.CodeInvalidRecord, "")
	var bad *recordError
	switch {
	case errors.Is(err, errInflated):
		v.Code = event.CodeMessageTooLarge
		v.Reason = "the batch " + err.Error()
	case errors.As(err, &bad):
		v.Record = r.Index()
		v.Reason = fmt.Sprintf("record %d %s", v.Record, bad.reason)
	default:
		v.Reason = "decompressing the batch: " + err.Error()
	}
	return v
}

// FindTimestamp returns the offset and timestamp of the first record in b with offset >= floor and timestamp >= ts.
// ok is false if there is none. An error means that the batch cannot be decoded.
func (c *Codec) FindTimestamp(b record.Batch, floor, ts int64) (offset, timestamp int64, ok bool, err error) {
	r := c.Records(b)
	for {
		rec, more := r.Next()
		if !more {
			return -1, -1, false, r.Err()
		}
		offset, timestamp = b.BaseOffset()+int64(rec.OffsetDelta), timestampOf(b, rec)
		if offset >= floor && timestamp >= ts {
			return offset, timestamp, true, nil
		}
	}
}

// FindMax returns the offset and timestamp of the first record with the largest timestamp among those in b with
// offset >= floor. ok is false if none of them has a timestamp. An error means that the batch cannot be decoded.
func (c *Codec) FindMax(b record.Batch, floor int64) (offset, timestamp int64, ok bool, err error) {
	offset, timestamp = -1, -1
	r := c.Records(b)
	for {
		rec, more := r.Next()
		if !more {
			return offset, timestamp, ok, r.Err()
		}
		o, ts := b.BaseOffset()+int64(rec.OffsetDelta), timestampOf(b, rec)
		if o >= floor && ts > timestamp {
			offset, timestamp, ok = o, ts, true
		}
	}
}

// timestampOf returns a record's timestamp in milliseconds. With LogAppendTime, all records share the batch's
// timestamp.
func timestampOf(b record.Batch, rec Record) int64 {
	if b.LogAppendTime() {
		return b.MaxTimestamp()
	}
	return b.BaseTimestamp() + rec.TimestampDelta
}
