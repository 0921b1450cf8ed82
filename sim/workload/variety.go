package workload

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
)

// explorerOps is the number of requests that the explorer sends in a run.
const explorerOps = 70

// AddVariety makes the clients of a generated plan use more of the protocol, and adds an explorer. It uses its own
// random stream.
func AddVariety(p *fault.Plan) {
	h, s := &p.Header, fault.NewRand(p.Header.Seed, fault.StreamVariety, 0).Seq()
	for i := range h.Clients {
		c := &h.Clients[i]
		c.AnyVersion = c.Role != fault.Transactor && s.OneIn(2) // its versions select its protocol
		if c.Idempotent && s.OneIn(2) {
			c.FirstSequence = int32(math.MaxInt32 - s.LogBetween(1, 64) + 1)
		}
		if c.Idempotent && s.OneIn(2) {
			c.EpochStep = fault.Pick[int16](s, 1, 1, 255, math.MaxInt16)
		}
	}
	rate := fault.Pick(s, 1, 3, 3, 20)
	for i := range p.Ops {
		if op := &p.Ops[i]; (op.Do == DoProduce || op.Do == DoFetch) && s.OneIn(rate) {
			op.Variant = uint32(s.Next())
		}
	}
	spec, pause := fault.Client{Role: fault.Explorer, Timeout: event.Second}, 20_000
	if h.BrokerCount() > 1 {
		spec.Backoff, pause = 100*event.Millisecond, 100_000
		for first, i := s.Below(h.BrokerCount()), 0; i < h.BrokerCount(); i++ {
			spec.Bootstrap = append(spec.Bootstrap, (first+i)%h.BrokerCount())
		}
	}
	acls := fault.NewRand(h.Seed, fault.StreamVariety, 1).Seq()
	h.ACLs = acls.OneIn(3)
	for i := range explorerOps {
		if h.ACLs && i%2 == 0 {
			p.Ops = append(p.Ops, fault.Op{Client: len(h.Clients), Do: DoAuthorize, Variant: uint32(acls.Next())})
		}
		p.Ops = append(p.Ops, fault.Op{
			Client: len(h.Clients), Do: DoExplore, Topic: s.Below(len(h.Topics)), Variant: uint32(s.Next()),
			Pause: event.Time(s.LogBetween(100, pause)) * event.Microsecond,
		})
	}
	h.Clients = append(h.Clients, spec)
	for i := range h.Topics {
		if c := h.Topics[i].Compacted; c != nil {
			c.DisorderMs = fault.Pick[int64](s, 0, 5, 20, 50)
		}
	}
}

// SpreadProduces aims most batches at the first partition, and paces them so that several successive leaders get
// some.
func SpreadProduces(h *fault.Header, ops []fault.Op) {
	s := fault.NewRand(h.Seed, fault.StreamChurn, 1).Seq()
	for i := range ops {
		if op := &ops[i]; mayWriteFirstTopic(h, op) && !s.OneIn(8) {
			op.Topic, op.Partition, op.Pause = 0, 0, event.Time(s.LogBetween(4, 256))*event.Millisecond
			op.Acks = fault.Pick[int16](s, 1, 1, -1)
		}
	}
}

// FocusProduces aims half of the batches at the first partition, so that its isolated leader diverges by several
// segments.
func FocusProduces(h *fault.Header, ops []fault.Op) {
	s := fault.NewRand(h.Seed, fault.StreamReplicaCut, 1).Seq()
	for i := range ops {
		if op := &ops[i]; mayWriteFirstTopic(h, op) && s.OneIn(2) {
			op.Topic, op.Partition, op.Acks = 0, 0, 1
		}
	}
}

// mayWriteFirstTopic reports whether op is a DoProduce of a client that uses the first topic.
func mayWriteFirstTopic(h *fault.Header, op *fault.Op) bool {
	first, _ := h.TopicsOf(h.Clients[op.Client].Role)
	return op.Do == DoProduce && first == 0
}

// choices returns the random choices that a variant stands for.
func choices(variant uint32) *fault.Seq {
	return fault.NewRand(uint64(variant), fault.StreamVariety, 1).Seq()
}

// varyVersion gives req any version that has the fields that its client relies on.
func (c *Client) varyVersion(req kmsg.Request) {
	api, _ := kafka.Lookup(kafka.Key(req.Key()))
	lo, hi := api.Served, api.Max
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		lo = 13
		if !c.spec.ByID {
			lo, hi = 4, 12 // older versions have no KAFKA_STORAGE_ERROR
		}
	case *kmsg.FetchRequest:
		lo = 13
		if !c.spec.ByID && c.spec.Rack != "" {
			lo, hi = 11, 12
		} else if !c.spec.ByID {
			lo, hi = 7, 12
		}
	case *kmsg.DeleteTopicsRequest:
		req.TopicNames = []string{*req.Topics[0].Topic}
	case *kmsg.CreateTopicsRequest, *kmsg.CreatePartitionsRequest, *kmsg.DeleteRecordsRequest,
		*kmsg.InitProducerIDRequest, *kmsg.DescribeConfigsRequest, *kmsg.IncrementalAlterConfigsRequest:
	default:
		return
	}
	req.SetVersion(int16(choices(uint32(c.id)<<24^uint32(c.correlationID)).Between(int(lo), int(hi))))
}

// varyFetch draws the minimum bytes and the limits per partition.
func varyFetch(req *kmsg.FetchRequest, variant uint32) {
	s := choices(variant)
	req.MinBytes = fault.Pick[int32](s, 0, 1, 1, 2, 200, 3000)
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			req.Topics[i].Partitions[j].PartitionMaxBytes = int32(s.LogBetween(64, 1<<17))
		}
	}
}

// variedBatch builds a batch that may have keys, headers, compression, and timestamps that are missing, repeated, out
// of order or far from now.
func variedBatch(s *fault.Seq, id identity, now int64, values []history.Value, size int) record.Batch {
	w := record.NewBuilder()
	w.ProducerID, w.ProducerEpoch, w.BaseSequence = id.pid, id.epoch, id.sequence
	base := fault.Pick(s, now, now, now, now, now, now-now%100, now-now%100, now-30, now+30, now-1000, now+1000, -1)
	if s.OneIn(40) {
		base = now + fault.Pick[int64](s, -7_200_000, 7_200_000)
	}
	spread := fault.Pick(s, 0, 2, 50)
	for _, v := range values {
		timestamp := base
		if base >= 0 {
			timestamp += int64(s.Between(-spread, spread))
		}
		headers := []record.Header{{Key: "h", Value: []byte("v")}, {Key: "null"}}[:s.Below(3)]
		w.Add(timestamp, fault.Pick(s, nil, []byte{}, []byte("key")), v.Append(nil, size), headers...)
	}
	b := w.Build()
	switch s.Below(40) {
	case 0:
		return compress(b, record.CodecGzip)
	case 1, 2, 3, 4, 5:
		return compress(b, record.CodecSnappy)
	case 6, 7:
		b.SetMaxTimestamp(now + 5) // wrong, so the broker must correct it
	}
	return b
}

// gzipWriters avoids allocating a megabyte per batch.
var gzipWriters = sync.Pool{New: func() any { return gzip.NewWriter(nil) }}

func compress(b record.Batch, codec int8) record.Batch {
	out := bytes.NewBuffer(slices.Clone(b[:record.HeaderSize]))
	if codec == record.CodecSnappy {
		// One literal element. An encoder's output may depend on the CPU, which would change digests.
		n := len(b.Records())
		out.Write(binary.LittleEndian.AppendUint32(append(binary.AppendUvarint(nil, uint64(n)), 63<<2), uint32(n-1)))
		out.Write(b.Records())
	} else {
		w := gzipWriters.Get().(*gzip.Writer)
		defer gzipWriters.Put(w)
		w.Reset(out)
		_, _ = w.Write(b.Records()) // a bytes.Buffer accepts every write
		_ = w.Close()
	}
	b = out.Bytes()
	b[22] |= byte(codec)
	b.Seal()
	return b
}
