package check

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
)

// script feeds requests and responses to a configChecker.
type script struct {
	configChecker
	seq uint64
}

func (s *script) alter(value string) event.RequestID {
	s.seq++
	t := event.RequestID{Seq: s.seq}
	s.onRequest(t, alteration(value))
	return t
}

func alteration(value string) *event.AlterConfigs {
	op := event.ConfigOp{Op: event.ConfigSet, Key: "flush.ms", Value: value}
	if value == "" {
		op = event.ConfigOp{Op: event.ConfigDelete, Key: "flush.ms", Null: true}
	}
	return &event.AlterConfigs{
		Resources: []event.ConfigAlteration{{Type: event.ResourceTopic, Name: "t", Ops: []event.ConfigOp{op}}},
	}
}

func (s *script) respond(t event.RequestID, value string, code event.Code) {
	r := &event.AlterConfigsReply{
		Resources: []event.ConfigAlterationReply{{Code: code, Type: event.ResourceTopic, Name: "t"}},
	}
	s.onReply(t, alteration(value), r)
}

// describe returns the invariant violated by reporting value for the topic. An empty value means unset.
func (s *script) describe(value string) property.Name {
	r := event.ConfigResourceReply{Type: event.ResourceTopic, Name: "t"}
	c := event.Config{Key: "flush.ms", Value: value, Source: event.SourceTopic}
	if value == "" {
		c.Value, c.Source = "5", event.SourceDefault
	}
	r.Configs = append(r.Configs, c)
	req := &event.DescribeConfigs{Resources: []event.ConfigResource{{Type: event.ResourceTopic, Name: "t", All: true}}}
	return s.onReply(event.RequestID{}, req, &event.DescribeConfigsReply{
		Resources: []event.ConfigResourceReply{r},
	}).Property
}

func (s *script) expect(t *testing.T, what string, values map[string]property.Name) {
	t.Helper()
	for value, violated := range values {
		if got := s.describe(value); got != violated {
			t.Errorf("%s: value %q: got violation %q, want %q", what, value, got, violated)
		}
	}
}

func TestConfigChecker_Configs(t *testing.T) {
	s := &script{}
	first := s.alter("1")
	s.expect(t, "nothing is acknowledged", map[string]property.Name{"": "", "1": "", "9": ""})
	s.respond(first, "1", event.CodeNone)
	s.expect(t, "acknowledged", map[string]property.Name{"1": "", "": property.ConfigValue, "9": property.ConfigValue})
	lost, again := s.alter("2"), s.alter("3")
	s.expect(t, "two changes in flight", map[string]property.Name{"1": "", "2": "", "3": "", "": property.ConfigValue})
	s.respond(again, "3", event.CodeNone)
	s.expect(t, "one acknowledged, one in flight",
		map[string]property.Name{"2": "", "3": "", "1": property.ConfigValue})
	s.respond(lost, "2", event.CodeNone)
	s.expect(t, "both acknowledged", map[string]property.Name{"2": "", "3": "", "1": property.ConfigValue})
	s.respond(s.alter("3"), "3", event.CodeNone)
	s.expect(t, "new change after both ended", map[string]property.Name{"3": "", "2": property.ConfigValue})
	gone := s.alter("6")
	s.onConnClosed(gone.Conn)
	s.expect(t, "connection closed", map[string]property.Name{"3": "", "6": ""})
	s.respond(s.alter("3"), "3", event.CodeNone)
	s.expect(t, "new change after the close", map[string]property.Name{"3": "", "6": property.ConfigValue})
	rejected := s.alter("4")
	s.respond(rejected, "4", event.CodeInvalidConfig)
	s.expect(t, "change rejected", map[string]property.Name{"3": "", "4": property.ConfigValue})
	late := s.alter("5")
	s.respond(late, "5", event.CodeRequestTimedOut)
	s.expect(t, "change timed out", map[string]property.Name{"3": "", "5": "", "4": property.ConfigValue})
	s.respond(s.alter("7"), "7", event.CodeKafkaStorageError)
	s.expect(t, "disk failed", map[string]property.Name{"3": "", "7": "", "4": property.ConfigValue})
	s.respond(s.alter(""), "", event.CodeNone)
	s.expect(t, "config deleted", map[string]property.Name{
		"": "", "3": property.ConfigValue, "5": property.ConfigValue, "7": property.ConfigValue,
	})
}

func TestConfigChecker_ForwardedChange(t *testing.T) {
	for name, end := range map[string]func(*script, event.RequestID){
		"close":   func(s *script, id event.RequestID) { s.onConnClosed(id.Conn) },
		"restart": func(s *script, _ event.RequestID) { s.onBoot() },
		"timeout": func(s *script, id event.RequestID) { s.respond(id, "1", event.CodeRequestTimedOut) },
		"success": func(s *script, id event.RequestID) { s.respond(id, "1", event.CodeNone) },
	} {
		s := &script{}
		id := s.alter("1")
		s.onForward(alteration("1"))
		end(s, id)
		s.respond(s.alter("2"), "2", event.CodeNone)
		want := map[string]property.Name{"1": "", "2": ""}
		if name == "success" {
			want["1"] = property.ConfigValue
		}
		s.expect(t, name, want)
	}
}

func TestConfigChecker_PartitionCounts(t *testing.T) {
	s := &script{}
	reports := func(n int, code event.Code) property.Name {
		reply := event.MetadataTopicReply{Name: "t", Code: code, Partitions: make([]event.MetadataPartition, n)}
		return s.onReply(event.RequestID{}, &event.Metadata{}, &event.MetadataReply{
			Topics: []event.MetadataTopicReply{reply},
		}).Property
	}
	grow := &event.CreatePartitions{Topics: []event.CreatePartitionsTopic{{Name: "t", Count: 5}}}
	s.onRequest(event.RequestID{}, &event.CreateTopics{Topics: []event.CreateTopic{{Name: "t", Partitions: 2}}})
	for i, step := range []struct {
		do   func()
		n    int
		want property.Name
	}{
		{nil, 2, ""},
		{nil, 3, property.PartitionCount}, // more than requested
		{func() { s.onRequest(event.RequestID{}, grow) }, 2, ""},
		{nil, 5, ""},
		{nil, 2, property.PartitionCount}, // fewer than already reported
		{func() {
			grow.Topics[0].Count = 7
			s.onRequest(event.RequestID{}, grow)
			s.onReply(event.RequestID{}, grow, &event.CreatePartitionsReply{
				Topics: []event.CreatePartitionsResult{{Code: event.CodeRequestTimedOut}},
			})
		}, 5, ""},
		{func() {
			s.onReply(event.RequestID{}, grow, &event.CreatePartitionsReply{
				Topics: make([]event.CreatePartitionsResult, 1),
			})
		}, 5, property.PartitionCount}, // fewer than acknowledged
		{nil, 7, ""},
	} {
		if step.do != nil {
			step.do()
		}
		if got := reports(step.n, event.CodeNone); got != step.want {
			t.Errorf("step %d: %d partitions: got violation %q, want %q", i, step.n, got, step.want)
		}
	}
	grow.Topics[0].Count = 9
	s.onRequest(event.RequestID{}, grow)
	other := func(n int) property.Name {
		reply := event.MetadataTopicReply{Name: "t", Partitions: make([]event.MetadataPartition, n)}
		return s.onReply(event.RequestID{Conn: 7}, &event.Metadata{}, &event.MetadataReply{
			Topics: []event.MetadataTopicReply{reply},
		}).Property
	}
	if reports(9, event.CodeNone) != "" || other(7) != "" {
		t.Error("got a violation, want none: routers may learn of a change at different times")
	}
	s.onBoot()
	if other(7) != property.PartitionCount {
		t.Error("want a violation of partition-count when a restart loses reported partitions")
	}
	if reports(0, event.CodeUnknownTopicOrPartition) != "" {
		t.Error("got a violation for a topic with an error code, want none")
	}
}

func TestConfigChecker_MessageSize(t *testing.T) {
	s := &script{}
	batch := func(size, n int) *event.Produce {
		b := make([]byte, size)
		b[60] = byte(n)
		return &event.Produce{Partitions: []event.ProducePartition{{Name: "t", Batch: b}}}
	}
	send := func(p *event.Produce) event.RequestID {
		s.seq++
		requestID := event.RequestID{Seq: s.seq}
		s.recordBatches(fingerprintsOf(p))
		s.onProduce(requestID)
		return requestID
	}
	resp := func(requestID event.RequestID, p *event.Produce, code event.Code) property.Name {
		return s.onReply(requestID, p, &event.ProduceReply{
			Partitions: []event.ProducePartitionReply{{Code: code}},
		}).Property
	}
	limit := func(value string) (event.RequestID, *event.AlterConfigs) {
		a := alteration(value)
		a.Resources[0].Ops[0].Key = "max.message.bytes"
		s.seq++
		requestID := event.RequestID{Seq: s.seq}
		s.onRequest(requestID, a)
		return requestID, a
	}
	done := func(requestID event.RequestID, a *event.AlterConfigs) {
		s.onReply(requestID, a, &event.AlterConfigsReply{Resources: make([]event.ConfigAlterationReply, 1)})
	}
	const none, large = event.CodeNone, event.CodeMessageTooLarge
	before := batch(500, 1)
	early := send(before)
	requestID, a := limit("300")
	during := batch(500, 2)
	meanwhile := send(during)
	done(requestID, a)
	for i, c := range []struct {
		requestID event.RequestID
		batch     *event.Produce
		code      event.Code
		want      property.Name
	}{
		{early, before, none, ""},                                 // sent before the change
		{meanwhile, during, none, ""},                             // sent during the change
		{send(before), before, none, ""},                          // a retry, possibly already appended
		{event.RequestID{}, nil, none, property.MessageSize},      // too large but accepted
		{event.RequestID{}, nil, large, ""},                       // too large and rejected
		{event.RequestID{Conn: 1}, nil, 0, ""},                    // fits and accepted
		{event.RequestID{Conn: 1}, nil, 10, property.MessageSize}, // fits but rejected
	} {
		if c.batch == nil {
			size := 500
			if c.requestID.Conn == 1 {
				size = 300
			}
			c.batch = batch(size, 10+i)
			c.requestID = send(c.batch)
		}
		if got := resp(c.requestID, c.batch, c.code); got != c.want {
			t.Errorf("case %d: got violation %q, want %q", i, got, c.want)
		}
	}
	waiting := batch(500, 50)
	held := send(waiting)
	limit("9000")
	if got := resp(held, waiting, none); got != "" {
		t.Errorf("batch accepted while a change is pending: got violation %q, want none", got)
	}
}
