package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	nethttp "net/http"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/buildinfo"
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

// instance is one run of a node, with its schema registry and its HTTP listener. The listener serves metrics and health
// checks from before the node starts until it has stopped.
type instance struct {
	log      *slog.Logger
	listener *http.Server // nil if disabled
	registry *prometheus.Registry
	broker   atomic.Pointer[node.Server]     // nil during startup
	gateway  atomic.Pointer[gateway.Gateway] // nil during startup, and if disabled
	config   *config.Config
	schemas  *registry.Registry

	certificates *certs.Store // nil without TLS
}

// startInstance starts a node with the given options, to which it adds those that refer to the instance.
func startInstance(ctx context.Context, c config.Config, o node.Options) (*instance, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	b := buildinfo.Read()
	in := &instance{
		log: o.Log, config: &c,
		registry: metrics.NewRegistry(metrics.Build{Version: b.Version, Revision: b.Revision, Go: b.Go}),
	}
	if err := in.listen(); err != nil {
		return nil, err
	}
	logStartup(in.log, &c, in.address())
	o.Stop, o.Schemas, o.HTTPCertificates, o.WriteMetrics = ctx.Done(), in.openSchemas, in.certificates, in.writeMetrics
	s, err := node.Start(c, o)
	if h, ok := errors.AsType[*node.Halted](err); ok && h.Code == event.HaltClean {
		in.log.Info("stopped", "reason", h.Text)
		err = errors.Join(err, ctx.Err())
	}
	if err != nil {
		in.close()
		return nil, err
	}
	in.attach(s)
	return in, nil
}

// listen starts the HTTP listener, if enabled. Failure to bind is an error for an explicitly configured address, but
// only a warning for the default.
func (in *instance) listen() error {
	c, log := in.config, in.log
	if c.HTTP == nil {
		return nil
	}
	connections, _ := files.HTTPSockets()
	l, err := http.Listen(c.HTTP.String(), connections)
	switch {
	case err != nil && c.IsSet(config.HTTPListener):
		return err
	case err != nil:
		log.Warn("metrics and health checks are disabled: set "+config.HTTPListener+
			" or --http to a free address, or to off", "error", err)
		c.Adjust(config.HTTPListener, "off")
		c.Adjust(config.HTTPAPIEnable, false)
		return nil
	}
	security := c.SecurityOf(config.HTTPName)
	if security.Protocol.TLS() {
		in.certificates, err = certs.Open(security, event.NoNode, log.With("listener", config.HTTPName))
		if err != nil {
			l.Close()
			return fmt.Errorf("%s: %w", config.HTTPListener, err)
		}
		l.UseTLS(in.certificates.ServerConfig())
	}
	open := !security.Authenticates() && !c.AuthenticatesClients() && c.MetricsPasswordFile == ""
	if at, err := netip.ParseAddrPort(l.Address()); err == nil && !at.Addr().IsLoopback() && open {
		log.Warn("metrics are readable from the network without authentication: see docs/operating/security.md",
			"address", l.Address())
	}
	in.listener = l
	in.warnIfExposed(log)
	l.Serve(http.Endpoints{
		Metrics: in.metrics(), Live: in.live, Ready: in.ready, InSync: in.inSync, Other: in,
		ShowsNames: func(r *nethttp.Request) bool {
			shown, _ := in.showsNames(r) // A probe is answered whatever its credentials are.
			return shown
		},
	}, log)
	return nil
}

// metrics returns the handler of /metrics. The two kinds of scrape have separate limits, so that anonymous callers
// cannot keep a collector out.
func (in *instance) metrics() nethttp.Handler {
	all, restricted := metrics.BrokerHandler(in.registry, true), metrics.BrokerHandler(in.registry, false)
	return nethttp.HandlerFunc(func(w nethttp.ResponseWriter, r *nethttp.Request) {
		switch shown, err := in.showsNames(r); {
		case err != nil:
			w.Header().Set("WWW-Authenticate", `Basic realm="highwater", charset="UTF-8"`)
			gateway.WriteError(w, r, err)
		case shown:
			all.ServeHTTP(w, r)
		default:
			restricted.ServeHTTP(w, r)
		}
	})
}

func (in *instance) showsNames(r *nethttp.Request) (bool, error) {
	if s := in.broker.Load(); s != nil {
		return s.ShowsNames(r)
	}
	return false, nil
}

func (in *instance) warnIfExposed(log *slog.Logger) {
	switch at, err := netip.ParseAddrPort(in.address()); {
	case err != nil || at.Addr().IsLoopback() || !in.config.ServesHTTPAPI():
	case !in.config.AuthenticatesClients() && !in.config.SecurityOf(config.HTTPName).Authenticates():
		log.Warn("the HTTP API accepts unauthenticated requests from the network: see docs/operating/security.md")
	case !in.config.SecurityOf(config.HTTPName).Protocol.TLS():
		log.Warn("the HTTP API exposes credentials and records to the network: use https:// in " + config.HTTPListener)
	}
}

// ServeHTTP serves the paths other than metrics and health checks.
func (in *instance) ServeHTTP(w nethttp.ResponseWriter, r *nethttp.Request) {
	switch g := in.gateway.Load(); {
	case g != nil:
		g.ServeHTTP(w, r)
	case in.config.ServesHTTPAPI():
		gateway.WriteError(w, r, gateway.ErrStarting)
	default:
		gateway.WriteError(w, r, gateway.Errorf(nethttp.StatusNotFound, "HTTP_API_DISABLED",
			"this listener serves only metrics and health checks: set %s=true on a broker for more",
			config.HTTPAPIEnable))
	}
}

// address returns the listener's address, or "off".
func (in *instance) address() string {
	if in.listener == nil {
		return "off"
	}
	return in.listener.Address()
}

// openSchemas starts the schema registry. A broker without an HTTP listener needs it too, to validate records.
func (in *instance) openSchemas(s *node.Server) node.SchemaValidator {
	in.schemas = registry.New(registry.Config{
		Seed: node.InternalSeed, Dial: s.DialInternal, Image: s.Image, Done: s.Done(), Voters: len(in.config.Quorum),
		MemoryBytes: in.config.Memory.Of(config.MemorySchemas), Log: in.log,
		WorkBytes: in.config.Memory.Of(config.MemorySchemaWork),
		Share:     s.PrincipalShare, Shortage: s.ReportShortage,
		Version: buildinfo.Read().Version, Revision: buildinfo.Read().Revision,
	})
	return in.schemas
}

func (in *instance) info() Info {
	s := in.broker.Load()
	info := Info{
		HTTPURL: in.url(), HTTPAPI: in.gateway.Load() != nil, DataDirs: strings.Split(s.DataDir(), ","),
		Shards: s.Shards(), DiskIO: s.DiskLoop(),
	}
	for _, l := range in.config.Listen {
		info.Protocols = append(info.Protocols, in.config.SecurityOf(l.Name).Protocol.String())
	}
	return info
}

// url returns the URL at which this host reaches the HTTP listener, or "".
func (in *instance) url() string {
	if in.listener == nil {
		return ""
	}
	at := in.address()
	if bound, err := netip.ParseAddrPort(at); err == nil && bound.Addr().IsUnspecified() {
		at = fmt.Sprintf("localhost:%d", bound.Port())
	}
	if in.certificates != nil {
		return "https://" + at
	}
	return "http://" + at
}

// configWithBoundPorts returns the configuration for a successor that clients reach at the same addresses, even if the
// system has chosen the ports.
func (in *instance) configWithBoundPorts() config.Config {
	c := *in.config
	c.Listen = slices.Clone(c.Listen)
	for i, address := range in.broker.Load().Addresses() {
		_, port := event.HostPort(address)
		c.Listen[i].Port = int32(port)
	}
	c.HTTP = nil
	if in.listener != nil {
		_, port := event.HostPort(in.address())
		c.HTTP = &config.Address{Host: in.config.HTTP.Host, Port: int32(port)}
	}
	return c
}

// attach exposes the metrics, health and data of s.
func (in *instance) attach(s *node.Server) {
	if in.listener != nil && in.config.ServesHTTPAPI() {
		in.gateway.Store(newGateway(in.config, s, in.schemas))
	}
	in.broker.Store(s)
	in.registry.MustRegister(metrics.NewCollector(s)) // The registry is new, so no name can collide.
}

func (in *instance) writeMetrics(w io.Writer) error { return metrics.WriteText(w, in.registry) }

func (in *instance) close() {
	if in.listener != nil {
		in.listener.Close()
	}
	if g := in.gateway.Load(); g != nil {
		g.Close()
	}
}

func (in *instance) live() []health.Check  { return liveChecks(in.broker.Load()) }
func (in *instance) ready() []health.Check { return readyChecks(in.broker.Load()) }

// liveChecks returns the checks of /livez. s is nil while it starts.
func liveChecks(s *node.Server) []health.Check {
	if s != nil {
		return s.Live()
	}
	return []health.Check{health.Passed("process")}
}

// readyChecks returns the checks of /readyz. s is nil while it starts.
func readyChecks(s *node.Server) []health.Check {
	if s != nil {
		return s.Serving()
	}
	return []health.Check{health.Failed("broker", "opening or resharding the data directory")}
}

func (in *instance) inSync() []health.Check {
	if s := in.broker.Load(); s != nil {
		return s.InSync()
	}
	return in.ready()
}
