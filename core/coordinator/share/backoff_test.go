package share_test

import (
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

// wantAfter checks that the member receives nothing for the given seconds, and then the ranges in want.
func (m *member) wantAfter(seconds event.Time, want string) {
	m.Helper()
	m.sleep(seconds*event.Second - 500*event.Millisecond)
	m.want(m.fetch(500), "[]")
	m.sleep(500 * event.Millisecond)
	m.want(m.fetch(500), want)
}

func TestBackoff_GrowsToItsMaximum(t *testing.T) {
	f := newFixture(t, "share.redelivery.backoff.ms=4000", "share.redelivery.backoff.max.ms=10000")
	f.produce(1, "v")
	a := f.join()
	f.want(a.fetch(500), "[{0 0 1}]")
	a.ack(0, 0, event.AckRelease)
	a.wantAfter(4, "[{0 0 2}]")
	a.wantAfter(30+8, "[{0 0 3}]") // the lock expires first
	a.ack(0, 0, event.AckRelease)
	a.wantAfter(10, "[{0 0 4}]")

	f.configure(event.ResourceGroup, "g", "share.redelivery.backoff.max.ms=0")
	a.ack(0, 0, event.AckRelease)
	f.wantProgress(0, 1, "")
	a.wantAfter(4, "[{0 0 5}]")
	a.ack(0, 0, event.AckRelease) // at the delivery limit, nothing is left to wait for
	f.wantProgress(1, 0, "")
}

func TestBackoff_SurvivesRestartAndUnloading(t *testing.T) {
	f := newFixture(t, "share.redelivery.backoff.ms=200000")
	f.produce(1, "v")
	a := f.join()
	a.fetch(500)
	a.ack(0, 0, event.AckRelease)
	due := f.now + 200*event.Second
	f.sleep(20 * event.Second)
	f.restart()
	a = f.join()
	f.want(a.fetch(500), "[]")
	f.sleep(due - 2*event.Second - f.now)
	a.wantAfter(2, "[{0 0 2}]")

	a.ack(0, 0, event.AckRelease)
	f.configure(event.ResourceGroup, "g", "share.redelivery.backoff.ms=0")
	f.want(a.fetch(500), "[{0 0 3}]")
}

func TestBackoff_DoesNotHoldUpLaterRecords(t *testing.T) {
	f := newFixture(t, "share.redelivery.backoff.ms=20000", "share.partition.max.record.locks=100")
	for range 5 {
		f.produce(100, "v")
	}
	a, b := f.join(), f.join()
	for first := int64(0); first < 300; first += 100 {
		f.want(a.fetch(500), []event.Acquired{{First: first, Last: first + 99, Deliveries: 1}})
		f.want(b.fetch(500), "[]") // the lock limit still applies to first deliveries
		a.ack(first, first, event.AckRelease)
		a.ack(first+1, first+99, event.AckAccept)
	}
	f.wantProgress(0, 203, "")

	// Nor does the record hold them up while it is tried again.
	f.sleep(20 * event.Second)
	f.want(a.fetch(3), "[{0 0 2} {100 100 2} {200 200 2}]")
	f.want(b.fetch(500), "[{300 399 1}]")
}

func TestBackoff_FetchWithoutWaitSeesWhatEndsInItsTurn(t *testing.T) {
	f := newFixture(t, "share.redelivery.backoff.ms=4000", "share.partition.max.record.locks=100")
	f.produce(100, "v")
	f.produce(1, "v")
	a, b := f.join(), f.join()
	f.want(a.fetch(100), "[{0 99 1}]")
	f.want(b.fetch(100), "[]")

	fetchBeforeTick := func(after event.Time) []event.Acquired {
		f.sleep(after - 500*event.Millisecond)
		f.now += 500 * event.Millisecond
		b.epoch++
		return f.call(b.conn, &event.ShareFetch{
			Group: "g", Member: fmt.Sprint(b.conn), Epoch: b.epoch - 1, MaxBytes: 1 << 20, MaxRecords: 100,
			Partitions: []event.ShareFetchPartition{{TP: f.tp}},
		}).(*event.ShareFetchReply).Partitions[0].Acquired
	}
	f.want(fetchBeforeTick(30*event.Second), "[{100 100 1}]") // The lock ends.
	f.want(fetchBeforeTick(4*event.Second), "[{0 99 2}]")     // The delay ends.
}

func TestBackoff_LimitsTheWaitingRecords(t *testing.T) {
	f := newFixture(t, "share.redelivery.backoff.ms=3600000", "share.partition.max.record.locks=100")
	for range 30 {
		f.produce(100, "v")
	}
	a, end := f.join(), int64(0)
	for held := a.fetch(500); len(held) > 0; held = a.fetch(500) {
		end = held[0].Last + 1
		f.want(a.ack(held[0].First, held[0].Last, event.AckRelease), event.CodeNone)
	}
	if end <= 100 || end >= 3000 {
		t.Errorf("%d records wait, want the limit of this small broker", end)
	}
}

// Kafka 4.4.0 returns no partitions for a request with MaxBytes 0, and one batch for MaxBytes 1.
func TestAcquire_NothingWithoutBytes(t *testing.T) {
	f := newFixture(t)
	f.produce(1, "v")
	f.produce(1, "v")
	a := f.join()
	for maxBytes, want := range []string{"[]", "[[{0 0 1}]]"} {
		reply := f.call(a.conn, &event.ShareFetch{
			Group: "g", Member: fmt.Sprint(a.conn), Epoch: int32(maxBytes), MaxWaitMs: 100, MaxBytes: int32(maxBytes),
			MaxRecords: 500, Partitions: []event.ShareFetchPartition{{TP: f.tp}},
		}).(*event.ShareFetchReply)
		var got [][]event.Acquired
		for _, p := range reply.Partitions {
			got = append(got, p.Acquired)
		}
		f.want(got, want)
	}
}
