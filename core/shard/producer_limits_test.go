package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/producer"
)

// addProducers writes to a topic with new producer IDs until one is refused, and checks how many were accepted.
func (r *harness) addProducers(principal string, topic, want int) {
	r.principal = principal
	table := r.s.partitions[partitionOf(topic)].Producers()
	before := table.Len()
	for id := int64(0); id < 1000; id++ {
		if table.Has(id) {
			continue
		}
		r.produce(1, 1, -1, batch(1, 10, id, 0), topic)
		r.drainIO()
		if !table.Has(id) {
			break
		}
	}
	if got := table.Len() - before; got != want {
		r.t.Fatalf("%s has added %d producers, want %d", principal, got, want)
	}
}

func TestProducerLimit_PrincipalLeavesRoomInPartition(t *testing.T) {
	r := newHarness(t)
	r.producers = ProducerConfig{Limit: 256, Expiration: 10 * event.Second, Check: event.Second}
	r.boot()
	r.assign(true, 1)
	r.addProducers("hostile", 1, 192)
	if _, s := r.s.ProducerShortages(); s.Principal != "hostile" || s.Held != 192 {
		t.Errorf("got the shortage %+v", s)
	}
	r.produceAs(0, 1, event.CodeNone, 192)

	// A restart loses the owners, as a change of leader does. The reserve then keeps room for others.
	for _, more := range []int{32, 2} {
		r.boot()
		r.assign(true, 1)
		r.addProducers("hostile", 1, more)
		r.addProducers("tenant", 1, 2)
	}
	r.wait(13 * event.Second)
	r.addProducers("hostile", 1, 192)
	r.addProducers("tenant", 1, 48)
}

func TestProducerLimit_PrincipalLeavesRoomInShard(t *testing.T) {
	r := newHarness(t)
	r.producers = ProducerConfig{MaxBytes: 64 * producer.OwnedBytes, Expiration: 10 * event.Second, Check: event.Second}
	r.boot()
	r.assign(true, 1, 2)
	r.addProducers("hostile", 1, 48)
	r.addProducers("hostile", 2, 0)
	r.addProducers("tenant", 2, 12)
	r.assign(true, 2)
	r.addProducers("hostile", 2, 39)
	r.wait(13 * event.Second)
	r.addProducers("", 2, 64)
}
