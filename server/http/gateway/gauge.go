package gateway

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/fair"
)

// gauge counts each principal's use of a limited resource.
type gauge struct {
	unit    string
	options *Options

	mu   sync.Mutex
	pool fair.Pool
}

func newGauge(o *Options, limit int64, unit string) *gauge {
	return &gauge{unit: unit, options: o, pool: fair.Pool{Limit: limit}}
}

// acquire takes n more for a request that already has held. A principal's only request may exceed the limit, so that no
// record or body is too large to be served.
func (g *gauge) acquire(principal string, held, n int64) error {
	share := fair.Whole
	if g.options.Share != nil {
		share = g.options.Share()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if n <= 0 || n <= g.pool.Room(share, principal) {
		g.pool.Add(principal, n)
		return nil
	}
	if g.pool.Held(principal) == held && g.pool.AddOversized(share, principal, n) {
		return nil
	}
	g.pool.RecordShortage(principal)
	if g.options.Shortage != nil {
		g.options.Shortage("HTTP "+g.unit, g.pool.Shortage)
	}
	return Errorf(http.StatusServiceUnavailable, "SERVER_BUSY", "the HTTP listener has a limit of %d %s, of which %s "+
		"holds %d and may take no more: retry, or use another broker", g.pool.Limit, g.unit, principal,
		g.pool.Held(principal))
}

func (g *gauge) release(principal string, n int64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.pool.Add(principal, -n)
}

func (g *gauge) used() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.pool.Used()
}

func (g *gauge) held(principal string) int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.pool.Held(principal)
}

// slowBody is how long a body may take to arrive once another request needs its slot or its memory.
const slowBody = 5 * time.Second

// uploads holds the requests whose bodies are being read.
type uploads struct {
	mu   sync.Mutex
	list []upload // oldest first
}

type upload struct {
	request *Request
	since   time.Time
}

func (u *uploads) add(r *Request) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.list = append(u.list, upload{r, time.Now()})
}

func (u *uploads) remove(r *Request) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.list = slices.DeleteFunc(u.list, func(other upload) bool { return other.request == r })
}

// evict ends the oldest slow upload whose principal holds at least as much of g as that of r. It returns the evicted
// request's done channel, or nil.
func (u *uploads) evict(g *gauge, r *Request) <-chan struct{} {
	u.mu.Lock()
	defer u.mu.Unlock()
	for i, other := range u.list {
		victim := other.request
		if victim == r || time.Since(other.since) < slowBody {
			break // A request does not evict a younger one, so no two requests wait for each other.
		}
		if g.held(victim.Caller.Principal) >= g.held(r.Caller.Principal) {
			_ = http.NewResponseController(victim.writer).SetReadDeadline(time.Now()) // fails only if it has closed
			u.list = slices.Delete(u.list, i, i+1)
			return victim.done
		}
	}
	return nil
}

// acquire is gauge.acquire for r, which evicts slow uploads to make room.
func (r *Request) acquire(g *gauge, held, n int64) error {
	for {
		err := g.acquire(r.Caller.Principal, held, n)
		if err == nil {
			return nil
		}
		evicted := r.gateway.uploads.evict(g, r)
		if evicted == nil {
			return err
		}
		select {
		case <-evicted:
		case <-time.After(time.Second): // its body was complete after all
			return err
		}
	}
}
