package broker

import (
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// alter sets one key on a topic, or on all brokers if name is empty. An empty value deletes the key.
func (w *world) alter(name, key, value string) event.ConfigAlterationReply {
	w.t.Helper()
	r := event.ConfigAlteration{Type: event.ResourceTopic, Name: name, Ops: []event.ConfigOp{{Key: key, Value: value}}}
	if name == "" {
		r.Type = event.ResourceBroker
	}
	if value == "" {
		r.Ops[0].Op = event.ConfigDelete
	}
	return call[*event.AlterConfigsReply](w, &event.AlterConfigs{Resources: []event.ConfigAlteration{r}}).Resources[0]
}

func (w *world) createPartitions(name string, count int32) event.CreatePartitionsResult {
	w.t.Helper()
	return call[*event.CreatePartitionsReply](w, &event.CreatePartitions{
		TimeoutMs: 1000, Topics: []event.CreatePartitionsTopic{{Name: name, Count: count}},
	}).Topics[0]
}

// describeConfig returns the value and source of a topic configuration key.
func (w *world) describeConfig(topic, key string) (string, int8) {
	w.t.Helper()
	r := call[*event.DescribeConfigsReply](w, &event.DescribeConfigs{Resources: []event.ConfigResource{
		{Type: event.ResourceTopic, Name: topic, Keys: []string{key}},
	}}).Resources[0]
	if r.Code != event.CodeNone || len(r.Configs) != 1 {
		w.t.Fatalf("%+v", r)
	}
	return r.Configs[0].Value, r.Configs[0].Source
}

// K-3: an acknowledged change takes effect immediately and survives a crash.
func TestBroker_AcknowledgedChangeIsImmediateAndDurable(t *testing.T) {
	for _, n := range []int{1, 3} {
		w := newWorld(t)
		w.change = shards(n)
		w.start()
		w.create("a", 1)
		large := strings.Repeat("x", 2000)
		if r := w.produce("a", 0, large); r.Code != event.CodeNone {
			t.Fatalf("%+v", r)
		}
		if r := w.createPartitions("a", 7); r.Code != event.CodeNone {
			t.Fatalf("%+v", r)
		}
		for p := range int32(7) {
			if r := w.produce("a", p, "first"); r.Code != event.CodeNone {
				t.Errorf("partition %d: %+v", p, r)
			}
		}
		limits := func(name, key, value string, small bool) {
			t.Helper()
			if r := w.alter(name, key, value); r.Code != event.CodeNone {
				t.Fatalf("%s=%s: %+v", key, value, r)
			}
			for p := range int32(7) {
				if r := w.produce("a", p, large); (r.Code == event.CodeMessageTooLarge) != small {
					t.Errorf("%s=%s of %q, partition %d: %+v", key, value, name, p, r)
				}
			}
		}
		limits("a", "max.message.bytes", "1000", true)
		limits("a", "max.message.bytes", "5000", false)
		limits("", "message.max.bytes", "1000", false) // the topic's override wins
		limits("a", "max.message.bytes", "", true)
		w.start() // crash and restart
		if value, source := w.describeConfig("a", "max.message.bytes"); value != "1000" ||
			source != event.SourceAllBrokers {
			t.Errorf("after restart: got %s from source %d, want 1000 from the cluster default", value, source)
		}
		if s := w.broker.Status(); s.Partitions != 7 {
			t.Errorf("after restart: got %d partitions, want 7", s.Partitions)
		}
		if r := w.produce("a", 6, large); r.Code != event.CodeMessageTooLarge {
			t.Errorf("after restart: got %+v, want MESSAGE_TOO_LARGE", r)
		}
		if got := w.fetch("a", 6, 0); len(got) != 3 || got[0] != "first" {
			t.Errorf("after restart: got %d records in partition 6, want 3", len(got))
		}
		limits("", "message.max.bytes", "", false)
		w.stop()
	}
}

// While the disk is stalled, uncommitted changes are not acknowledged, visible or enforced.
func TestBroker_UncommittedChangeHasNoEffect(t *testing.T) {
	w := newWorld(t)
	w.start()
	w.create("a", 1)
	w.hold = true
	grow := w.send(&event.CreatePartitions{
		TimeoutMs: 60_000, Topics: []event.CreatePartitionsTopic{{Name: "a", Count: 2}},
	})
	alter := w.send(&event.AlterConfigs{Resources: []event.ConfigAlteration{{
		Type: event.ResourceTopic, Name: "a", Ops: []event.ConfigOp{{Key: "max.message.bytes", Value: "0"}},
	}}})
	seen := w.send(&event.Metadata{All: true})
	if n := len(w.replies[seen].(*event.MetadataReply).Topics[0].Partitions); n != 1 {
		t.Errorf("got %d partitions before the change is durable, want 1", n)
	}
	produced := w.send(&event.Produce{
		Acks: -1, TimeoutMs: 1000, Partitions: []event.ProducePartition{{Name: "a", Batch: batch("x")}},
	})
	if w.replies[grow] != nil || w.replies[alter] != nil || w.replies[produced] != nil {
		t.Error("got a response before its request was durable")
	}
	w.hold = false
	w.run(func() bool { return w.replies[grow] != nil && w.replies[alter] != nil && w.replies[produced] != nil })
	if r := w.replies[produced].(*event.ProduceReply).Partitions[0]; r.Code != event.CodeNone {
		t.Errorf("produce before the commit: got %+v, want success", r)
	}
	if r := w.produce("a", 1, "x"); r.Code != event.CodeMessageTooLarge {
		t.Errorf("produce after the commit: got %+v, want MESSAGE_TOO_LARGE", r)
	}
}
