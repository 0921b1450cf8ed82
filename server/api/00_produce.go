package api

import (
	"cmp"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
)

// Produce (key 0), versions 3 to 13; advertised from 0, see kafka.APIs.
//
//	v3   one record batch of format v2 per partition; transactional id
//	v4   no change in layout
//	v5   log start offset in the reply
//	v6   no change in layout
//	v7   zstd allowed (KIP-110)
//	v8   record_errors and error_message in the reply (KIP-467)
//	v9   flexible
//	v10  leader hint and endpoint in the reply (KIP-951)
//	v11  TRANSACTION_ABORTABLE (KIP-890)
//	v12  partitions join transactions implicitly (KIP-890)
//	v13  topics by id (KIP-516)
//
// With acks=0 there is no response, and a failure closes the connection.
//
// This is a hot path, so it uses a dedicated codec in net/kafka instead of kmsg, and small requests share allocations.
var produce = handler{key: kafka.KeyProduce, direct: decodeProduce, encode: encodeProduce}

// BatchScreen adds the rules of a batch's topic to its validation.
type BatchScreen interface {
	// Screen returns a check for the batch's records, a failure for the batch, or neither.
	Screen(*event.ProducePartition) (kafka.RecordCheck, event.Failure)
}

// produceCall holds a decoded Produce request and the state needed to encode its response.
type produceCall struct {
	Pending
	request kafka.ProduceRequest
	// faults lists the invalid records to report as record_errors.
	faults kafka.RecordErrors
}

const (
	// callsPerSlab is the number of produceCall values allocated together.
	callsPerSlab = 16
	// smallFrame is the size limit in bytes for using a slab, so that a slab never keeps a large request alive.
	smallFrame = 4 << 10
)

// newCall allocates the state for a request of the given size in bytes.
func (a *API) newCall(frame int) *produceCall {
	if frame > smallFrame {
		return new(produceCall)
	}
	if len(a.calls) == 0 {
		a.calls = make([]produceCall, callsPerSlab)
	}
	c := &a.calls[0]
	a.calls = a.calls[1:]
	return c
}

func decodeProduce(a *API, t event.RequestID, h kafka.Header, body []byte) Outcome {
	c := a.newCall(len(body))
	if err := c.request.Decode(h, body, &a.names); err != nil {
		return malformed(h, err)
	}
	c.RequestID, c.header, c.produce = t, h, c
	if len(c.request.Partitions) == 0 {
		if c.request.Acks == 0 {
			return Outcome{Response: [][]byte{}}
		}
		c.request.Topics = nil
		return Outcome{Response: a.produceResponse(c, &event.ProduceReply{})}
	}
	if c.request.Restore {
		validateRestore(&c.request.Produce)
	} else {
		a.validateProduce(c, a.limits.MaxInflatedPerRequest(len(body)))
	}
	return Outcome{Body: &c.request.Produce, Pending: &c.Pending}
}

// validateRestore marks the invalid batches of a restore. Like a mirror's, they may be compacted or markers, their
// records are not decoded, and their producers cannot be this cluster's.
func validateRestore(req *event.Produce) {
	for i := range req.Partitions {
		item := &req.Partitions[i]
		b, rest, err := record.Parse(item.Batch)
		switch {
		case req.Acks != -1 || req.Txn != nil:
			item.Rejected, item.Reason = event.CodeInvalidRequest, "a restore needs acks=-1 and no transactional ID"
		case err != nil || len(rest) > 0 || record.Verify(b) != nil || !b.IsCoherent():
			item.Rejected, item.Reason = event.CodeCorruptMessage, "the data is not one intact batch"
		case b.ProducerID() >= 0 && b.ProducerID()&event.MirroredProducers == 0, b.BaseSequence() >= 0,
			b.Count() == 0 && (!b.IsFiller() || b.Attributes() != 0 || b.MaxTimestamp() != -1):
			item.Rejected, item.Reason = event.CodeInvalidRecord, "the batch has not been converted for a restore"
		}
	}
}

// validateProduce marks the invalid batches of a request. inflated is the decompression budget in bytes. Once it is
// spent, the remaining batches get a retriable error, so a legitimate client still makes progress.
func (a *API) validateProduce(c *produceCall, inflated int) {
	defer a.lease.release()
	list := c.request.Partitions
	var again []bool
	if len(list) > 1 {
		again, _ = duplicates(len(list), func(i, j int) int { return comparePartitions(&list[i], &list[j]) })
	}
	for i := range list {
		item := &list[i]
		if marked(again, i) {
			item.Rejected, item.Reason = event.CodeInvalidRequest, "duplicate partition in the request"
			continue
		}
		if inflated < 0 {
			item.Rejected, item.Reason = event.CodeRequestTimedOut,
				"the request exceeded its decompression limit; retry this batch"
			continue
		}
		var check kafka.RecordCheck
		var failure event.Failure
		if a.Screen != nil {
			check, failure = a.Screen.Screen(item)
		}
		v := a.validateBatch(c.request.Acks, c.header.Version, item.Batch, check)
		inflated -= v.Inflated
		if v.OK() && c.request.Txn == nil && record.Batch(item.Batch).Transactional() {
			v.Code, v.Reason = event.CodeTxnIDAuthorizationFailed, "a transactional batch needs a transactional ID"
		}
		if v.OK() {
			v.Code, v.Reason = failure.Code, failure.Reason
		}
		if v.OK() {
			item.Earliest, item.NullKey, item.LargestRecord = v.Earliest, v.NullKey, v.LargestRecord
			continue
		}
		item.Rejected, item.Reason = v.Code, v.Reason
		if v.Record >= 0 { // One for each partition needs no limit, because the request is larger.
			c.faults = append(c.faults, kafka.InvalidRecord{Item: i, Record: v.Record, Reason: v.Reason})
		}
		for _, other := range v.Others {
			c.faults.Add(i, other.Record, func() string { return other.Reason })
		}
	}
}

func comparePartitions(a, b *event.ProducePartition) int {
	return cmp.Or(cmp.Compare(a.Partition, b.Partition), a.ID.Compare(b.ID), strings.Compare(a.Name, b.Name))
}

func (a *API) validateBatch(acks, version int16, batch []byte, check kafka.RecordCheck) kafka.ValidationResult {
	if acks < -1 || acks > 1 {
		return kafka.ValidationResult{
			Code: event.CodeInvalidRequiredAcks, Record: -1, Reason: "acks must be -1 (all), 1 (leader) or 0 (none)",
		}
	}
	compressed := len(batch) >= record.HeaderSize && record.Batch(batch).Codec() != record.CodecNone
	if check != nil {
		a.lease.release() // the check may wait for a schema
	}
	switch {
	case compressed && check == nil && a.lease.pool != nil:
		return a.lease.validate(batch, version)
	case compressed && check != nil && a.checkedLease.pool != nil:
		defer a.checkedLease.release()
		return a.checkedLease.acquire().ValidateWith(batch, version, check)
	}
	return a.codec.ValidateWith(batch, version, check)
}

func encodeProduce(a *API, p *Pending, reply event.Body) (bufs [][]byte, closing bool) {
	c := p.produce
	r := as[*event.ProduceReply](p, reply)
	if c.request.Acks == 0 {
		for i := range r.Partitions {
			closing = closing || r.Partitions[i].Code != event.CodeNone
		}
		return nil, closing
	}
	p.checkCount(len(r.Partitions), len(c.request.Partitions))
	if violatesRules(r) {
		a.listViolations(c, r)
	}
	return a.produceResponse(c, r), false
}

// violatesRules reports whether the limits of a topic have rejected a record.
func violatesRules(r *event.ProduceReply) bool {
	for i := range r.Partitions {
		if r.Partitions[i].Rules != nil {
			return true
		}
	}
	return false
}

// listViolations adds the records that the limits of their topics have rejected to c.faults.
func (a *API) listViolations(c *produceCall, r *event.ProduceReply) {
	for i := range r.Partitions {
		rules, batch := r.Partitions[i].Rules, record.Batch(c.request.Partitions[i].Batch)
		if rules == nil {
			continue
		}
		codec := a.codec
		if batch.Codec() != record.CodecNone && a.lease.pool != nil {
			codec = a.lease.acquire()
		}
		codec.ListViolations(&c.faults, i, batch, rules)
		a.lease.release() // lets waiting requests go first
	}
	slices.SortStableFunc(c.faults, func(x, y kafka.InvalidRecord) int { return cmp.Compare(x.Item, y.Item) })
}

// produceResponse encodes the complete response to c.
func (a *API) produceResponse(c *produceCall, r *event.ProduceReply) [][]byte {
	buf := a.replies.reserve(kafka.ProduceResponseSize(&c.request, r, c.faults))
	return a.replies.commit(kafka.AppendProduceResponse(buf, c.header, &c.request, r, c.faults))
}
