package gateway

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/retry"
)

// ClientID is the Kafka client ID of all HTTP requests.
const ClientID = "highwater-http"

const maxIdleClients = 64

// client serves one request at a time, because a broker responds in order and a long poll would delay the others.
type client struct {
	*kgo.Client
	caller         Caller
	cancel         context.CancelFunc
	unbind         func() bool
	throttledUntil atomic.Pointer[time.Time]
}

// bind stops c when ctx ends, because a request's own context does not end the wait for a connection's first response.
func (c *client) bind(ctx context.Context) { c.unbind = context.AfterFunc(ctx, c.cancel) }

func (c *client) close() {
	c.cancel()
	c.Close()
}

// OnBrokerThrottle implements kgo.HookBrokerThrottle.
func (c *client) OnBrokerThrottle(_ kgo.BrokerMetadata, d time.Duration, _ bool) {
	until := time.Now().Add(d)
	for {
		old := c.throttledUntil.Load()
		if old != nil && old.After(until) || c.throttledUntil.CompareAndSwap(old, &until) {
			return
		}
	}
}

// pool keeps idle clients. Options.Requests bounds those in use.
type pool struct {
	broker  Broker
	seed    string
	sockets *gauge

	mu     sync.Mutex
	idle   []*client // least recently used first
	closed bool
}

func (p *pool) take(caller Caller) *client {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, c := range slices.Backward(p.idle) {
		if c.caller == caller {
			p.idle = slices.Delete(p.idle, i, i+1)
			return c
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	c := &client{caller: caller, cancel: cancel}
	var err error
	backoff := retry.Backoff{First: 10 * time.Millisecond, Max: 640 * time.Millisecond}
	c.Client, err = admin.NewClient(ctx, ClientID, kgo.SeedBrokers(p.seed), kgo.Dialer(p.dialer(caller)),
		kgo.WithHooks(c), kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryTimeout(Timeout/2),
		kgo.RetryBackoffFn(backoff.Pause))
	if err != nil {
		panic(err) // the options are constant
	}
	return c
}

// dialer limits the sockets, because a broker without free file descriptors treats its disk as failed.
func (p *pool) dialer(caller Caller) func(context.Context, string, string) (net.Conn, error) {
	dial := p.broker.DialAs(caller.Principal, caller.Host)
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if err := p.sockets.acquire(caller.Principal, 0, 1); err != nil {
			return nil, err
		}
		release := sync.OnceFunc(func() { p.sockets.release(caller.Principal, 1) })
		conn, err := dial(ctx, network, address)
		if err != nil || conn.LocalAddr().Network() == "pipe" {
			release()
			return conn, err
		}
		return &countedConn{conn, release}, nil
	}
}

type countedConn struct {
	net.Conn
	release func()
}

func (c *countedConn) Close() error {
	defer c.release()
	return c.Conn.Close()
}

// put keeps c unless it is stopped, or throttled: it would wait even after the quota is removed.
func (p *pool) put(c *client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !c.unbind() || c.throttledUntil.Load() != nil || p.closed {
		go c.close()
		return
	}
	p.idle = append(p.idle, c)
	if len(p.idle) > maxIdleClients {
		go p.idle[0].close()
		p.idle = slices.Delete(p.idle, 0, 1)
	}
}

func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.idle {
		c.close()
	}
	p.idle, p.closed = nil, true
}
