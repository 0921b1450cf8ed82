package kafka

import (
	"encoding/binary"

	"github.com/highwater-log/highwater/core/event"
)

// Maximum encoded sizes of the parts of a Produce response in bytes, excluding names and error messages.
const (
	maxProduceTop       = responseHeader + 5 + 4 + 1
	maxProduceTopic     = 16 + 5 + 5 + 1
	maxProducePartition = 4 + 2 + 8 + 8 + 8 + 5 + 5 + 12
	maxRecordError      = 4 + 5 + 1
)

// The Produce versions that introduced response fields.
const (
	logStartVersion     = 5  // log_start_offset
	recordErrorsVersion = 8  // record_errors and error_message (KIP-467)
	hintVersion         = 10 // current_leader and node_endpoints (KIP-951)
)

// InvalidRecord identifies a record that caused a batch to be rejected (KIP-467).
type InvalidRecord struct {
	Item   int    // the index of its partition in the request
	Record int32  // its index in the batch
	Reason string // if it is empty, clients show that of the partition
}

// ProduceResponseSize returns an upper bound on the bytes that AppendProduceResponse appends.
func ProduceResponseSize(req *ProduceRequest, reply *event.ProduceReply, faults []InvalidRecord) int {
	results := reply.Partitions
	size := maxProduceTop + endpointsSize(reply.Leaders) + maxProduceTopic*len(req.Topics) +
		maxProducePartition*len(results) + maxRecordError*len(faults)
	for i := range req.Topics {
		size += len(req.Topics[i].Name)
	}
	for i := range results {
		size += len(results[i].Reason)
	}
	for i := range faults {
		size += len(faults[i].Reason)
	}
	return size
}

// AppendProduceResponse appends the response to req, including the length prefix. reply must list partitions in
// request order, and faults must be sorted by Item. The current leader is included only with a wrong-leader error
// (KIP-951). The output is identical to kmsg's.
func AppendProduceResponse(
	dst []byte, h Header, req *ProduceRequest, reply *event.ProduceReply, faults []InvalidRecord,
) []byte {
	at := len(dst)
	e := produceEncoder{encoder{version: h.Version, flexible: h.Flexible, buf: h.appendHeader(dst)}}
	e.length(len(req.Topics))
	item := 0
	for i := range req.Topics {
		t := &req.Topics[i]
		e.topic(t)
		for range t.Partitions {
			n := 0
			for n < len(faults) && faults[n].Item == item {
				n++
			}
			e.partition(req.Partitions[item].Partition, &reply.Partitions[item], faults[:n])
			faults = faults[n:]
			item++
		}
		e.tagsEnd()
	}
	e.int32(h.ThrottleMs)
	if e.version >= hintVersion {
		e.endpoints(reply.Leaders)
	} else {
		e.tagsEnd()
	}
	binary.BigEndian.PutUint32(e.buf[at:], uint32(len(e.buf)-at-4))
	return e.buf
}

type produceEncoder struct{ encoder }

func (e *produceEncoder) string(s string) {
	if e.flexible {
		e.length(len(s))
	} else {
		e.int16(int16(len(s)))
	}
	e.buf = append(e.buf, s...)
}

// nullableString writes s, or null if s is empty.
func (e *produceEncoder) nullableString(s string) {
	switch {
	case s != "":
		e.string(s)
	case e.flexible:
		e.buf = append(e.buf, 0)
	default:
		e.int16(-1)
	}
}

func (e *produceEncoder) topic(t *ProduceTopic) {
	if e.version >= topicIDVersion {
		e.buf = append(e.buf, t.ID[:]...)
	} else {
		e.string(t.Name)
	}
	e.length(t.Partitions)
}

// partition writes one partition's response, including any record errors.
func (e *produceEncoder) partition(number int32, r *event.ProducePartitionReply, fault []InvalidRecord) {
	e.int32(number)
	e.int16(int16(r.Code))
	reason := ""
	if r.Code == event.CodeNone {
		e.int64(r.BaseOffset)
		e.int64(r.LogAppendTime)
	} else {
		e.int64(-1)
		e.int64(-1)
		reason = r.Reason
	}
	if e.version >= logStartVersion {
		e.int64(r.LogStart)
	}
	if e.version >= recordErrorsVersion {
		e.length(len(fault))
		for _, f := range fault {
			e.int32(f.Record)
			e.nullableString(f.Reason)
			e.tagsEnd()
		}
		e.nullableString(reason)
	}
	e.leader(r)
}

// leader writes a partition's tag section, with CurrentLeader (tag 0) where it applies.
func (e *produceEncoder) leader(r *event.ProducePartitionReply) {
	if e.version < hintVersion || r.Leader.Node < 0 || !r.Code.WrongLeader() {
		e.tagsEnd()
		return
	}
	e.buf = append(e.buf, 1, 0, 4+4+1)
	e.int32(int32(r.Leader.Node))
	e.int32(r.Leader.Epoch)
	e.tagsEnd()
}
