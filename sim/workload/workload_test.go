package workload

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"
)

// Generated batches pass the broker's validation and parse back to the same records, and corruption is detected.
func TestBatch_RoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var all []byte
		var want []history.Record
		next := rapid.Int64Range(0, 1<<40).Draw(t, "offset")
		from := next
		for n := range rapid.IntRange(1, 4).Draw(t, "batches") {
			var values []history.Value
			for i := range rapid.IntRange(1, 9).Draw(t, "records") {
				values = append(values, history.NewValue(n, uint64(i)))
				want = append(want, history.Record{Offset: next + int64(i), Value: values[i]})
			}
			id := identity{pid: rapid.Int64Range(0, 99).Draw(t, "pid"), sequence: 5}
			b := appendBatch(nil, id, 1700, values, rapid.IntRange(1, 300).Draw(t, "bytes"))
			if v := kafka.NewCodec(kafka.Limits{}).Validate(b, 9); !v.OK() {
				t.Fatalf("%+v", v)
			}
			record.Batch(b).Stamp(next, 3)
			next += int64(len(values))
			all = append(all, b...)
		}
		skip := rapid.IntRange(0, len(want)).Draw(t, "skip")
		if got := parseBatches(nil, all, from+int64(skip)); len(got)+len(want[skip:]) > 0 &&
			!reflect.DeepEqual(got, want[skip:]) {
			t.Fatalf("from %d: got %v, want %v", skip, got, want[skip:])
		}
		at := rapid.IntRange(17, len(all)-1).Draw(t, "flip")
		broken := bytes.Clone(all)
		broken[at] ^= 1
		if got := parseBatches(nil, broken, from); reflect.DeepEqual(got, want) {
			offset := at
			for b := record.Batch(all); offset >= b.Size(); b = b[b.Size():] {
				offset -= b.Size()
			}
			if offset >= 17 {
				t.Fatalf("corruption of byte %d was not detected", at)
			}
		}
	})
}

func TestGenerate_ClientsDrawFromTheirOwnStreams(t *testing.T) {
	profile, _ := fault.ProfileOf(1, "calm")
	of := func(ops []fault.Op, client int) (out []fault.Op) {
		for _, op := range ops {
			if op.Client == client {
				out = append(out, op)
			}
		}
		return out
	}
	for seed := range uint64(30) {
		h := fault.NewHeader(seed, profile)
		all := Generate(&h, DefaultSize)
		other := h
		other.Clients = append([]fault.Client(nil), h.Clients...)
		last := len(other.Clients) - 1 // the admin
		other.Clients[last].Role = fault.Consumer
		changed := Generate(&other, DefaultSize)
		if !reflect.DeepEqual(of(all, 0), of(changed, 0)) {
			t.Fatalf("seed %d: another client's role changes what client 0 does", seed)
		}
		for _, op := range all {
			if op.Topic >= len(h.Topics) || op.Do == DoProduce &&
				(op.Partition >= h.Topics[op.Topic].MaxPartitions() || op.Records*op.Bytes > maxDirectBatchBytes+64) {
				t.Fatalf("seed %d: operation is out of range: %+v", seed, op)
			}
		}
	}
}

// driver drives a producer by hand, starting just after it has sent its first batches.
type driver struct {
	t *testing.T
	c *Client
	m Moment
}

func newDriver(t *testing.T, spec fault.Client, ops int) *driver {
	h := &fault.Header{Topics: []fault.Topic{{Name: "a", Partitions: 1}}, Clients: []fault.Client{spec}}
	var plan []fault.Op
	for range ops {
		plan = append(plan, fault.Op{Do: DoProduce, Acks: -1, Records: 2, Bytes: 8})
	}
	s := &driver{t: t, c: New(0, h, plan)}
	s.connect()
	meta := kmsg.NewPtrMetadataResponse()
	name := "a"
	topic := kmsg.NewMetadataResponseTopic()
	topic.Topic, topic.TopicID = &name, [16]byte{1}
	topic.Partitions = append(topic.Partitions, kmsg.NewMetadataResponseTopicPartition())
	meta.Topics = append(meta.Topics, topic)
	s.respond(meta, 12)
	if spec.Idempotent {
		s.respond(&kmsg.InitProducerIDResponse{ProducerID: 7}, 4)
	}
	return s
}

func (s *driver) tick(d event.Time) {
	s.m.Now += d
	s.m.Event += 2
	s.c.Tick(s.m)
}

func (s *driver) connect() {
	s.tick(event.Second)
	if !s.c.TakeActions(0).Dial {
		s.t.Fatal("the client did not dial")
	}
	s.m.Event += 2
	s.c.Connected(s.m, 0)
}

// respond delivers resp for the oldest request in flight.
func (s *driver) respond(resp kmsg.Response, version int16) {
	if len(s.c.conns[0].waiting) == 0 {
		s.t.Fatal("no request is in flight")
	}
	resp.SetVersion(version)
	frame := []byte{0, 0, 0, 0, 0, 0, 0, byte(s.c.conns[0].waiting[0].correlation)}
	if resp.IsFlexible() {
		frame = append(frame, 0)
	}
	frame = resp.AppendTo(frame)
	frame[2], frame[3] = byte((len(frame)-4)>>8), byte(len(frame)-4)
	s.m.Event += 2
	s.c.Received(s.m, 0, frame)
}

func (s *driver) produced(code event.Code, offset int64) {
	part := kmsg.NewProduceResponseTopicPartition()
	part.ErrorCode, part.BaseOffset = int16(code), offset
	topic := kmsg.NewProduceResponseTopic()
	topic.Topic, topic.Partitions = "a", []kmsg.ProduceResponseTopicPartition{part}
	s.respond(&kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{topic}}, 9)
}

func (s *driver) op(n int) *history.Op { return s.c.History()[n] }

func TestProducer_RetriesWithSameSequence(t *testing.T) {
	s := newDriver(t, fault.Client{Role: fault.Producer, Idempotent: true, InFlight: 2, Timeout: event.Second}, 2)
	first := bytes.Clone(s.c.TakeActions(0).Send)
	batch := bytes.Clone(s.c.role.(*producer).open[0].bytes)
	s.tick(2 * event.Second) // the requests time out
	if !s.c.TakeActions(0).Close {
		t.Fatal("the client kept the connection open after a request timeout")
	}
	s.connect()
	again := s.c.TakeActions(0).Send
	if s.op(0).Attempts != 2 || s.op(1).Attempts != 2 || !bytes.Contains(first, batch) ||
		!bytes.Contains(again, batch) {
		t.Fatalf("%+v", s.op(0))
	}
	s.produced(event.CodeNone, 40)
	s.produced(event.CodeNone, 42)
	for i, want := range []int64{40, 42} {
		if op := s.op(i); op.Outcome != history.OK || op.Offset != want || op.Sequence != int32(2*i) || op.PID != 7 ||
			op.Return <= op.Invoke {
			t.Errorf("%+v", op)
		}
	}
	if !s.c.Done() {
		t.Error("the client is not done after both acknowledgements")
	}
}

func TestProducer_OutcomesAreConservative(t *testing.T) {
	for _, tc := range []struct {
		name       string
		idempotent bool
		do         func(s *driver)
		want       history.Outcome
	}{
		{"accepted", false, func(s *driver) { s.produced(event.CodeNone, 0) }, history.OK},
		{"rejected", false, func(s *driver) { s.produced(event.CodeMessageTooLarge, -1) }, history.Fail},
		{"no response, not idempotent", false, func(s *driver) { s.tick(2 * event.Second) }, history.Unknown},
		{"timeout reported by the broker", false, func(s *driver) {
			s.produced(event.CodeRequestTimedOut, -1)
		}, history.Unknown},
		{"sequence error", true, func(s *driver) { s.produced(event.CodeOutOfOrderSequence, -1) }, history.Fail},
		{"sequence error, second attempt", true, func(s *driver) {
			s.tick(2 * event.Second)
			s.connect()
			s.produced(event.CodeOutOfOrderSequence, -1)
		}, history.Unknown},
		{"rejected, second attempt", true, func(s *driver) {
			s.tick(2 * event.Second)
			s.connect()
			s.produced(event.CodeMessageTooLarge, -1)
		}, history.Unknown},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newDriver(t, fault.Client{
				Role: fault.Producer, Idempotent: tc.idempotent, InFlight: 1, Timeout: event.Second,
			}, 1)
			tc.do(s)
			if op := s.op(0); op.Outcome != tc.want || (op.Return != 0) != (tc.want != history.Unknown) {
				t.Errorf("%+v", op)
			}
			if !s.c.Done() || s.c.Err() != nil {
				t.Errorf("got done=%v and error %v, want true and nil", s.c.Done(), s.c.Err())
			}
		})
	}
}

func TestClient_DetectsProtocolViolations(t *testing.T) {
	s := newDriver(t, fault.Client{Role: fault.Producer, InFlight: 1, Timeout: event.Second}, 1)
	s.produced(event.CodeInvalidRecord, -1)
	if s.c.Err() == nil {
		t.Error("got no error for INVALID_RECORD on a valid batch")
	}
	s = newDriver(t, fault.Client{Role: fault.Producer, InFlight: 1, Timeout: event.Second}, 1)
	s.c.Received(s.m, 0, []byte{0, 0, 0, 4, 0, 0, 0, 99})
	if s.c.Err() == nil {
		t.Error("got no error for an unknown correlation ID")
	}
}
