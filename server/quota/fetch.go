package quota

import (
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// fetchSlice limits a fetch to this much of its quota, and its throttle time to this long. Some clients, such as sarama
// 1.62.0, send their heartbeats on the throttled connection, and lose their group if it is muted for longer than a
// session. A longer wait takes several empty responses.
const fetchSlice = time.Second

// admitFetch returns the size limit for a fetch that asks for maxBytes. It sets r.emptied if the response would be
// withheld anyway, which saves the broker from reading it.
func (r *Request) admitFetch(now event.Time, maxBytes int32) int32 {
	q, l := r.limits.fetch, r.client.limiter
	r.fetches = true
	if bytes := l.demanded(r.client); bytes > 0 {
		r.emptied = r.throttleFetch(now, l.requestFetch(now, q, r.client, bytes, false))
	} else {
		r.emptied = r.throttleFetch(now, l.charge(now, q, 0, maxThrottle))
	}
	return int32(min(float64(maxBytes), max(q.rate*fetchSlice.Seconds(), 1)))
}

// throttleFetch mutes the connection for part of a wait, and reports whether there is one.
func (r *Request) throttleFetch(now event.Time, wait time.Duration) bool {
	return r.mute(now, min(wait, fetchSlice))
}

// Take implements event.FetchQuota.
func (r *Request) Take(now event.Time, bytes int) bool {
	wait := r.client.limiter.requestFetch(now, r.limits.fetch, r.client, float64(bytes), true)
	if r.throttleFetch(now, wait) {
		r.emptied = true
		return false
	}
	r.taken += bytes
	return true
}

// settleFetch charges the records of a response. If the quota does not allow those of a Fetch, it removes them, and
// the client asks for them again. A ShareFetch has taken its bytes already, because its records are locked by now.
func (r *Request) settleFetch(now event.Time, reply event.Body) {
	q, l := r.limits.fetch, r.client.limiter
	bytes := FetchedBytes(reply)
	fetched, unpaid := reply.(*event.FetchReply)
	if mutant.Enabled(mutant.QuotaCheckedOnArrival) {
		unpaid = false
	}
	if unpaid && bytes > 0 && !r.Take(now, bytes) {
		for i := range fetched.Partitions {
			fetched.Partitions[i].Records = nil
			fetched.Partitions[i].Aborted = nil
		}
		return
	}
	if bytes != r.taken { // A ShareFetch can read more than it acquires.
		l.charge(now, q, float64(bytes-r.taken), maxThrottle)
	}

	switch {
	case r.emptied:
	case bytes == 0:
		l.cancelDemand(now, q, r.client)
	default: // The next response probably has the same size, and should not be read before it can be sent.
		next := min(float64(bytes), q.rate*fetchSlice.Seconds())
		r.throttleFetch(now, l.requestFetch(now, q, r.client, next, false))
	}
}

// FetchedBytes returns the size of the records in a response.
func FetchedBytes(reply event.Body) (n int) {
	if shared, ok := reply.(*event.ShareFetchReply); ok {
		return shared.Bytes()
	}
	if fetched, ok := reply.(*event.FetchReply); ok {
		for i := range fetched.Partitions {
			n += fetched.Partitions[i].Bytes()
		}
	}
	return n
}
