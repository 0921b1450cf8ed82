package verify

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/admin/logs"
)

// lie is one way in which a broker can break a promise.
type lie struct {
	name string
	want []property.Name // A run must report one of these.
	// handler returns the proxy's handler for one run. That calls tell when it could lie, and lies if tell agrees.
	handler func(tell teller) handler
}

type teller func(kmsg.Request) bool

func anyOf(names ...property.Name) []property.Name { return names }

// on handles the requests of one type.
func on[Q kmsg.Request, R kmsg.Response](
	handle func(req Q, forward func() R, tell func() bool) R,
) func(teller) handler {
	return func(tell teller) handler {
		return func(req kmsg.Request, forward func() kmsg.Response) kmsg.Response {
			typed, ok := req.(Q)
			if !ok {
				return forward()
			}
			return handle(typed, func() R { return forward().(R) }, func() bool { return tell(req) })
		}
	}
}

type (
	fetchResult   = kmsg.FetchResponseTopicPartition
	produceResult = kmsg.ProduceResponseTopicPartition
	listResult    = kmsg.ListOffsetsResponseTopicPartition
	epochResult   = kmsg.OffsetForLeaderEpochResponseTopicPartition
	offsetResult  = kmsg.OffsetFetchResponseGroupTopicPartition
)

// onFetch changes a copy of a response that has records. change reports whether the result is a lie.
func onFetch(change func(*fetchResult, []*batch) bool) func(teller) handler {
	return on(func(_ *kmsg.FetchRequest, forward func() *kmsg.FetchResponse, tell func() bool) *kmsg.FetchResponse {
		resp := forward()
		for _, t := range resp.Topics {
			for i, p := range t.Partitions {
				batches := decodeBatches(slices.Clone(p.RecordBatches))
				if len(batches) > 0 && change(&p, batches) && tell() {
					p.RecordBatches = encodeBatches(batches)
					t.Partitions[i] = p
				}
			}
		}
		return resp
	})
}

// onBatch changes the first batch that change accepts, among those without a transaction or those of committed ones.
func onBatch(kind int16, change func(*fetchResult, *batch) bool) func(teller) handler {
	return onFetch(func(p *fetchResult, batches []*batch) bool {
		return slices.ContainsFunc(batches, func(b *batch) bool {
			return b.Attributes == kind && (kind == 0 || endsWith(batches, b, kmsg.ControlRecordKeyTypeCommit)) &&
				change(p, b)
		})
	})
}

// endsWith reports whether the transaction of b ends within batches, and with the given marker.
func endsWith(batches []*batch, b *batch, marker kmsg.ControlRecordKeyType) bool {
	i := slices.IndexFunc(batches, func(m *batch) bool {
		return m.Attributes&controlBit != 0 && m.ProducerID == b.ProducerID && m.FirstOffset > b.FirstOffset
	})
	return i >= 0 && batches[i].records[0].Key[3] == byte(marker)
}

func onHeader(kind int16, change func(*batch)) func(teller) handler {
	return onBatch(kind, func(_ *fetchResult, b *batch) bool {
		change(b)
		return true
	})
}

func onFields(kind int16, change func(*fetchResult)) func(teller) handler {
	return onBatch(kind, func(p *fetchResult, _ *batch) bool {
		change(p)
		return true
	})
}

// onRecord changes the first record for which change makes a difference.
func onRecord(kind int16, change func(*kmsg.Record)) func(teller) handler {
	return onBatch(kind, func(_ *fetchResult, b *batch) bool {
		for i := range b.records {
			before := b.records[i].AppendTo(nil)
			change(&b.records[i])
			if !slices.Equal(before, b.records[i].AppendTo(nil)) {
				return true
			}
		}
		return false
	})
}

// onPair changes the first two records of a batch, and keeps their offsets.
func onPair(kind int16, change func(records []kmsg.Record)) func(teller) handler {
	return onBatch(kind, func(_ *fetchResult, b *batch) bool {
		if len(b.records) < 2 {
			return false
		}
		change(b.records[:2])
		b.records[0].OffsetDelta, b.records[1].OffsetDelta = 0, 1
		return true
	})
}

func flipBit(p []byte) {
	if len(p) > 0 {
		p[len(p)-1] ^= 1
	}
}

// readLies are told in Fetch responses, to each kind of reader.
func readLies() []lie {
	const txn = transactionalBit
	changed, corrupt := anyOf(property.StableOffsets), anyOf(property.FetchResponse)
	skipped := anyOf(property.NoGaps, property.LostRecord, property.CommittedReads)
	lostTxn := anyOf(property.PartialTransaction, property.LostTransaction, property.LostRecord)
	cut := func(r *kmsg.Record) { r.Value = r.Value[:min(len(r.Value), 16)] }
	drop := func(b *batch) { b.records = b.records[1:] }
	repeat := func(r []kmsg.Record) { r[1] = r[0] }
	return []lie{
		{"value cut", changed, onRecord(0, cut)},
		{"value extended", changed, onRecord(0, func(r *kmsg.Record) { r.Value = append(slices.Clip(r.Value), 0) })},
		{"value changed", changed, onRecord(0, func(r *kmsg.Record) { flipBit(r.Value) })},
		{"null value empty", changed, onRecord(0, func(r *kmsg.Record) { r.Value = append([]byte{}, r.Value...) })},
		{"empty key null", changed, onRecord(0, func(r *kmsg.Record) { r.Key = append([]byte(nil), r.Key...) })},
		{"key changed", changed, onRecord(0, func(r *kmsg.Record) { flipBit(r.Key) })},
		{"headers dropped", changed, onRecord(0, func(r *kmsg.Record) { r.Headers = nil })},
		{"last header dropped", changed, onRecord(0, func(r *kmsg.Record) { r.Headers = r.Headers[:2] })},
		{"headers reordered", changed, onRecord(0, func(r *kmsg.Record) { slices.Reverse(r.Headers[1:]) })},
		{"header key changed", changed, onRecord(0, func(r *kmsg.Record) { r.Headers[0].Key = "ID" })},
		{"header value changed", changed, onRecord(0, func(r *kmsg.Record) { flipBit(r.Headers[2].Value) })},
		{"timestamp changed", changed, onHeader(0, func(b *batch) { b.FirstTimestamp++ })},
		{"timestamp type changed", changed, onHeader(0, func(b *batch) { b.Attributes |= appendTimeBit })},
		{"transactional flag set", changed, onHeader(0, func(b *batch) { b.Attributes |= txn })},
		{"producer ID changed", changed, onHeader(0, func(b *batch) { b.ProducerID += 1000 })},
		{"producer epoch changed", changed, onHeader(0, func(b *batch) { b.ProducerEpoch++ })},
		{"leader epoch changed", slices.Concat(changed, corrupt), onHeader(0, func(b *batch) {
			b.PartitionLeaderEpoch++
		})},
		{"checksum wrong", corrupt, onHeader(0, func(b *batch) { b.badCRC = true })},
		{"magic wrong", corrupt, onHeader(0, func(b *batch) { b.Magic = 3 })},
		{"codec wrong", corrupt, onHeader(0, func(b *batch) { b.Attributes |= 1 })},
		{"control flag set", skipped, onHeader(0, func(b *batch) {
			b.Attributes |= controlBit
		})},
		{"record skipped", skipped, onHeader(0, drop)},
		{"offset changed", skipped, onHeader(0, func(b *batch) { b.FirstOffset++ })},
		{"records reordered", changed, onPair(0, slices.Reverse)},
		{"record repeated", changed, onPair(0, repeat)},
		{"high watermark low", anyOf(property.CommittedReads), onFields(0, func(p *fetchResult) {
			p.HighWatermark = 0
		})},
		{"high watermark high", anyOf(property.AppendOrder), onFields(0, func(p *fetchResult) {
			p.HighWatermark += 1e4
		})},
		{"log start high", anyOf(property.LogStart), onFields(0, func(p *fetchResult) { p.LogStartOffset++ })},
		{"txn value cut", changed, onRecord(txn, cut)},
		{"txn flag cleared", changed, onHeader(txn, func(b *batch) { b.Attributes = 0 })},
		{"txn record skipped", lostTxn, onHeader(txn, drop)},
		{"txn record repeated", anyOf(property.TransactionDuplicate, property.StableOffsets), onPair(txn, repeat)},
		{"txn stable offset low", anyOf(property.StableOffsetResponse), onFields(txn, func(p *fetchResult) {
			p.LastStableOffset = 0
		})},
		{"txn stable offset high", anyOf(property.AppendOrder), onFields(txn, func(p *fetchResult) {
			p.LastStableOffset += 1e4
		})},
		{"txn listed as aborted", lostTxn, onBatch(txn, func(p *fetchResult, b *batch) bool {
			p.AbortedTransactions = append(slices.Clip(p.AbortedTransactions),
				kmsg.FetchResponseTopicPartitionAbortedTransaction{
					ProducerID: b.ProducerID, FirstOffset: b.FirstOffset,
				})
			return true
		})},
		{"txn abort not listed", anyOf(property.AbortedRead, property.StableOffsets),
			onFetch(func(p *fetchResult, batches []*batch) bool {
				p.AbortedTransactions = nil
				return slices.ContainsFunc(batches, func(b *batch) bool {
					return b.Attributes == txn && endsWith(batches, b, kmsg.ControlRecordKeyTypeAbort)
				})
			})},
	}
}

// onProduce answers the requests whose first batch matches. store sends the batch as it is by then.
func onProduce(matches func(*batch) bool, answer func(b *batch, store func() *produceResult)) func(teller) handler {
	return on(func(req *kmsg.ProduceRequest, forward func() *kmsg.ProduceResponse, tell func() bool) (
		resp *kmsg.ProduceResponse,
	) {
		sent := &req.Topics[0].Partitions[0]
		batches := decodeBatches(sent.Records)
		if !matches(batches[0]) || !tell() {
			return forward()
		}
		answer(batches[0], func() *produceResult {
			sent.Records = encodeBatches(batches)
			resp = forward()
			return &resp.Topics[0].Partitions[0]
		})
		return resp
	})
}

func isPlain(b *batch) bool { return b.ProducerID < 0 }

func onAck(change func(*produceResult)) func(teller) handler {
	return onProduce(isPlain, func(_ *batch, store func() *produceResult) { change(store()) })
}

// onResend answers the batches that the proxy has seen before.
func onResend(answer func(*batch, func() *produceResult)) func(teller) handler {
	return func(tell teller) handler {
		var seen sync.Map
		return onProduce(func(b *batch) bool {
			_, again := seen.LoadOrStore(string(b.Records), true)
			return again
		}, answer)(tell)
	}
}

func ignoreSequence(b *batch, store func() *produceResult) {
	b.ProducerID, b.ProducerEpoch, b.FirstSequence = -1, -1, -1
	store()
}

// acknowledgeAt acknowledges a batch that the broker has rejected.
func acknowledgeAt(offset int64) func(*batch, func() *produceResult) {
	return func(b *batch, store func() *produceResult) {
		b.badCRC = true
		result := store()
		result.ErrorCode, result.BaseOffset = 0, offset
	}
}

// byTime stands for any timestamp of a record.
const byTime = 0

func onListOffsets(timestamp int64, isolation int8, change func(*listResult)) func(teller) handler {
	return on(func(
		req *kmsg.ListOffsetsRequest, forward func() *kmsg.ListOffsetsResponse, tell func() bool,
	) *kmsg.ListOffsetsResponse {
		resp := forward()
		asked := min(byTime, req.Topics[0].Partitions[0].Timestamp)
		if asked == timestamp && req.IsolationLevel == isolation && tell() {
			change(&resp.Topics[0].Partitions[0])
		}
		return resp
	})
}

func onEpochEnd(change func(*epochResult)) func(teller) handler {
	return on(func(
		_ *kmsg.OffsetForLeaderEpochRequest, forward func() *kmsg.OffsetForLeaderEpochResponse, tell func() bool,
	) *kmsg.OffsetForLeaderEpochResponse {
		resp := forward()
		if tell() {
			change(&resp.Topics[0].Partitions[0])
		}
		return resp
	})
}

func onOffsetFetch(change func(*offsetResult)) func(teller) handler {
	return on(func(
		_ *kmsg.OffsetFetchRequest, forward func() *kmsg.OffsetFetchResponse, tell func() bool,
	) *kmsg.OffsetFetchResponse {
		resp := forward()
		for _, t := range resp.Groups[0].Topics {
			if t.Partitions[0].Offset > 0 && tell() {
				change(&t.Partitions[0])
			}
		}
		return resp
	})
}

// onRequest changes the requests of one type on their way to the broker.
func onRequest[Q kmsg.Request](change func(Q)) func(teller) handler {
	return on(func(req Q, forward func() kmsg.Response, tell func() bool) kmsg.Response {
		if tell() {
			change(req)
		}
		return forward()
	})
}

func onTopic(change func(*kmsg.MetadataResponseTopic)) func(teller) handler {
	return on(func(
		_ *kmsg.MetadataRequest, forward func() *kmsg.MetadataResponse, tell func() bool,
	) *kmsg.MetadataResponse {
		resp := forward()
		for i := range resp.Topics {
			if tell() {
				change(&resp.Topics[i])
			}
		}
		return resp
	})
}

// otherLies are told at every opportunity from some time on.
func otherLies() []lie {
	duplicate, offsets := anyOf(property.Idempotence), anyOf(property.OffsetResponse)
	commits, start := anyOf(property.CommittedOffsets), anyOf(property.LogStart)
	lost := anyOf(property.LostRecord)
	return []lie{
		{"write dropped", lost, onProduce(isPlain, acknowledgeAt(1e6))},
		{"every write dropped", lost, onProduce(func(*batch) bool { return true }, acknowledgeAt(1e6))},
		{"write stored twice", duplicate, onProduce(isPlain, func(_ *batch, store func() *produceResult) {
			store()
			store()
		})},
		{"rejected write stored", duplicate, onAck(func(r *produceResult) {
			if r.BaseOffset%3 != 0 { // The probes need some acknowledgements.
				r.ErrorCode = kerr.NotEnoughReplicas.Code
			}
		})},
		{"acknowledged offset high", anyOf(property.Linearizability), onAck(func(r *produceResult) { r.BaseOffset++ })},
		{"acknowledged offset 0", anyOf(property.AppendOrder), onAck(func(r *produceResult) { r.BaseOffset = 0 })},
		{"acknowledged offset -1", anyOf(property.AppendOrder), onAck(func(r *produceResult) { r.BaseOffset = -1 })},
		{"append time wrong", anyOf(property.ProduceResponse), onAck(func(r *produceResult) { r.LogAppendTime = 1 })},
		{"acknowledged log start high", start, onAck(func(r *produceResult) { r.LogStartOffset = 1 })},
		{"resent batch stored", duplicate, onResend(ignoreSequence)},
		{"resent batch at another offset", duplicate, onResend(func(_ *batch, store func() *produceResult) {
			store().BaseOffset++
		})},
		{"producer forgotten", duplicate, onResend(func(_ *batch, store func() *produceResult) {
			store().ErrorCode = kerr.OutOfOrderSequenceNumber.Code
		})},
		{"sequence gap accepted", duplicate, onProduce(func(b *batch) bool { return b.FirstSequence > 1e5 },
			ignoreSequence)},
		{"offset out of range", anyOf(property.FetchResponse), onFields(0, func(p *fetchResult) {
			p.ErrorCode = kerr.OffsetOutOfRange.Code
		})},
		{"leader epochs removed", anyOf(property.FetchResponse), onFetch(func(_ *fetchResult, batches []*batch) bool {
			for _, b := range batches {
				b.PartitionLeaderEpoch = -1
			}
			return true
		})},
		{"epoch ends late", offsets, onEpochEnd(func(r *epochResult) { r.EndOffset += 1e6 })},
		{"end of another epoch", offsets, onEpochEnd(func(r *epochResult) { r.LeaderEpoch++ })},
		{"stable offset 0", anyOf(property.CommittedReads), onFields(0, func(p *fetchResult) {
			p.LastStableOffset = 0
		})},
		{"end offset 0", offsets, onListOffsets(logs.Latest, 0, func(r *listResult) { r.Offset = 0 })},
		{"end offset high", anyOf(property.AppendOrder), onListOffsets(logs.Latest, 0, func(r *listResult) {
			r.Offset += 1000
		})},
		{"end offset in a later epoch", offsets, onListOffsets(logs.Latest, 0, func(r *listResult) {
			r.LeaderEpoch++
		})},
		{"stable end offset 0", offsets, onListOffsets(logs.Latest, 1, func(r *listResult) { r.Offset = 0 })},
		{"start offset high", start, onListOffsets(logs.Earliest, 0, func(r *listResult) { r.Offset++ })},
		{"start offset -1", start, onListOffsets(logs.Earliest, 0, func(r *listResult) { r.Offset = -1 })},
		{"timestamp not found", offsets, onListOffsets(byTime, 0, func(r *listResult) { r.Offset = -1 })},
		{"timestamp found early", offsets, onListOffsets(byTime, 0, func(r *listResult) { r.Offset-- })},
		{"timestamp found late", offsets, onListOffsets(byTime, 0, func(r *listResult) { r.Offset++ })},
		{"found timestamp wrong", offsets, onListOffsets(byTime, 0, func(r *listResult) { r.Timestamp++ })},
		{"epoch ends early", offsets, onRequest(func(req *kmsg.OffsetForLeaderEpochRequest) {
			req.Topics[0].Partitions[0].LeaderEpoch = -1
		})},
		{"topic ID changed", lost, onTopic(func(t *kmsg.MetadataResponseTopic) { t.TopicID[0]++ })},
		{"topic shrunk", lost, onTopic(func(t *kmsg.MetadataResponseTopic) { t.Partitions = t.Partitions[:1] })},
		{"txn commit aborts", anyOf(property.LostTransaction), onRequest(func(r *kmsg.EndTxnRequest) {
			r.Commit = false
		})},
		{"txn abort commits", anyOf(property.AbortedRead), onRequest(func(r *kmsg.EndTxnRequest) { r.Commit = true })},
		{"txn open and visible", anyOf(property.StableOffsetResponse), onRequest(func(r *kmsg.FetchRequest) {
			r.IsolationLevel = 0
		})},
		{"txn open and stable", anyOf(property.StableOffsetResponse), onRequest(func(r *kmsg.ListOffsetsRequest) {
			r.IsolationLevel = 0
		})},
		{"group commit stored lower", commits, onRequest(func(r *kmsg.OffsetCommitRequest) {
			r.Topics[0].Partitions[0].Offset--
		})},
		{"group offset forgotten", commits, onOffsetFetch(func(r *offsetResult) { r.Offset = -1 })},
		{"group offset high", commits, onOffsetFetch(func(r *offsetResult) { r.Offset += 2 })},
		{"group not found", commits, onOffsetFetch(func(r *offsetResult) { r.ErrorCode = kerr.GroupIDNotFound.Code })},
		{"group metadata dropped", commits, onOffsetFetch(func(r *offsetResult) { r.Metadata = nil })},
		{"group leader epoch changed", commits, onOffsetFetch(func(r *offsetResult) { r.LeaderEpoch++ })},
	}
}
