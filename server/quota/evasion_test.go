package quota

import (
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
)

func TestReconnectingDoesNotEscapeTheProduceQuota(t *testing.T) {
	im, l := with(t, nil, event.QuotaProduce, 100, "user"), NewLimiter(time.Second, 1)
	now := event.Time(0)
	reconnectAndProduce := func(size int) time.Duration {
		c := l.NewClient("User:u")
		c.BeforeProduce(now, im, nil)
		wait := c.Muted(now, im)
		now += event.Time(wait)
		produce(c, now, im, "", size)
		return wait
	}
	for range 12 {
		reconnectAndProduce(100)
	}
	if now != 10*event.Second {
		t.Errorf("1200 bytes took %s, want 10s", time.Duration(now))
	}
	reconnectAndProduce(100_000)
	if reconnectAndProduce(1) != maxFirstProduceDelay {
		t.Error("the delay is not limited")
	}
}

func TestChargeDoesNotRevealAHiddenTopic(t *testing.T) {
	absent := with(t, nil, event.QuotaMutations, 1, "user")
	edit, id := absent.Edit(), event.UUID{9}
	records := []metadata.Record{&metadata.TopicRecord{Name: "t", ID: id}}
	for p := range int32(3) {
		nodes := []event.NodeID{1}
		records = append(records,
			&metadata.PartitionRecord{Topic: id, Partition: p, Replicas: nodes, ISR: nodes, Leader: 1})
	}
	for _, r := range records {
		if err := edit.ApplySnapshotRecord(r); err != nil {
			t.Fatal(err)
		}
	}
	present, named := edit.Image(), []event.MetadataTopic{{Name: "t"}}
	for _, req := range []event.Body{
		&event.Metadata{Topics: named, AllowAutoCreate: true}, &event.DeleteTopics{Topics: named},
		&event.CreatePartitions{Topics: []event.CreatePartitionsTopic{{Name: "t", Count: 3}}},
	} {
		for _, visible := range []bool{false, true} {
			charge := func(im *metadata.Image) float64 {
				c := NewLimiter(time.Second, 1).NewClient("User:u")
				c.SeesTopic = func(*metadata.Image, string) bool { return visible }
				return sum(c.Admit(0, im, kafka.Header{}, req, 0).mutations)
			}
			if a, b := charge(absent), charge(present); (a != b) != visible {
				t.Errorf("%T, visible %t: charged %v without the topic and %v with it", req, visible, a, b)
			}
		}
	}
}
