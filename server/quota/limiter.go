package quota

import (
	"cmp"
	"hash/maphash"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

const (
	maxBuckets = 100_000
	// Limits on a bucket's debt. As in Kafka, request time has a low one, because a pause of the broker inflates it.
	maxThrottle        = time.Hour
	maxRequestThrottle = time.Second
	// maxConnectionDelay is the longest that a new connection waits for its quota.
	maxConnectionDelay = time.Second
)

// Limiter holds a broker's token buckets. It is safe for concurrent use.
type Limiter struct {
	burst             float64 // capacity of a bucket, in seconds of its rate
	seed              maphash.Seed
	defaultPartitions int32

	mu        sync.Mutex
	buckets   map[uint64]bucket // by a keyed hash, because clients choose their IDs and their length
	nextSweep event.Time
}

// NewLimiter returns a Limiter whose clients may save up their quotas for burst. defaultPartitions is num.partitions.
func NewLimiter(burst time.Duration, defaultPartitions int32) *Limiter {
	return &Limiter{
		burst: burst.Seconds(), defaultPartitions: defaultPartitions,
		seed: maphash.MakeSeed(), buckets: map[uint64]bucket{},
	}
}

type bucket struct {
	used, rate float64 // tokens missing at the given time, and tokens per second
	at         event.Time
	queue      queue // of a fetch quota
}

func (b bucket) usedAt(now event.Time) float64 {
	// The conversion prevents a fused multiply-add, so that a simulated run is the same on every architecture.
	return max(0, b.used-float64(b.rate*time.Duration(max(0, now-b.at)).Seconds()))
}

// timeFor returns the time in which b gains the given tokens, rounded up to milliseconds.
func (b bucket) timeFor(tokens float64) time.Duration {
	return time.Duration(math.Ceil(min(max(0, tokens/b.rate), maxThrottle.Seconds())*1000)) * time.Millisecond
}

// limit is the quota that applies to a client. The zero value is unlimited.
type limit struct {
	rate   float64
	bucket uint64
	shared uint64 // the bucket to use if there are too many: one for all clients of the same default quota
}

// resolve returns the most specific quota for the client, in Kafka's order: by user first, and then by client ID.
func (l *Limiter) resolve(im *metadata.Image, key string, client metadata.QuotaEntity) limit {
	for _, user := range [...]string{client.User, metadata.QuotaDefault, ""} {
		for i, id := range [...]string{client.ClientID, metadata.QuotaDefault, ""} {
			if i == 0 && id == "" {
				continue
			}
			owner := client
			if user == "" {
				owner.User = ""
			}
			if id == "" {
				owner.ClientID = ""
			}
			if found := l.lookup(im, key, metadata.QuotaEntity{User: user, ClientID: id}, owner); found.rate > 0 {
				return found
			}
		}
	}
	return limit{}
}

// lookup returns the quota of entity, with the bucket of owner.
func (l *Limiter) lookup(im *metadata.Image, key string, entity, owner metadata.QuotaEntity) limit {
	r := im.Quota(entity, key)
	if r == nil {
		return limit{}
	}
	hash := func(e metadata.QuotaEntity) uint64 {
		return maphash.Comparable(l.seed, [...]string{key, e.User, e.ClientID, e.IP})
	}
	return limit{rate: math.Float64frombits(r.Bits), bucket: hash(owner), shared: hash(entity)}
}

// charge takes tokens from q's bucket, or returns them if negative. The result is the time until the bucket is out of
// debt; any debt beyond longest is forgiven.
func (l *Limiter) charge(now event.Time, q limit, tokens float64, longest time.Duration) time.Duration {
	if q.rate == 0 {
		return 0
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	key, b := l.find(now, q)
	b.used = max(0, b.used+tokens)
	if tokens > 0 {
		b.used = min(b.used, q.rate*(l.burst+longest.Seconds()))
	}
	l.buckets[key] = b
	return b.timeFor(b.used - float64(q.rate*l.burst))
}

// find returns q's bucket as it is now, and the key under which to store it. The caller holds l.mu.
func (l *Limiter) find(now event.Time, q limit) (key uint64, b bucket) {
	if now >= l.nextSweep && len(l.buckets) >= maxBuckets {
		l.nextSweep = now + 10*event.Second
		maps.DeleteFunc(l.buckets, func(_ uint64, b bucket) bool { return b.usedAt(now) == 0 })
	}
	key = q.bucket
	if _, known := l.buckets[key]; !known && len(l.buckets) >= maxBuckets {
		key = q.shared
	}
	b = l.buckets[key]
	return key, bucket{used: b.usedAt(now), rate: q.rate, at: max(now, b.at), queue: b.queue}
}

func (l *Limiter) connectionQuota(im *metadata.Image, ip string) limit {
	source := metadata.QuotaEntity{IP: ip}
	return cmp.Or(l.lookup(im, event.QuotaConnections, source, source),
		l.lookup(im, event.QuotaConnections, metadata.QuotaEntity{IP: metadata.QuotaDefault}, source))
}

// LimitsConnections reports whether a quota applies to new connections from the canonical address ip.
func (l *Limiter) LimitsConnections(im *metadata.Image, ip string) bool {
	return l.connectionQuota(im, ip).rate > 0
}

// Connect charges a new connection from the canonical address ip. It returns how long to delay the connection, or
// false to close it.
func (l *Limiter) Connect(now event.Time, im *metadata.Image, ip string) (delay time.Duration, ok bool) {
	q := l.connectionQuota(im, ip)
	delay = l.charge(now, q, 1, maxThrottle)
	if delay > maxConnectionDelay {
		l.charge(now, q, -1, maxThrottle)
		return 0, false
	}
	return delay, true
}
