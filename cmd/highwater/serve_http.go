package main

import (
	"fmt"
	"log/slog"
	"net/netip"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/health"
	"github.com/highwater-log/highwater/server/http"
	"github.com/highwater-log/highwater/server/metrics"
	"github.com/highwater-log/highwater/server/node"
)

// monitoring serves metrics and health checks from before the broker starts until the process exits.
type monitoring struct {
	listener *http.Server // nil if disabled
	registry *prometheus.Registry
	broker   atomic.Pointer[node.Server] // nil during startup
}

// startMonitoring starts the HTTP listener, if enabled. Failure to bind is an error for an explicitly configured
// address, but only a warning for the default.
func startMonitoring(c *config.Config, log *slog.Logger) (*monitoring, error) {
	b := cli.ReadBuild()
	o := &monitoring{registry: metrics.NewRegistry(metrics.Build{Version: b.Version, Revision: b.Revision, Go: b.Go})}
	if c.HTTP == nil {
		return o, nil
	}
	l, err := http.Listen(c.HTTP.String())
	switch {
	case err != nil && c.IsSet(config.HTTPListener):
		return nil, err
	case err != nil:
		log.Warn("metrics and health checks are disabled: set "+config.HTTPListener+
			" or --http to a free address, or to off", "error", err)
		return o, nil
	}
	security := c.SecurityOf(config.HTTPName)
	if security.Protocol.TLS() {
		store, err := certs.Open(security, event.NoNode, log.With("listener", config.HTTPName))
		if err != nil {
			l.Close()
			return nil, fmt.Errorf("%s: %w", config.HTTPListener, err)
		}
		l.UseTLS(store.ServerConfig())
	}
	if at, err := netip.ParseAddrPort(l.Address()); err == nil && !at.Addr().IsLoopback() && !security.Authenticates() {
		log.Warn("metrics are readable from the network without authentication: see docs/operating/security.md",
			"address", l.Address())
	}
	o.listener = l
	l.Serve(http.Endpoints{Metrics: metrics.Handler(o.registry), Live: o.live, Ready: o.ready}, log)
	return o, nil
}

// address returns the listener's address, or "off".
func (o *monitoring) address() string {
	if o.listener == nil {
		return "off"
	}
	return o.listener.Address()
}

// attach exposes the metrics and health of s.
func (o *monitoring) attach(s *node.Server) error {
	o.broker.Store(s)
	return o.registry.Register(metrics.NewCollector(s))
}

func (o *monitoring) close() {
	if o.listener != nil {
		o.listener.Close()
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
