package sasl

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
)

// hashQueue limits the cores that hash passwords, and shares them between hosts. A login first waits behind the other
// logins of its host, so a host has at most as many logins in the common queue as there are cores.
type hashQueue struct {
	cores chan struct{}

	mu    sync.Mutex
	hosts map[netip.Addr]*hostQueue // only those with a login in progress, so the connection limits bound it
}

type hostQueue struct {
	admitted chan struct{} // has an element for each login that holds a core or waits for one
	logins   int           // guarded by hashQueue.mu
}

func newHashQueue(cores int) *hashQueue {
	return &hashQueue{cores: make(chan struct{}, cores), hosts: map[netip.Addr]*hostQueue{}}
}

// run calls hash when it is the turn of source, and returns its error. It returns errUnavailable if ctx ends first.
func (q *hashQueue) run(ctx context.Context, source netip.Addr, hash func() error) error {
	host := q.enter(source)
	defer q.leave(source)
	return withSlot(ctx, host.admitted, func() error { return withSlot(ctx, q.cores, hash) })
}

func withSlot(ctx context.Context, slots chan struct{}, f func() error) error {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
		return f()
	case <-ctx.Done():
		return fmt.Errorf("%w: too many logins are waiting", errUnavailable)
	}
}

func (q *hashQueue) enter(source netip.Addr) *hostQueue {
	q.mu.Lock()
	defer q.mu.Unlock()
	host := q.hosts[source]
	if host == nil {
		host = &hostQueue{admitted: make(chan struct{}, cap(q.cores))}
		q.hosts[source] = host
	}
	host.logins++
	return host
}

func (q *hashQueue) leave(source netip.Addr) {
	q.mu.Lock()
	defer q.mu.Unlock()
	host := q.hosts[source]
	host.logins--
	if host.logins == 0 {
		delete(q.hosts, source)
	}
}
