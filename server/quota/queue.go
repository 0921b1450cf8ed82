package quota

import (
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

const (
	// demandTimeout is how long a demand outlasts the last fetch of its connection.
	demandTimeout = 3 * event.Second
	// maxDemands limits the queue of a bucket. Further connections count as behind all others.
	maxDemands = 1024
)

// demand is a response for which a connection is waiting.
type demand struct {
	bytes   float64 // at most the capacity of the bucket
	renewed event.Time
}

func (d *demand) expired(now event.Time) bool { return now > d.renewed+demandTimeout }

// queue is the demands on a bucket, oldest first. Without it, the consumer that asks fastest would get all of a shared
// quota.
type queue struct {
	demands    []*demand
	firstSince event.Time // when demands[0] became the first
}

// remove deletes the demands that match.
func (q *queue) remove(now event.Time, matches func(*demand) bool) {
	if len(q.demands) > 0 && matches(q.demands[0]) {
		q.firstSince = now
	}
	q.demands = slices.DeleteFunc(q.demands, matches)
}

// add appends d, unless it is queued already or there is no room.
func (q *queue) add(now event.Time, d *demand) {
	if len(q.demands) == 0 {
		q.firstSince = now
	}
	if len(q.demands) < maxDemands && !slices.Contains(q.demands, d) {
		q.demands = append(q.demands, d)
	}
}

// needs returns the tokens that a bucket with the given rate must have for d. They include those of one earlier demand.
// Demands of twice the size or more do not count, so that a quiet topic does not wait for the batches of a busy one.
func (q *queue) needs(now event.Time, d *demand, rate float64) float64 {
	for i, other := range q.demands {
		switch {
		case other == d && i == 0 && time.Duration(now-q.firstSince).Seconds() >= 2*d.bytes/rate:
			return 0 // Smaller responses keep taking the tokens, so this one leaves the bucket in debt.
		case other == d:
			return d.bytes
		case other.bytes < 2*d.bytes:
			return d.bytes + other.bytes
		}
	}
	return d.bytes
}

// requestFetch returns how long c must wait before q allows a response of the given size, and queues c if it must. If
// there is no wait and take is set, it charges the bytes. A response above the bucket's capacity needs a full bucket.
func (l *Limiter) requestFetch(now event.Time, q limit, c *Client, bytes float64, take bool) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	key, b := l.find(now, q)
	capacity := float64(q.rate * l.burst)
	d := c.demand
	if d == nil {
		d = &demand{}
	}
	*d = demand{bytes: min(bytes, capacity), renewed: now}
	b.queue.remove(now, func(other *demand) bool { return other.expired(now) })

	missing := b.queue.needs(now, d, q.rate) - (capacity - b.used)
	switch {
	case missing > 0:
		c.demand = d
		b.queue.add(now, d)
	case take:
		c.demand = nil
		b.queue.remove(now, func(other *demand) bool { return other == d })
		b.used = min(b.used+bytes, q.rate*(l.burst+maxThrottle.Seconds()))
	}
	l.buckets[key] = b
	return b.timeFor(missing)
}

// demanded returns the bytes for which c is waiting, or 0.
func (l *Limiter) demanded(c *Client) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.demand == nil {
		return 0
	}
	return c.demand.bytes
}

// cancelDemand takes c out of the queue of q.
func (l *Limiter) cancelDemand(now event.Time, q limit, c *Client) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if c.demand != nil {
		key, b := l.find(now, q)
		b.queue.remove(now, func(other *demand) bool { return other == c.demand })
		l.buckets[key] = b
		c.demand = nil
	}
}
