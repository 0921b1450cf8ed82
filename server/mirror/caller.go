// Package mirror executes the requests of core/mirror, as a Kafka client of the source and of the broker's own cluster.
// It makes no decisions: see core/mirror and server/mirror/standby for those, and server/admin/mirrors for
// administration.
package mirror

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/server/mirror/standby"
	"github.com/highwater-log/highwater/server/retry"
)

const (
	// ClientID identifies a mirror at its source, for quotas and logs.
	ClientID = "highwater-mirror"

	dialTimeout = 5 * time.Second
	callTimeout = 15 * time.Second
	// copyTimeout is standby.Ends.Timeout.
	copyTimeout = 2 * time.Minute
	// passTimeout also covers the read of the source's registry, which cannot continue in the next copy. At the rate
	// for a registry that limits it, that is enough for 25,000 subjects.
	passTimeout = 2 * time.Hour
	// idleTimeout is how long a client outlives its last request, and so its mirror or its credentials.
	idleTimeout = time.Minute
	// maxResponse limits the bytes of a response. It holds a full fetch and Kafka's largest request.
	maxResponse = 256 << 20
)

// Config configures a Caller.
type Config struct {
	// Seed and Dial reach the broker's own cluster, with the broker's identity.
	Seed string
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Deliver passes a response to the core. It is called on any goroutine.
	Deliver func(event.Event)
	// Recover is deferred on each goroutine.
	Recover func()
	// MaxInflated limits the decompressed size of a fetched batch, in bytes; 0 for no limit.
	MaxInflated int
	// Schemas returns the broker's schema registry, or nil.
	Schemas func() standby.Registry
}

// Caller executes event.MirrorCall effects. It holds no goroutine or connection while there are none.
type Caller struct {
	cfg       Config
	ctx       context.Context
	inflation inflationLimit

	mu      sync.Mutex
	clients map[clientKey]*client
}

// clientKey selects a client. A broker serves one fetch at a time on a connection, so each mirror has its own.
type clientKey struct {
	mirror string
	source event.MirrorSource // zero for the broker's own cluster
}

type client struct {
	*kgo.Client
	calls int // in flight
	idle  *time.Timer
	pace  standby.Pace // of the requests to the source's registry
}

// NewCaller returns a Caller, whose requests fail once ctx is done.
func NewCaller(ctx context.Context, cfg Config) *Caller {
	c := &Caller{cfg: cfg, ctx: ctx, inflation: newInflationLimit(cfg.MaxInflated), clients: map[clientKey]*client{}}
	context.AfterFunc(ctx, c.closeAll)
	return c
}

// closeAll closes the clients once c.ctx is done.
func (c *Caller) closeAll() {
	c.mu.Lock()
	clients := c.clients
	c.clients = nil
	c.mu.Unlock()
	for _, cl := range clients {
		cl.Close()
	}
}

// Send starts a call without blocking.
func (c *Caller) Send(id event.RequestID, call *event.MirrorCall) {
	go func() {
		defer c.cfg.Recover()
		var result *event.MirrorResult
		if req, ok := call.Request.(*event.MirrorCopy); ok {
			result = c.copy(call, req)
		} else if resp, err := c.request(call); err != nil {
			result = &event.MirrorResult{Error: explain(err)}
		} else {
			result = protocol.Decode(call.Request, resp)
			c.inflation.apply(result)
		}
		if c.ctx.Err() == nil {
			c.cfg.Deliver(event.Event{Kind: event.KindResponse, Peer: event.NoNode, RequestID: id, Body: result})
		}
	}()
}

func (c *Caller) request(call *event.MirrorCall) (kmsg.Response, error) {
	var key clientKey
	if call.Source != nil {
		key = clientKey{call.Mirror, *call.Source}
	}
	cl, err := c.acquire(key)
	if err != nil {
		return nil, err
	}
	defer c.release(cl)
	ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
	defer cancel()
	req := protocol.Encode(call.Request)
	if call.Broker != event.NoNode {
		return cl.Broker(int(call.Broker)).Request(ctx, req)
	}
	resp, err := cl.Request(ctx, req)
	if req.Key() == int16(kmsg.ListConfigResources) && admin.IsUnknownRequest(err) { // Kafka before 3.7
		return &kmsg.ListConfigResourcesResponse{ErrorCode: kerr.UnsupportedVersion.Code}, nil
	}
	return resp, err
}

// copy copies users, ACLs, quotas and schemas once.
func (c *Caller) copy(call *event.MirrorCall, req *event.MirrorCopy) *event.MirrorResult {
	source, err := c.acquire(clientKey{call.Mirror, *call.Source})
	if err != nil {
		return &event.MirrorResult{Error: explain(err)}
	}
	defer c.release(source)
	target, err := c.acquire(clientKey{})
	if err != nil {
		return &event.MirrorResult{Error: explain(err)}
	}
	defer c.release(target)

	ends := standby.Ends{Source: source.Client, Target: target.Client, Explain: explain, Timeout: copyTimeout}
	if call.Source.Registry != "" {
		secure, err := registryTLS(call.Source)
		if err != nil {
			return &event.MirrorResult{Error: explain(err)}
		}
		remote := standby.NewRemoteRegistry(call.Source.Registry, call.Source.RegistryUser, secure, &source.pace)
		defer remote.Close()
		ends.SourceSchemas, ends.TargetSchemas = remote, c.cfg.Schemas()
	}
	ctx, cancel := context.WithTimeout(c.ctx, passTimeout)
	defer cancel()
	return &event.MirrorResult{Reply: standby.Copy(ctx, ends, req)}
}

func (c *Caller) acquire(key clientKey) (*client, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.ctx.Err(); err != nil {
		return nil, err
	}
	cl := c.clients[key]
	if cl == nil {
		opts := []kgo.Opt{kgo.SeedBrokers(c.cfg.Seed), kgo.Dialer(c.cfg.Dial)}
		var err error
		if key != (clientKey{}) {
			opts, err = SourceOptions(&key.source)
			if err != nil {
				return nil, err
			}
		}
		cl = &client{}
		cl.Client, err = admin.NewClient(c.ctx, ClientID, append(opts, ClientOptions()...)...)
		if err != nil {
			return nil, err
		}
		cl.idle = time.AfterFunc(idleTimeout, func() { c.closeIfIdle(key, cl) })
		c.clients[key] = cl
	}
	cl.calls++
	return cl, nil
}

// ClientOptions returns the options that a client needs for the requests of package protocol.
func ClientOptions() []kgo.Opt {
	versions := kversion.Stable()
	for _, key := range []kmsg.Key{kmsg.OffsetCommit, kmsg.OffsetFetch} {
		versions.SetMaxKeyVersion(int16(key), protocol.MaxVersion(int16(key)))
	}
	return []kgo.Opt{
		kgo.MaxVersions(versions), kgo.BrokerMaxReadBytes(maxResponse), kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.RequestRetries(2), // the core repeats what fails
		kgo.RetryBackoffFn(retry.Every(100 * time.Millisecond).Pause),
	}
}

func (c *Caller) release(cl *client) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cl.calls--
	cl.idle.Reset(idleTimeout)
}

func (c *Caller) closeIfIdle(key clientKey, cl *client) {
	c.mu.Lock()
	idle := cl.calls == 0 && c.clients[key] == cl
	if idle {
		delete(c.clients, key)
	}
	c.mu.Unlock()
	if idle {
		cl.Close()
	}
}

// explain adds a remedy to an error. It omits local port numbers, so that the text of a lasting error stays the same.
func explain(err error) string {
	text := admin.ErrorText(err)
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Addr != nil {
		text = fmt.Sprintf("%s: %v", op.Addr, op.Err)
	}
	remedy := func(key string) string { return " (set " + key + " with highwater mirror alter --source-config)" }
	_, untrusted := errors.AsType[x509.UnknownAuthorityError](err)
	_, misnamed := errors.AsType[x509.HostnameError](err)
	_, plaintext := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return "authentication failed: " + text + remedy("the credentials")
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return "the listener does not offer the SASL mechanism" + remedy("sasl.mechanism")
	case errors.Is(err, kerr.IllegalSaslState):
		return "the listener does not use SASL" + remedy("security.protocol")
	case plaintext:
		return "the listener does not use TLS" + remedy("security.protocol")
	case strings.Contains(text, admin.TextNeedsTLS): // franz-go has no type for this
		return admin.TextNeedsTLS + remedy("security.protocol")
	case untrusted:
		return "the broker's certificate is signed by an unknown authority" + remedy("ssl.truststore.location")
	case misnamed:
		return text + " (use a name in the certificate, both for --source and in the source's advertised.listeners)"
	case strings.Contains(text, "remote error: tls: ") && strings.Contains(text, "certificate"): // nor crypto/tls
		return "the broker requires a valid client certificate from an authority that it trusts: " + text +
			remedy("ssl.keystore.location")
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET),
		errors.Is(err, syscall.EPIPE):
		return "the broker closed the connection: it is restarting, security.protocol does not match its listener, " +
			"or it requires another client certificate"
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Sprintf("no response within %s", callTimeout)
	}
	return text
}
