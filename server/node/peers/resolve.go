package peers

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/highwater-log/highwater/server/blocking"
)

const (
	// lookupWait is how long a dial waits for a lookup before it uses the previous addresses.
	lookupWait = 500 * time.Millisecond
	// lookupTimeout is much longer than a dial, so that the resolver gets past a name server that does not respond.
	lookupTimeout = 30 * time.Second
	// lookupOverdue is how long a lookup may run before it is reported.
	lookupOverdue = 3 * time.Second
	// maxHosts limits the remembered host names. At the limit, all are forgotten.
	maxHosts = 1024
)

// resolver looks up the host names of brokers. While the name servers fail, the last addresses stay in use.
type resolver struct {
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)

	mu    sync.Mutex
	hosts map[string]*blocking.Call[lookupResult]
}

// lookupResult has the previous addresses if err is set, unless the name does not exist.
type lookupResult struct {
	addresses []netip.Addr
	err       error
}

// resolve returns at least one address of host, or an error.
func (r *resolver) resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	if address, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{address}, nil
	}
	call := r.callOf(host)
	result, _ := call.Do(ctx, lookupWait, func() lookupResult {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
		defer cancel()
		addresses, err := r.lookup(ctx, "ip", host)
		if err != nil && !isNotFound(err) {
			addresses = call.State().Last.addresses
		}
		return lookupResult{addresses, err}
	})
	switch {
	case len(result.addresses) > 0:
		return result.addresses, nil
	case result.err != nil:
		return nil, result.err
	}
	return nil, fmt.Errorf("lookup %s: no response from the name servers yet", host)
}

func (r *resolver) callOf(host string) *blocking.Call[lookupResult] {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.hosts[host] == nil {
		if r.hosts == nil || len(r.hosts) >= maxHosts {
			r.hosts = map[string]*blocking.Call[lookupResult]{}
		}
		r.hosts[host] = &blocking.Call[lookupResult]{}
	}
	return r.hosts[host]
}

func isNotFound(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return ok && dns.IsNotFound
}

// DNSProblem describes a recent lookup of a broker's name that hangs or has failed, or returns "". A name that does
// not exist is not a problem of the name servers: some remove the name of a stopped broker.
func (p *Peers) DNSProblem() string {
	p.resolver.mu.Lock()
	defer p.resolver.mu.Unlock()
	for host, call := range p.resolver.hosts {
		switch s := call.State(); {
		case s.Running && s.Age >= lookupOverdue:
			return fmt.Sprintf("lookup %s: no response for %s", host, s.Age.Round(time.Second))
		case s.Last.err != nil && !isNotFound(s.Last.err) && s.Age < 2*lookupTimeout:
			return s.Last.err.Error()
		}
	}
	return ""
}
