package shard

import (
	"fmt"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store"
)

// BenchmarkShard_Produce appends 1 KiB acks=all batches to 100 partitions on an in-memory disk. One operation is one
// batch, from ShardProduce to ShardProduced.
func BenchmarkShard_Produce(b *testing.B) {
	for _, perTurn := range []int{1, 16} {
		b.Run(fmt.Sprintf("%d per turn", perTurn), func(b *testing.B) {
			const partitions = 100
			r := newHarness(b)
			r.out.Probing = false
			r.cfg.ChunkSize, r.cfg.MaxFrame, r.cfg.Reserve = 16<<20, 4<<20, 1<<20
			r.cfg.WriteBehind, r.cfg.TailBytes = 256<<10, 32<<20
			r.boot()
			topics := make([]int, partitions)
			for i := range topics {
				topics[i] = i + 1
			}
			r.assign(true, topics...)
			r.drainIO()
			record := batch(1, 950, -1, 0)
			messages := make([]event.ShardProduce, perTurn)
			for i := range messages {
				messages[i].Items = []event.ShardProduceItem{{Batch: record}}
			}
			acked := 0
			b.ReportAllocs()
			b.SetBytes(int64(len(record)))
			b.ResetTimer()
			for n := 0; n < b.N; n += perTurn {
				for i := range messages {
					m := messages[i]
					m.Acks, m.Deadline = -1, r.now+event.Second
					m.Items[0].TP = partitionOf(1 + (n+i)%partitions)
					r.more = i < perTurn-1
					r.message(event.ConnID(i), uint64(n), &m)
				}
				r.drainIO()
				for _, e := range r.sent {
					if p, ok := e.Body.(*event.ShardProduced); ok && p.Results[0].Code == event.CodeNone {
						acked++
					}
				}
				clear(r.sent)
				r.sent = r.sent[:0]
			}
			if acked < b.N {
				b.Fatalf("%d of %d batches were acknowledged", acked, b.N)
			}
		})
	}
}

// BenchmarkReplicas measures the CPU cost, on leader and follower together, of committing a 1 KiB batch as the number
// of shared partitions grows. Disk and network are in memory.
func BenchmarkReplicas(b *testing.B) {
	for _, partitions := range []int{1, 100, 3000} {
		b.Run(fmt.Sprint(partitions), func(b *testing.B) {
			c := newIdleCluster(b, partitions, func(cfg *store.Config) {
				cfg.ChunkSize, cfg.MaxChunks, cfg.MaxFrame, cfg.Reserve = 16<<20, 16, 4<<20, 8<<20
				cfg.WriteBehind, cfg.TailBytes, cfg.CheckpointAge = 1<<20, 64<<20, 1000*event.Second
			})
			for _, r := range c.nodes {
				r.out.Probing = false
			}
			b.ReportAllocs()
			b.ResetTimer()
			for n := range b.N {
				c.replicate(uint64(n), 1+n%partitions)
				c.node(1).requestIDs = c.node(1).requestIDs[:0]
			}
		})
	}
}

// BenchmarkShard_LongestStep measures the longest single Step, which blocks everything else on the worker. Each round
// appends a small batch to each of 10,000 partitions and waits for a checkpoint. It reports the minimum over rounds,
// to filter out scheduling noise.
func BenchmarkShard_LongestStep(b *testing.B) {
	for _, imageStep := range []int{0, 128} {
		b.Run(fmt.Sprintf("image step %d", imageStep), func(b *testing.B) {
			const partitions, perMessage = 10_000, 100
			r := newHarness(b)
			r.out.Probing = false
			r.cfg.ChunkSize, r.cfg.MaxChunks, r.cfg.MaxFrame, r.cfg.Reserve = 16<<20, 16, 4<<20, 8<<20
			r.cfg.WriteBehind, r.cfg.TailBytes, r.cfg.MaxReadBytes, r.cfg.ImageStep = 1<<20, 64<<20, 1<<20, imageStep
			r.boot()
			topics := make([]int, partitions)
			for i := range topics {
				topics[i] = i + 1
			}
			r.assign(true, topics...)
			r.drainIO()
			best := map[event.Kind]time.Duration{}
			for n := range b.N + 1 { // round 0 creates the files and is not measured
				r.longest = map[event.Kind]time.Duration{}
				small := batch(1, 100, 7, int32(n))
				for at := 0; at < partitions; at += perMessage {
					r.requestIDs = r.requestIDs[:0]
					r.produce(1, uint64(n*partitions+at), -1, small, topics[at:at+perMessage]...)
					r.drainIO()
					r.take()
				}
				for end := r.now + 2*r.cfg.CheckpointAge; r.now < end; {
					r.now = max(r.now, min(r.s.NextDeadline(), end))
					r.step(event.Event{Kind: event.KindTick})
					r.drainIO()
				}
				for kind, d := range r.longest {
					if n == 1 || n > 1 && d < best[kind] {
						best[kind] = d
					}
				}
			}
			b.ReportMetric(float64(best[event.KindMessage].Microseconds()), "us/longest-produce")
			b.ReportMetric(float64(best[event.KindTick].Microseconds()), "us/longest-tick")
			b.ReportMetric(float64(best[event.KindIODone].Microseconds()), "us/longest-io-done")
		})
	}
}
