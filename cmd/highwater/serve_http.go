package main

import (
	"fmt"
	"io"
	"log/slog"
	nethttp "net/http"
	"net/netip"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/http"
	"github.com/highwater-log/highwater/server/http/gateway"
	"github.com/highwater-log/highwater/server/http/health"
	"github.com/highwater-log/highwater/server/metrics"
	"github.com/highwater-log/highwater/server/node"
	"github.com/highwater-log/highwater/server/schema/registry"
)

// monitoring serves metrics and health checks from before the broker starts until the process exits.
type monitoring struct {
	listener *http.Server // nil if disabled
	registry *prometheus.Registry
	broker   atomic.Pointer[node.Server]     // nil during startup
	gateway  atomic.Pointer[gateway.Gateway] // nil during startup, and if disabled
	config   *config.Config
	schemas  *registry.Registry

	certificates *certs.Store // nil without TLS
}

// startMonitoring starts the HTTP listener, if enabled. Failure to bind is an error for an explicitly configured
// address, but only a warning for the default.
func startMonitoring(c *config.Config, log *slog.Logger) (*monitoring, error) {
	b := cli.ReadBuild()
	o := &monitoring{registry: metrics.NewRegistry(metrics.Build{Version: b.Version, Revision: b.Revision, Go: b.Go})}
	o.config = c
	if c.HTTP == nil {
		return o, nil
	}
	connections, _ := files.HTTPSockets()
	l, err := http.Listen(c.HTTP.String(), connections)
	switch {
	case err != nil && c.IsSet(config.HTTPListener):
		return nil, err
	case err != nil:
		log.Warn("metrics and health checks are disabled: set "+config.HTTPListener+
			" or --http to a free address, or to off", "error", err)
		c.Adjust(config.HTTPListener, "off")
		c.Adjust(config.HTTPAPIEnable, false)
		return o, nil
	}
	security := c.SecurityOf(config.HTTPName)
	if security.Protocol.TLS() {
		o.certificates, err = certs.Open(security, event.NoNode, log.With("listener", config.HTTPName))
		if err != nil {
			l.Close()
			return nil, fmt.Errorf("%s: %w", config.HTTPListener, err)
		}
		l.UseTLS(o.certificates.ServerConfig())
	}
	if at, err := netip.ParseAddrPort(l.Address()); err == nil && !at.Addr().IsLoopback() && !security.Authenticates() {
		log.Warn("metrics are readable from the network without authentication: see docs/operating/security.md",
			"address", l.Address())
	}
	o.listener = l
	o.warnIfExposed(log)
	l.Serve(http.Endpoints{
		Metrics: metrics.Handler(o.registry), Live: o.live, Ready: o.ready, InSync: o.inSync, Other: o,
	}, log)
	return o, nil
}

func (o *monitoring) warnIfExposed(log *slog.Logger) {
	switch at, err := netip.ParseAddrPort(o.address()); {
	case err != nil || at.Addr().IsLoopback() || !o.config.ServesHTTPAPI():
	case !o.config.AuthenticatesClients() && !o.config.SecurityOf(config.HTTPName).Authenticates():
		log.Warn("the HTTP API accepts unauthenticated requests from the network: see docs/operating/security.md")
	case !o.config.SecurityOf(config.HTTPName).Protocol.TLS():
		log.Warn("the HTTP API exposes credentials and records to the network: use https:// in " + config.HTTPListener)
	}
}

// ServeHTTP serves the paths other than metrics and health checks.
func (o *monitoring) ServeHTTP(w nethttp.ResponseWriter, r *nethttp.Request) {
	switch g := o.gateway.Load(); {
	case g != nil:
		g.ServeHTTP(w, r)
	case o.config.ServesHTTPAPI():
		gateway.WriteError(w, r, gateway.ErrStarting)
	default:
		gateway.WriteError(w, r, gateway.Errorf(nethttp.StatusNotFound, "HTTP_API_DISABLED",
			"this listener serves only metrics and health checks: set %s=true on a broker for more",
			config.HTTPAPIEnable))
	}
}

// address returns the listener's address, or "off".
func (o *monitoring) address() string {
	if o.listener == nil {
		return "off"
	}
	return o.listener.Address()
}

// openSchemas starts the schema registry. A broker without an HTTP listener needs it too, to validate records.
func (o *monitoring) openSchemas(s *node.Server) node.SchemaValidator {
	o.schemas = registry.New(registry.Config{
		Seed: node.InternalSeed, Dial: s.DialInternal, Image: s.Image, Done: s.Done(), Voters: len(o.config.Quorum),
		MemoryBytes: o.config.Memory.Of(config.MemorySchemas), Log: slog.Default(),
		WorkBytes: o.config.Memory.Of(config.MemorySchemaWork),
		Share:     s.PrincipalShare, Shortage: s.ReportShortage,
		Version: cli.ReadBuild().Version, Revision: cli.ReadBuild().Revision,
	})
	return o.schemas
}

// printConsole prints the console's address, if it is served.
func (o *monitoring) printConsole(w io.Writer) {
	if o.gateway.Load() == nil {
		return
	}
	scheme := "http"
	if o.config.SecurityOf(config.HTTPName).Protocol.TLS() {
		scheme = "https"
	}
	at := o.address()
	if bound, err := netip.ParseAddrPort(at); err == nil && bound.Addr().IsUnspecified() {
		at = fmt.Sprintf("localhost:%d", bound.Port())
	}
	cli.Linef(w, "Console: %s://%s/console/", scheme, at)
}

// attach exposes the metrics, health and data of s.
func (o *monitoring) attach(s *node.Server) error {
	if o.listener != nil && o.config.ServesHTTPAPI() {
		o.gateway.Store(newGateway(o.config, s, o.schemas))
	}
	o.broker.Store(s)
	return o.registry.Register(metrics.NewCollector(s))
}

func (o *monitoring) writeMetrics(w io.Writer) error { return metrics.WriteText(w, o.registry) }

func (o *monitoring) close() {
	if o.listener != nil {
		o.listener.Close()
	}
	if g := o.gateway.Load(); g != nil {
		g.Close()
	}
}

func (o *monitoring) live() []health.Check {
	if s := o.broker.Load(); s != nil {
		return s.Live()
	}
	return []health.Check{health.Passed("process")}
}

func (o *monitoring) ready() []health.Check {
	if s := o.broker.Load(); s != nil {
		return s.Serving()
	}
	return []health.Check{health.Failed("broker", "opening or resharding the data directory")}
}

func (o *monitoring) inSync() []health.Check {
	if s := o.broker.Load(); s != nil {
		return s.InSync()
	}
	return o.ready()
}
