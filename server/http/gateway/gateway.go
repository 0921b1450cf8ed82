package gateway

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
)

// Limits on requests.
const (
	MaxBodyBytes = 8 << 20
	Timeout      = 30 * time.Second // for reading a body, for a handler and for one write
)

// EventStream is the media type of server-sent events.
const EventStream = "text/event-stream"

// Options configures a Gateway.
type Options struct {
	Seed string // the bootstrap address for Broker.DialAs
	// Hosts are the names that the Host header may have besides localhost and IP addresses; "*" allows all.
	Hosts []string
	// Requests limits the requests in progress. Long polls and streams may take three quarters of it.
	Requests int64
	Sockets  int64 // limit on connections to other brokers
	Bytes    int64 // limit on buffered request bodies and records
	// Share returns the part of each limit that one principal may hold. Shortage is told of each refusal. Protect keeps
	// the listener from evicting the connection of an admitted request. Each may be nil.
	Share    func() fair.Share
	Shortage func(pool string, s fair.Shortage)
	Protect  func(context.Context) (release func())
	// ClockBehindMs returns how far the clock may be behind. It may be nil.
	ClockBehindMs func() int64
}

// Caller is an authenticated client.
type Caller struct {
	Principal string // TYPE:NAME
	Host      string // IP address
}

// Login is the result of authenticating a request.
type Login struct {
	Principal string    // TYPE:NAME
	Expires   time.Time // zero if the credentials do not expire
	// Watch, unless it is nil, arranges for end to be called when the credentials are revoked. It fails if they
	// already are.
	Watch func(end func(error)) (stop func(), err error)
}

// Broker is the local broker, as server/node implements it.
type Broker interface {
	Ready() <-chan struct{}
	AuthenticateHTTP(r *http.Request) (Login, error)
	DialAs(principal, host string) func(ctx context.Context, network, address string) (net.Conn, error)
	Operations(principal, host string, kind event.ACLResource, name string) event.ACLOperations
	// ExplicitOperations returns what the ACLs that name the resource and the client allow, and what they deny.
	ExplicitOperations(
		principal, host string, kind event.ACLResource, name string,
	) (allowed, denied event.ACLOperations)
	// QuotaVersion returns a value that changes with the client's quotas.
	QuotaVersion(principal, clientID string) uint64
	// MaxBatchBytes returns the size of the largest batch that a topic accepts, or 0 for an unknown topic.
	MaxBatchBytes(topic string) int
}

// Handler serves a request. If it returns an error, it must not have written a response; see Classify.
type Handler func(w http.ResponseWriter, r *Request) error

// Gateway is an http.Handler. It is safe for concurrent use.
type Gateway struct {
	broker    Broker
	hosts     []string
	mux       http.ServeMux
	pool      pool
	throttles throttles
	uploads   uploads
	protect   func(context.Context) (release func())
	behindMs  func() int64

	requests, longRequests, bufferedBytes *gauge
}

// New returns a Gateway without routes.
func New(b Broker, o Options) *Gateway {
	return &Gateway{
		broker: b, hosts: append([]string{"localhost"}, o.Hosts...), protect: o.Protect, behindMs: o.ClockBehindMs,
		pool: pool{
			broker: b, seed: o.Seed, sockets: newGauge(&o, o.Sockets, "connections to other brokers"),
		},
		requests:      newGauge(&o, o.Requests, "requests"),
		longRequests:  newGauge(&o, o.Requests*3/4, "long polls and streams"),
		bufferedBytes: newGauge(&o, o.Bytes, "buffered bytes"),
	}
}

// Close closes the pooled clients.
func (g *Gateway) Close() { g.pool.close() }

// Handle adds a route with an http.ServeMux pattern. The request's context ends after Timeout.
func (g *Gateway) Handle(pattern string, h Handler) { g.handle(pattern, Timeout, h) }

// HandleJSON is Handle for a function whose result is the body of a response with status 200.
func (g *Gateway) HandleJSON(pattern string, f func(*Request) (any, error)) {
	g.Handle(pattern, func(w http.ResponseWriter, r *Request) error {
		result, err := f(r)
		if err != nil {
			return err
		}
		return WriteJSON(w, http.StatusOK, result)
	})
}

// HandleLong is Handle for long polls and streams, whose context ends after limit.
func (g *Gateway) HandleLong(pattern string, limit time.Duration, h Handler) {
	g.handle(pattern, limit, func(w http.ResponseWriter, r *Request) error {
		if err := g.longRequests.acquire(r.Caller.Principal, 0, 1); err != nil {
			return err
		}
		defer g.longRequests.release(r.Caller.Principal, 1)
		return h(w, r)
	})
}

// HandleStatic adds a route without authentication or the cross-site check, for content that is part of the binary.
func (g *Gateway) HandleStatic(pattern string, h http.Handler) { g.mux.Handle(pattern, h) }

// ServeHTTP implements http.Handler.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Content-Security-Policy", "default-src 'self'; base-uri 'none'; form-action 'none'; "+
		"frame-ancestors 'none'; require-trusted-types-for 'script'")
	if !g.servesHost(r.Host) {
		WriteError(w, r, Errorf(http.StatusForbidden, "HOST_NOT_ALLOWED",
			"this broker does not serve the host %.100q: add the name to http.allowed.hosts", r.Host))
		return
	}
	if _, pattern := g.mux.Handler(r); pattern == "" {
		w = noRouteWriter{w, r}
	}
	g.mux.ServeHTTP(w, r)
}

// servesHost prevents DNS rebinding, which needs a name that the attacker controls.
func (g *Gateway) servesHost(header string) bool {
	name := strings.TrimSuffix((&url.URL{Host: header}).Hostname(), ".")
	_, err := netip.ParseAddr(name)
	return err == nil || slices.ContainsFunc(g.hosts, func(h string) bool {
		return h == "*" || strings.EqualFold(h, name)
	})
}

// crossSite reports whether a browser sent r for a page of another origin. Unlike http.CrossOriginProtection, it
// covers GET.
func crossSite(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site != "same-origin" && site != "none"
	}
	origin := r.Header.Get("Origin")
	return origin != "" && origin != "http://"+r.Host && origin != "https://"+r.Host
}

func (g *Gateway) handle(pattern string, limit time.Duration, h Handler) {
	g.mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		if err := g.serve(w, r, limit, h); err != nil {
			WriteError(w, r, err)
		}
	})
}

func (g *Gateway) serve(w http.ResponseWriter, r *http.Request, limit time.Duration, h Handler) error {
	if crossSite(r) {
		return Errorf(http.StatusForbidden, "CROSS_SITE_REQUEST", "requests from pages of other origins are refused")
	}
	if !utf8.ValidString(r.URL.Path) {
		return Invalidf("the path is not valid UTF-8")
	}
	if _, err := url.ParseQuery(r.URL.RawQuery); err != nil { // URL.Query would drop the parameter
		return Invalidf("the query is malformed: %v", err)
	}
	caller, login, err := g.authenticate(w, r)
	if err != nil {
		return err
	}
	req := &Request{Caller: caller, gateway: g, writer: w, done: make(chan struct{})}
	if err := req.acquire(g.requests, 0, 1); err != nil {
		return err
	}
	defer close(req.done)
	defer g.requests.release(caller.Principal, 1)
	if g.protect != nil {
		defer g.protect(r.Context())()
	}
	if !login.Expires.IsZero() {
		limit = min(limit, time.Until(login.Expires))
	}
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	if login.Watch != nil {
		stop, err := login.Watch(func(error) {
			req.revoked.Store(true)
			cancel()
		})
		if err != nil {
			return ErrUnauthenticated
		}
		defer stop()
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(limit + Timeout)) // a write reports any failure
	req.Request = r.WithContext(ctx)
	defer req.release()
	if err := req.CheckQuota(); err != nil {
		return err
	}
	return h(w, req)
}

func (g *Gateway) authenticate(w http.ResponseWriter, r *http.Request) (c Caller, login Login, err error) {
	select {
	case <-g.broker.Ready():
	default:
		return c, login, ErrStarting
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return c, login, err
	}
	c.Host = from.Addr().Unmap().WithZone("").String()
	login, err = g.broker.AuthenticateHTTP(r)
	c.Principal = login.Principal
	if err == ErrUnauthenticated { //nolint:errorlint // never wrapped, so that the response gives no reason
		if r.Header.Get("X-Requested-With") == "" { // a page has its own login form
			w.Header().Add("WWW-Authenticate", `Basic realm="highwater", charset="UTF-8"`)
		}
		w.Header().Add("WWW-Authenticate", `Bearer realm="highwater"`)
	}
	return c, login, err
}

// noRouteWriter replaces the text of http.ServeMux's errors with JSON.
type noRouteWriter struct {
	http.ResponseWriter
	request *http.Request
}

func (w noRouteWriter) Write(p []byte) (int, error) { return len(p), nil }

func (w noRouteWriter) WriteHeader(status int) {
	WriteError(w.ResponseWriter, w.request, Errorf(status, "NO_SUCH_ROUTE",
		"no route has this method and path: see /openapi.json, or open /console/"))
}
