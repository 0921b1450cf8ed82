package controller

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/rand"
)

// largeImage returns an image with 30 brokers and 100,000 partitions in 2,000 topics.
func largeImage(b *testing.B) *metadata.Image { return buildImage(b, 30, 2000, 1) }

// buildImage returns an image whose topics have 50 partitions each.
func buildImage(b *testing.B, brokers event.NodeID, topics int, replicas int16) *metadata.Image {
	c := New(Config{Settings: settings(), Rand: rand.New(1), MaxBytes: 1 << 20, MaxPartitions: 100, MaxTopics: 1})
	im := metadata.New(event.UUID{1})
	for id := event.NodeID(1); id <= brokers; id++ {
		records, _ := c.Register(im, &event.RegisterBroker{
			Broker: id, Incarnation: event.UUID{byte(id)}, Directories: []event.UUID{{0xd, byte(id)}},
			Endpoints: []event.Endpoint{{Host: "h", Port: 1}},
		})
		im = Draft(im, records)
	}
	for i := range topics {
		im = create(b, c, im, fmt.Sprint("topic.", i), 50, replicas)
	}
	return im
}

func create(
	b *testing.B, c *Controller, im *metadata.Image, name string, partitions int32, replicas int16,
) *metadata.Image {
	records, resp := c.CreateTopics(im, &event.CreateTopics{
		Topics: []event.CreateTopic{{Name: name, Partitions: partitions, Replicas: replicas}},
	})
	if r := resp.Topics[0]; r.Code != event.CodeNone {
		b.Fatalf("%+v", r)
	}
	return Draft(im, records)
}

// BenchmarkCreateTopic creates a 10-partition topic in clusters of three sizes, on which the cost should not depend.
// Placement takes the other topics into account only in the medium one.
func BenchmarkCreateTopic(b *testing.B) {
	medium := buildImage(b, 3, 160, 3)
	for name, im := range map[string]*metadata.Image{"empty": cluster(3), "medium": medium, "large": largeImage(b)} {
		b.Run(name, func(b *testing.B) {
			c := controller()
			for b.Loop() {
				create(b, c, im, "new", 10, 1)
			}
		})
	}
}

// BenchmarkImage encodes the large image as a snapshot and loads it, as at startup or after a snapshot download. It
// reports memory and snapshot bytes per partition.
func BenchmarkImage(b *testing.B) {
	im, size := largeImage(b), 0
	var before, after runtime.MemStats
	for b.Loop() {
		runtime.GC()
		runtime.ReadMemStats(&before)
		edit := metadata.New(event.UUID{1}).Edit()
		size = 0
		for records, next := im.Records(metadata.SnapshotCursor{},
			128); len(records) > 0; records, next = im.Records(next,
			128) {
			for _, r := range records {
				encoded := metadata.Append(nil, r)
				size += len(encoded)
				decoded, err := metadata.Decode(encoded)
				if err == nil {
					err = edit.ApplySnapshotRecord(decoded)
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		}
		again := edit.Image()
		runtime.GC()
		runtime.ReadMemStats(&after)
		if again.TopicCount() != im.TopicCount() {
			b.Fatal("the reloaded image has a different topic count")
		}
	}
	b.ReportMetric(float64(after.HeapAlloc-before.HeapAlloc)/100_000, "B/partition")
	b.ReportMetric(float64(size)/100_000, "snapshot-B/partition")
}

// BenchmarkFence measures fencing a broker that hosts 3,000 of 10,000 partitions (including applying the records),
// unfencing it, and adding it back to the ISRs.
func BenchmarkFence(b *testing.B) {
	im, c := buildImage(b, 10, 200, 3), controller()
	records, _ := c.AlterConfigs(im, &event.AlterConfigs{
		Resources: []event.ConfigAlteration{broker("", set("min.insync.replicas", "3"))},
	})
	im = Draft(im, records) // so that every record also has an ELR
	bytes := 0
	b.Run("fence", func(b *testing.B) {
		for b.Loop() {
			records = c.Fence(im, 1, true)
			Draft(im, records)
		}
		bytes = encodedSize(records)
		b.ReportMetric(float64(len(records)-1), "partitions")
		b.ReportMetric(float64(bytes), "B")
	})
	fenced := Draft(im, records)
	b.Run("unfence", func(b *testing.B) {
		for b.Loop() {
			records = c.Fence(fenced, 1, false)
		}
	})
	im = Draft(fenced, records)
	req := &event.AlterPartition{Broker: 2, Epoch: im.Broker(2).Epoch}
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if p.Leader == 2 {
				q := event.ISRProposal{
					TP: event.TP{Topic: t.ID, Partition: p.Number}, LeaderEpoch: p.LeaderEpoch,
					PartitionEpoch: p.PartitionEpoch,
				}
				for _, n := range p.Replicas {
					q.ISR = append(q.ISR, event.ISRMember{Node: n, BrokerEpoch: im.Broker(n).Epoch})
				}
				req.Partitions = append(req.Partitions, q)
			}
		}
	}
	b.Run("propose", func(b *testing.B) {
		c.cfg.MaxBytes = 1 << 20
		for b.Loop() {
			records, _ = c.AlterPartition(im, req)
		}
		b.ReportMetric(float64(len(records)), "partitions")
	})
}
