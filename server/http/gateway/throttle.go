package gateway

import (
	"fmt"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// maxThrottles bounds the table. Beyond it, the brokers still delay a client that is over its quota.
const maxThrottles = 10_000

// throttles remembers the throttle times (KIP-219) that brokers have returned. It is keyed by route, so that a
// principal over its produce quota can still read.
type throttles struct {
	mu     sync.Mutex
	active map[throttleKey]throttle
}

type throttleKey struct{ principal, route string }

type throttle struct {
	until        time.Time
	quotaVersion uint64
}

func (r *Request) quotaVersion() uint64 {
	return r.gateway.broker.QuotaVersion(r.Caller.Principal, ClientID)
}

func (r *Request) recordThrottle() {
	if r.client == nil || r.client.throttledUntil.Load() == nil {
		return
	}
	t, key := &r.gateway.throttles, throttleKey{r.Caller.Principal, r.Pattern}
	next := throttle{*r.client.throttledUntil.Load(), r.quotaVersion()}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.active == nil {
		t.active = map[throttleKey]throttle{}
	}
	if len(t.active) >= maxThrottles {
		maps.DeleteFunc(t.active, func(_ throttleKey, old throttle) bool { return time.Now().After(old.until) })
	}
	old := t.active[key]
	if len(t.active) < maxThrottles && (next.until.After(old.until) || next.quotaVersion != old.quotaVersion) {
		t.active[key] = next
	}
}

// CheckQuota fails with status 429 while a broker throttles the caller on this route. It precedes every handler.
func (r *Request) CheckQuota() error {
	r.recordThrottle()
	t, key := &r.gateway.throttles, throttleKey{r.Caller.Principal, r.Pattern}
	t.mu.Lock()
	defer t.mu.Unlock()
	active := t.active[key]
	wait := time.Until(active.until)
	if wait <= 0 || active.quotaVersion != r.quotaVersion() {
		delete(t.active, key) // the same quota has the same version if it is set again
		return nil
	}
	return &Error{
		Status: http.StatusTooManyRequests, Name: kerr.ThrottlingQuotaExceeded.Message, RetryAfter: wait,
		Message: fmt.Sprintf("%s is over its quota: retry in %s", r.Caller.Principal, wait.Round(time.Millisecond)),
	}
}
