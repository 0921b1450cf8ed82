package quota

import (
	"hash/maphash"
	"strings"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
)

// coreTime is charged to each request for its time on the event loops, which process requests in batches and so cannot
// measure it.
const coreTime = 10 * time.Microsecond

// Client applies quotas to the requests of one connection. It is safe for concurrent use.
type Client struct {
	// SeesTopic, if set before the first request, reports whether the client may know that a topic exists.
	SeesTopic func(im *metadata.Image, name string) bool

	limiter *Limiter
	demand  *demand // nil unless it waits for its fetch quota; guarded by limiter.mu

	mu         sync.Mutex
	entity     metadata.QuotaEntity // with the client ID of the last request
	image      *metadata.Image
	limits     limits // for entity and image
	mutedUntil event.Time
	mutedAs    string // the client ID and the limits that caused mutedUntil
	mutedBy    limits
	produced   bool // BeforeProduce has been called
}

type limits struct{ produce, fetch, requests, mutations limit }

// NewClient returns the state for a connection of principal.
func (l *Limiter) NewClient(principal string) *Client {
	return &Client{limiter: l, entity: metadata.QuotaEntity{User: strings.TrimPrefix(principal, event.UserPrefix)}}
}

// resolve makes c.limits current.
func (c *Client) resolve(im *metadata.Image, clientID []byte) {
	if c.image == im && c.entity.ClientID == string(clientID) {
		return
	}
	c.image, c.entity.ClientID = im, string(clientID)
	find := func(key string) limit { return c.limiter.resolve(im, key, c.entity) }
	c.limits = limits{
		find(event.QuotaProduce), find(event.QuotaFetch), find(event.QuotaRequests), find(event.QuotaMutations),
	}
}

// Limited reports whether any quota applies to requests with the given client ID.
func (c *Client) Limited(im *metadata.Image, clientID []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.resolve(im, clientID)
	return c.limits != limits{}
}

// Arrive reports whether any quota applies to a request frame. If so, the caller must pass the request to Admit, and
// then read no further request while the connection is Muted. It may be muted already.
func (c *Client) Arrive(now event.Time, im *metadata.Image, frame []byte) bool {
	h, _, _ := kafka.ReadHeader(frame) // the decoder rejects a bad header
	limited := c.Limited(im, h.ClientID)
	if limited && h.Key == kafka.KeyProduce {
		c.BeforeProduce(now, im, h.ClientID)
	}
	return limited
}

// Recheck is how soon a muted connection must notice that its quotas have changed.
const Recheck = time.Second

// maxFirstProduceDelay is well below the clients' request timeouts, so that a new connection always makes progress.
const maxFirstProduceDelay = 5 * time.Second

// BeforeProduce mutes a connection before its first Produce request if the quota is in debt. Otherwise a client that
// connects for each request would never wait.
func (c *Client) BeforeProduce(now event.Time, im *metadata.Image, clientID []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.produced {
		return
	}
	c.produced = true
	c.resolve(im, clientID)
	delay := min(c.limiter.charge(now, c.limits.produce, 0, maxThrottle), maxFirstProduceDelay)
	if until := now + event.Time(delay); until > c.mutedUntil {
		c.mutedUntil, c.mutedAs, c.mutedBy = until, c.entity.ClientID, c.limits
	}
}

// Muted returns how much longer the connection's next request must wait. A change to its quotas ends the wait.
func (c *Client) Muted(now event.Time, im *metadata.Image) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mutedUntil > now {
		c.resolve(im, []byte(c.mutedAs))
		if c.limits != c.mutedBy {
			c.mutedUntil = now
		}
	}
	return time.Duration(max(0, c.mutedUntil-now))
}

// Request is the quota state of a request in progress.
type Request struct {
	// Rejection, if set, is the response: the request must not be served.
	Rejection event.Body

	client    *Client
	clientID  string
	limits    limits
	until     event.Time // end of its throttle time
	fetches   bool       // it asks for records under a fetch quota
	emptied   bool       // that quota has denied it records
	taken     int        // bytes that it has taken from that quota
	mutations []float64  // charged for each topic
}

// Admit charges a request of the given size in bytes. It restricts body, which may be nil, if it is a Fetch or would
// auto-create topics.
func (c *Client) Admit(now event.Time, im *metadata.Image, h kafka.Header, body event.Body, size int) *Request {
	c.mu.Lock()
	c.resolve(im, h.ClientID)
	r := &Request{client: c, clientID: c.entity.ClientID, limits: c.limits}
	c.mu.Unlock()
	switch body := body.(type) {
	case *event.Produce:
		r.charge(now, r.limits.produce, float64(size), maxThrottle)
	case *event.Fetch:
		if r.limits.fetch.rate > 0 {
			body.MaxBytes = r.admitFetch(now, body.MaxBytes)
			body.Throttled = r.emptied
		}
	case *event.ShareFetch:
		if r.limits.fetch.rate > 0 && body.MaxRecords > 0 {
			body.MaxBytes = r.admitFetch(now, body.MaxBytes)
			body.Quota = r
			if r.emptied {
				body.MaxRecords = 0
			}
		}
	default:
		r.admitMutations(now, im, h.Version, body)
	}
	return r
}

// charge mutes the connection while q's bucket is in debt, and reports whether it is.
func (r *Request) charge(now event.Time, q limit, tokens float64, longest time.Duration) bool {
	return r.mute(now, r.client.limiter.charge(now, q, tokens, longest))
}

// mute extends the throttle time to delay from now, and reports whether there is a delay.
func (r *Request) mute(now event.Time, delay time.Duration) bool {
	c := r.client
	if delay == 0 {
		return false
	}
	r.until = max(r.until, now+event.Time(delay))
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.until > c.mutedUntil {
		c.mutedUntil, c.mutedAs, c.mutedBy = r.until, r.clientID, r.limits
	}
	return true
}

// Spent charges the time taken to decode the request or to encode its response.
func (r *Request) Spent(now event.Time, d time.Duration) {
	r.charge(now, r.limits.requests, 100*d.Seconds(), maxRequestThrottle)
}

// Complete charges the response, which may be nil, and returns its throttle time in milliseconds. It removes the
// records from a Fetch response that exceeds the quota.
func (r *Request) Complete(now event.Time, reply event.Body) int32 {
	if r.fetches {
		r.settleFetch(now, reply)
	}
	r.settleMutations(now, reply)
	r.Spent(now, coreTime)
	ms := int32((max(0, r.until-now) + event.Millisecond - 1) / event.Millisecond)
	if r.emptied { // without a throttle time, clients take an empty response for a protocol error
		return max(ms, 1)
	}
	return ms
}

// Version returns a value that changes with the quotas of a client.
func (l *Limiter) Version(im *metadata.Image, principal, clientID string) uint64 {
	c := l.NewClient(principal)
	c.resolve(im, []byte(clientID))
	return maphash.Comparable(l.seed, c.limits)
}
