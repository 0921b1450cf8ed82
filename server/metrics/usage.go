package metrics

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Limits on the principals that have their own series, and on the bytes in such a name.
const (
	maxPrincipals    = 1000
	maxPrincipalName = 256
)

// principalIdleTime is how long a principal without connections keeps its series when another needs them.
const principalIdleTime = 10 * time.Minute

// Usage counts the use of the broker by one principal.
type Usage struct {
	Requests, ProducedBytes, FetchedBytes, Denials, ThrottledNanos atomic.Uint64

	// Principals.mu guards these.
	connections int
	idleSince   time.Time
}

// Principals holds the usage of each principal. The zero value is ready, and it is safe for concurrent use.
type Principals struct {
	mu        sync.Mutex
	byName    map[string]*Usage
	other     Usage
	evictedAt time.Time
}

// Of returns the counters of a principal. Principals beyond the limits share the series "other".
func (p *Principals) Of(principal string) *Usage {
	u, release := p.Attach(principal)
	release()
	return u
}

// Attach is Of for a connection. The principal keeps its series until the caller calls release.
func (p *Principals) Attach(principal string) (u *Usage, release func()) {
	principal = strings.ToValidUTF8(principal, "\uFFFD")
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byName == nil {
		p.byName = map[string]*Usage{}
	}
	if now := time.Now(); len(p.byName) >= maxPrincipals && now.Sub(p.evictedAt) >= time.Second {
		p.evictedAt = now
		maps.DeleteFunc(p.byName, func(_ string, u *Usage) bool {
			return u.connections == 0 && now.Sub(u.idleSince) >= principalIdleTime
		})
	}
	if p.byName[principal] == nil {
		if len(p.byName) >= maxPrincipals || len(principal) > maxPrincipalName || !strings.Contains(principal, ":") {
			return &p.other, func() {}
		}
		p.byName[principal] = &Usage{}
	}
	u = p.byName[principal]
	u.connections++
	return u, func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		u.connections--
		u.idleSince = time.Now()
	}
}

func (p *Principals) collect(to chan<- prometheus.Metric) {
	p.mu.Lock()
	all := maps.Clone(p.byName)
	p.mu.Unlock()
	for name, u := range all {
		u.collect(to, name)
	}
	p.other.collect(to, "other")
}

func (u *Usage) collect(to chan<- prometheus.Metric, name string) {
	counter(to, userRequests, u.Requests.Load(), name)
	counter(to, userProduced, u.ProducedBytes.Load(), name)
	counter(to, userFetched, u.FetchedBytes.Load(), name)
	counter(to, userDenials, u.Denials.Load(), name)
	to <- prometheus.MustNewConstMetric(userThrottled, prometheus.CounterValue, float64(u.ThrottledNanos.Load())/1e9,
		name)
}
