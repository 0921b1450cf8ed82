package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/certs"
)

const (
	// probeWait is how long a dial waits for a broker's first response before the client tries another broker.
	probeWait = 750 * time.Millisecond
	// seedWait is how long the other bootstrap brokers have to respond after the first.
	seedWait = 100 * time.Millisecond
)

// Dialer keeps a client away from hung brokers, which accept connections but never respond. It probes each address
// once in the background, and dials fail with a retriable error while the probe is overdue. A broker that is only slow
// becomes usable when it responds. A Dialer is safe for concurrent use.
type Dialer struct {
	ctx      context.Context // ends the probes
	timeout  time.Duration
	security security
	denials  *denials

	mu     sync.Mutex
	probes map[string]*probe // by address
}

type probe struct {
	overdue time.Time
	done    chan struct{}
	err     error // valid once done is closed
}

// probe returns the probe of address, starting it if necessary.
func (d *Dialer) probe(address string) *probe {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.probes[address]
	if p == nil {
		p = &probe{overdue: time.Now().Add(probeWait), done: make(chan struct{})}
		d.probes[address] = p
		go func() {
			defer close(p.done)
			p.err = d.ping(address)
		}()
	}
	return p
}

// clientFor returns a client whose only seed is address, and that does not probe it. The caller closes the client.
func (d *Dialer) clientFor(ctx context.Context, address string, extra ...kgo.Opt) (*kgo.Client, error) {
	opts := []kgo.Opt{kgo.SeedBrokers(address), kgo.Dialer(d.connect), kgo.SASL(d.SASL()...)}
	return admin.NewClient(ctx, clientID, append(opts, extra...)...)
}

// ping waits up to the timeout for a Metadata response from address.
func (d *Dialer) ping(address string) error {
	ctx, cancel := context.WithTimeout(d.ctx, d.timeout)
	defer cancel()
	const longest = 15 * time.Minute // the most that franz-go accepts; ctx is the real limit
	var last lastResponse
	cl, err := d.clientFor(ctx, address, kgo.RequestTimeoutOverhead(longest), kgo.WithHooks(&last))
	if err != nil {
		return err
	}
	defer cl.Close()
	err = ContextError(ctx, cl.Ping(ctx))
	if at := last.versionsAt.Load(); err != nil && !errors.Is(err, context.Canceled) && at != nil &&
		time.Since(*at) >= probeWait {
		return WithCode(ExitTimeout, "the broker at %s is %w: it responds, but has served no request within %s\n"+
			"Its log and its /readyz say what it is waiting for. The first start of a cluster needs every voter",
			address, ErrNotReady, time.Since(*at).Round(time.Second))
	}
	return err
}

// ErrNotReady means that a broker has responded to ApiVersions and then held the next request, as it does while it
// starts. A broker that rejects the client's security settings does so at once.
var ErrNotReady = errors.New("running but not ready")

// lastResponse is a hook that records how far a broker has let a client get.
type lastResponse struct {
	versionsAt atomic.Pointer[time.Time] // nil unless the last response was to ApiVersions
}

// OnBrokerRead implements kgo.HookBrokerRead.
func (r *lastResponse) OnBrokerRead(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, err error) {
	switch {
	case err != nil:
	case kmsg.Key(key) == kmsg.ApiVersions:
		r.versionsAt.Store(new(time.Now()))
	default:
		r.versionsAt.Store(nil)
	}
}

// firstResponder probes all addresses at once and returns the index of the first to respond. If none does, it returns
// the failure of a broker that is not ready, or else the last failure.
func (d *Dialer) firstResponder(addresses []string) (index int, err error) {
	finished := make(chan int, len(addresses))
	for i, address := range addresses {
		go func() {
			<-d.probe(address).done
			finished <- i
		}()
	}
	for range addresses {
		index = <-finished
		failure := d.probe(addresses[index]).err
		if failure == nil {
			return index, nil
		}
		if !errors.Is(err, ErrNotReady) {
			err = failure
		}
	}
	return index, err
}

// responding removes the addresses whose probes do not succeed within seedWait. A client takes turns between its seeds,
// so it would wait for each that hangs, and could fail a request because of one that is down. It still finds a broker
// that was only slow in the cluster's metadata.
func (d *Dialer) responding(seeds []string) []string {
	deadline := time.Now().Add(seedWait)
	return slices.DeleteFunc(seeds, func(address string) bool {
		p := d.probe(address)
		return !p.await(d.ctx, deadline) || p.err != nil
	})
}

// await reports whether the probe has ended by the deadline, or by the end of ctx.
func (p *probe) await(ctx context.Context, deadline time.Time) bool {
	select {
	case <-p.done:
	case <-time.After(time.Until(deadline)):
	case <-ctx.Done():
	}
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Dial connects to a broker, with TLS if that is configured. It is suitable for kgo.Dialer.
func (d *Dialer) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	switch p := d.probe(address); {
	case p.await(ctx, p.overdue):
		return d.connect(ctx, network, address)
	case ctx.Err() != nil:
		return nil, ctx.Err()
	}
	return nil, fmt.Errorf("broker %s does not respond: %w", address, os.ErrDeadlineExceeded)
}

// DialWatched is like Dial, but the command's error will name the permissions that the connection was denied. That
// costs a copy of each small request and response.
func (d *Dialer) DialWatched(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := d.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return &watchedConn{Conn: c, denials: d.denials, requests: map[int32][]byte{}}, nil
}

// SASL returns the mechanism, if any, with which the caller must authenticate the connections from Dial.
func (d *Dialer) SASL() []sasl.Mechanism { return d.security.sasl }

func (d *Dialer) connect(ctx context.Context, network, address string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: min(d.timeout, 5*time.Second)}
	if d.security.tls == nil {
		return dialer.DialContext(ctx, network, address)
	}
	return certs.Dial(ctx, dialer, d.security.tls, network, address)
}

// unreachable returns the dialed addresses, other than seeds, that have not responded.
func (d *Dialer) unreachable(seeds []string) (addresses []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, address := range SortedKeys(d.probes) {
		p := d.probes[address]
		failed := time.Now().After(p.overdue)
		select {
		case <-p.done:
			failed = p.err != nil
		default:
		}
		if failed && !slices.Contains(seeds, address) {
			addresses = append(addresses, address)
		}
	}
	return addresses
}
