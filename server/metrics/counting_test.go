package metrics

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/net/kafka"
)

// MT-1: counting requests, bytes and flushes does not allocate.
func TestCounting_AllocatesNothing(t *testing.T) {
	b := New(1)
	produced := event.Body(&event.ProduceReply{Partitions: make([]event.ProducePartitionReply, 3)})
	fetched := event.Body(&event.FetchReply{Partitions: make([]event.FetchPartitionReply, 3)})
	created := event.Body(&event.CreateTopicsReply{Topics: []event.CreateTopicReply{{Code: event.CodeInvalidTopic}}})
	snapshot := Snapshot{}
	if n := testing.AllocsPerRun(100, func() {
		s := b.Stripe(5)
		s.Received(10)
		s.Sent(10)
		s.Served(kafka.KeyProduce, event.Millisecond, produced)
		s.Served(kafka.KeyFetch, event.Millisecond, fetched)
		s.Served(kafka.KeyCreateTopics, event.Millisecond, created)
		b.Workers[0].RecordTurn(1)
		b.Workers[0].RecordFlush(Journal, event.Millisecond)
		b.Workers[0].Publish(&snapshot)
	}); n != 0 {
		t.Errorf("got %.0f allocations, want 0", n)
	}
}

// MT-2: a scrape never blocks the event loop.
func TestWorker_PublishNeverBlocks(t *testing.T) {
	c := &Worker{}
	c.mu.Lock()
	if c.Publish(&Snapshot{Turns: 1}) {
		t.Error("Publish succeeded while a reader held the lock")
	}
	c.mu.Unlock()
	if !c.Publish(&Snapshot{Turns: 2}) || c.Read().Turns != 2 {
		t.Errorf("got %d turns, want 2", c.Read().Turns)
	}
}

// Concurrent updates are not lost.
func TestStripes_AddUp(t *testing.T) {
	b := New(1)
	const connections, each = 40, 500
	var all sync.WaitGroup
	for id := range connections {
		all.Go(func() {
			s := b.Stripe(event.ConnID(id))
			for i := range each {
				s.Received(2)
				s.Served(kafka.KeyMetadata, event.Time(i)*event.Millisecond, &event.MetadataReply{
					Topics: []event.MetadataTopicReply{{Code: event.CodeInvalidTopic}},
				})
			}
		})
	}
	all.Wait()
	var t3 total
	received := uint64(0)
	for i := range b.stripes {
		t3.add(&b.stripes[i].requests[apiIndex(kafka.KeyMetadata)])
		received += b.stripes[i].received.Load()
	}
	failed := b.errors[apiIndex(kafka.KeyMetadata)][event.CodeInvalidTopic+1].Load()
	if t3.count() != connections*each || received != 2*connections*each || failed != connections*each {
		t.Errorf("%d requests, %d bytes, %d errors", t3.count(), received, failed)
	}
	if want := int64(connections) * each * (each - 1) / 2 * int64(event.Millisecond); t3.sum != want {
		t.Errorf("sum %d, want %d", t3.sum, want)
	}
}

// Every supported API has its own index, and unknown keys share one.
func TestAPIIndex(t *testing.T) {
	if len(kafka.APIs()) >= numAPIs {
		t.Fatalf("%d APIs, but only %d slots", len(kafka.APIs()), numAPIs-1)
	}
	seen := map[int]bool{}
	for _, a := range kafka.APIs() {
		if p := apiIndex(a.Key); seen[p] || apiName(p) != a.Name {
			t.Errorf("%s is counted as %s", a.Name, apiName(p))
		} else {
			seen[p] = true
		}
	}
	for _, key := range []kafka.Key{-1, 4, 999} {
		if apiIndex(key) != numAPIs-1 || apiName(apiIndex(key)) != "unknown" {
			t.Errorf("unknown key %d has index %d", key, apiIndex(key))
		}
	}
}

// BenchmarkServed measures the cost of counting a request while all CPUs do the same.
func BenchmarkServed(b *testing.B) {
	counts := New(1)
	produced := event.Body(&event.ProduceReply{Partitions: make([]event.ProducePartitionReply, 1)})
	next := atomic.Uint64{}
	b.ReportAllocs()
	b.RunParallel(func(p *testing.PB) {
		s := counts.Stripe(event.ConnID(next.Add(1)))
		for p.Next() {
			s.Served(kafka.KeyProduce, 9*event.Millisecond, produced)
		}
	})
}

// BenchmarkPublish measures a cost that each event loop pays ten times per second.
func BenchmarkPublish(b *testing.B) {
	c := &Worker{}
	s := Snapshot{}
	for b.Loop() {
		c.Publish(&s)
	}
}
