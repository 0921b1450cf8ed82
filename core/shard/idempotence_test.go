package shard

import (
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// produceAs sends one record from a producer to topic 1, and checks the result.
func (r *harness) produceAs(id int64, sequence int32, code event.Code, base int64) (got event.ProducePartitionReply) {
	r.take()
	r.produce(1, 1, -1, batch(1, 10, id, sequence), 1)
	r.drainIO()
	got.Code = codePending
	for _, e := range r.take() {
		if m, ok := e.Body.(*event.ShardProduced); ok {
			got = m.Results[0]
		}
	}
	if got.Code != code || got.BaseOffset != base {
		r.t.Fatalf("producer %d, sequence %d: got %+v, want code %d and offset %d", id, sequence, got, code, base)
	}
	return got
}

func TestProducerLimit_RejectsNewProducersUntilOneExpires(t *testing.T) {
	r := newHarness(t)
	r.producers = ProducerConfig{Limit: 2, Expiration: 10 * event.Second, Check: event.Second}
	r.boot()
	r.assign(true, 1)
	r.produceAs(1, 0, event.CodeNone, 0)
	r.produceAs(2, 0, event.CodeNone, 1)
	for id := range int64(5) {
		r.produceAs(3+id, 0, event.CodeThrottlingQuotaExceeded, -1)
	}
	r.produceAs(-1, 0, event.CodeNone, 2)
	r.wait(9 * event.Second)
	r.produceAs(1, 0, event.CodeNone, 0)
	r.produceAs(2, 1, event.CodeNone, 3)
	r.wait(4 * event.Second)
	r.produceAs(3, 0, event.CodeNone, 4)
	r.produceAs(2, 1, event.CodeNone, 3)
	if got, want := r.s.Stats().Producers, (ProducerStats{Largest: 1, Expired: 1, Rejected: 5}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestDuplicate_IsDetectedAfterManyOtherProducers(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 1)
	for id := range int64(17_001) {
		r.more = id%100 != 0
		r.produce(1, 1, -1, batch(1, 10, id, 0), 1)
		r.drainIO()
	}
	r.produceAs(17_001, 0, event.CodeNone, 17_001)
	r.produceAs(0, 0, event.CodeNone, 0)
	r.boot()
	r.assign(true, 1)
	r.produceAs(0, 0, event.CodeNone, 0)
}

func TestDuplicate_KeepsLogAppendTime(t *testing.T) {
	r := newHarness(t)
	r.limits.LogAppendTime = true
	want := int64(0)
	for boot := range 3 { // the state comes from memory, then from the journal, then from a checkpoint
		r.boot()
		r.assign(true, 1)
		if boot == 0 {
			want = r.produceAs(1, 0, event.CodeNone, 0).LogAppendTime
		}
		r.wait(10 * event.Millisecond)
		if got := r.produceAs(1, 0, event.CodeNone, 0).LogAppendTime; got != want || got < 0 {
			t.Errorf("boot %d: log append time %d, want %d", boot, got, want)
		}
	}
}

func TestProduce_IsNotBlockedByARebuild(t *testing.T) {
	r := newHarness(t)
	r.boot()
	r.assign(true, 1)
	for i := range 3 {
		r.produceAs(1, int32(i), event.CodeNone, int64(i))
	}
	r.boot()
	r.boot() // the batches are now only on disk
	r.assign(true, 1)
	r.s.store.Truncate(r.s.partitions[partitionOf(1)].Stored(), 2, r.epoch, &r.out) // its read is never completed
	r.take()
	r.more = true
	r.produce(1, 1, -1, batch(1, 10, 1, 2), 1)
	sent := r.take()
	if len(sent) != 1 || sent[0].Body.(*event.ShardProduced).Results[0].Code != event.CodeNotLeaderOrFollower ||
		!r.probes["shard/producers-rebuilding"] {
		t.Errorf("sent %+v with %d requests blocked, want a retriable error", sent, r.s.Stats().Blocked)
	}
}

func TestProducerExpiration_ChangesAtRunTime(t *testing.T) {
	r := newHarness(t)
	r.producers = ProducerConfig{Expiration: 1000 * event.Second, Check: event.Second}
	r.boot()
	r.assign(true, 1)
	r.produceAs(1, 0, event.CodeNone, 0)
	r.wait(5 * event.Second)
	r.setLimits(event.ShardLimits{ProducerExpiration: 2 * event.Second})
	r.wait(4 * event.Second)
	if got := r.s.Stats().Producers.Expired; got != 1 {
		t.Errorf("%d producers have expired, want 1", got)
	}
}
