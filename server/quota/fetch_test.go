package quota

import (
	"slices"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
)

const fetchRate = 100_000

var records = make([]byte, 3_000_000)

// consumer is a connection whose partition always has batches of one size.
type consumer struct {
	client *Client
	batch  int
	limit  int // of the client, in bytes per fetch

	received, read  int
	servedAt        event.Time
	longestWait     event.Time
	longestThrottle int32
}

func newConsumers(l *Limiter, count, batch, limit int) (all []*consumer) {
	for range count {
		all = append(all, &consumer{client: l.NewClient("User:u"), batch: batch, limit: limit})
	}
	return all
}

// begin sends a fetch, and returns the function that responds to it.
func (c *consumer) begin(now event.Time, im *metadata.Image) (respond func(now event.Time)) {
	fetch := &event.Fetch{MaxBytes: int32(c.limit)}
	request := c.client.Admit(now, im, kafka.Header{}, fetch, 0)
	return func(now event.Time) {
		reply := event.NewFetchReply(1, event.CodeNone)
		if !fetch.Throttled {
			size := max(int(fetch.MaxBytes)/c.batch, 1) * c.batch
			reply.Partitions[0].Records = [][]byte{records[:size]}
			c.read += size
		}
		c.longestThrottle = max(c.longestThrottle, request.Complete(now, reply))
		c.longestWait = max(c.longestWait, now-c.servedAt)
		if n := FetchedBytes(reply); n > 0 {
			c.received += n
			c.servedAt = now
		}
	}
}

// consume lets each consumer fetch whenever it is not muted. Their fetches overlap, and the first always wins the race.
func consume(im *metadata.Image, all []*consumer, duration event.Time) (received, read int) {
	for now := event.Time(0); now < duration; now += 10 * event.Millisecond {
		var pending []func(event.Time)
		for _, c := range all {
			if c.client.Muted(now, im) == 0 {
				pending = append(pending, c.begin(now, im))
			}
		}
		for _, respond := range pending {
			respond(now)
		}
	}
	for _, c := range all {
		received += c.received
		read += c.read
	}
	return received, read
}

// Kafka 4.4.0 serves one of twelve waiting fetches. The report is https://github.com/Blizzard/node-rdkafka/issues/401.
func TestFetch_WaitingFetchesShareTheQuota(t *testing.T) {
	im, l := with(t, nil, event.QuotaFetch, fetchRate, "user"), NewLimiter(10*time.Second, 1)
	var waiting []func(event.Time)
	all := newConsumers(l, 12, 900_000, 50<<20)
	for _, c := range all {
		waiting = append(waiting, c.begin(0, im))
	}
	received := 0
	for i, respond := range waiting {
		respond(event.Second)
		received += all[i].received
	}
	if received != 900_000 {
		t.Errorf("twelve waiting fetches got %d bytes, want 900000", received)
	}
}

func TestFetch_EveryConsumerProgressesAtTheRate(t *testing.T) {
	const seconds, burst = 300, 10
	type group struct {
		count, batch, limit int
		longestWait         event.Time // in seconds
	}
	for name, groups := range map[string][]group{
		"one consumer":               {{1, 1000, 50 << 20, 2}},
		"equal consumers":            {{12, 1000, 50 << 20, 14}},
		"large batches":              {{12, 900_000, 50 << 20, 120}},
		"batches above the capacity": {{2, 3_000_000, 50 << 20, 65}},
		// With Kafka 4.4.0, the consumer of a tiny topic waited at most 3 s.
		"a tiny topic beside large batches": {{12, 900_000, 50 << 20, 130}, {1, 50, 50, 3}},
		"large batches beside busy topics":  {{4, 1000, 10_000, 11}, {1, 900_000, 50 << 20, 30}},
	} {
		im, l := with(t, nil, event.QuotaFetch, fetchRate, "user"), NewLimiter(burst*time.Second, 1)
		var all []*consumer
		largest := 0
		for _, g := range groups {
			all = append(all, newConsumers(l, g.count, g.batch, g.limit)...)
			largest = max(largest, g.batch)
		}
		received, read := consume(im, all, seconds*event.Second)
		if low, high := seconds*fetchRate*95/100, (seconds+burst)*fetchRate+largest; received < low || received > high {
			t.Errorf("%s: received %d bytes, want %d to %d", name, received, low, high)
		}
		if read > 2*received+len(all)*largest {
			t.Errorf("%s: the broker read %d bytes to send %d", name, read, received)
		}
		for i, c := range all {
			g := groups[slices.IndexFunc(groups, func(g group) bool { return g.batch == c.batch })]
			if c.longestWait > g.longestWait*event.Second || c.longestThrottle > 1000 {
				t.Errorf("%s: consumer %d waited up to %v for records, with throttle times up to %d ms; want at most "+
					"%d s and 1000 ms", name, i, time.Duration(c.longestWait), c.longestThrottle, g.longestWait)
			}
		}
	}
}

func TestFetch_ClosedConnectionLeavesTheQueue(t *testing.T) {
	im, l := with(t, nil, event.QuotaFetch, fetchRate, "user"), NewLimiter(time.Second, 1)
	all := newConsumers(l, 2, fetchRate, fetchRate)
	all[0].begin(0, im)(0) // It is queued for the next response, and never fetches again.
	consume(im, all[1:], demandTimeout+2*event.Second)
	if all[1].received == 0 {
		t.Error("the second consumer got no records, want some once the demand of the first has expired")
	}
}

func TestShareFetch_IsChargedForWhatItAcquires(t *testing.T) {
	im, l := with(t, nil, event.QuotaFetch, fetchRate, "user"), NewLimiter(10*time.Second, 1)
	var requests []*Request
	var quotas []event.FetchQuota
	for range 3 {
		fetch := &event.ShareFetch{MaxRecords: 1, MaxBytes: 50 << 20}
		requests = append(requests, l.NewClient("User:u").Admit(0, im, kafka.Header{}, fetch, 0))
		quotas = append(quotas, fetch.Quota)
	}
	if !quotas[0].Take(0, 900_000) || quotas[1].Take(0, 900_000) {
		t.Fatal("want the quota to allow exactly the first of two reads")
	}
	if ms := requests[1].Complete(0, &event.ShareFetchReply{}); ms != 1000 {
		t.Errorf("the denied request is throttled for %d ms, want 1000", ms)
	}
	requests[0].Complete(0, &event.ShareFetchReply{})
	if !quotas[2].Take(0, 400_000) {
		t.Error("a read that acquired nothing is still charged")
	}
}
