package http

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/highwater-log/highwater/server/health"
)

// Resource limits for HTTP clients (HT-1).
const (
	maxHeaderBytes  = 16 << 10
	headerTimeout   = 5 * time.Second
	writeTimeout    = 30 * time.Second
	idleTimeout     = time.Minute
	shutdownTimeout = time.Second
)

// Endpoints supplies the content that a Server serves.
type Endpoints struct {
	Metrics             http.Handler
	Live, Ready, InSync func() []health.Check
	// Other, if not nil, serves all other paths. It must limit the bodies that it reads.
	Other http.Handler
}

// Server is the HTTP server for metrics and health checks.
type Server struct {
	listener net.Listener
	server   http.Server
	served   chan struct{}
}

// Listen binds address. Requests are not handled until Serve is called.
func Listen(address string, maxConnections int) (*Server, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for metrics and health checks: %w", err)
	}
	return &Server{listener: newLimitListener(l, maxConnections), served: make(chan struct{})}, nil
}

// UseTLS makes the server accept only HTTPS. Call it before Serve.
func (s *Server) UseTLS(c *tls.Config) { s.listener = tls.NewListener(s.listener, c) }

// Address returns the bound address.
func (s *Server) Address() string { return s.listener.Addr().String() }

// Serve handles requests in the background until Close is called.
func (s *Server) Serve(p Endpoints, log *slog.Logger) {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", p.Metrics)
	mux.Handle("GET /livez", health.Handler("alive", p.Live))
	mux.Handle("GET /readyz", health.Handler("ready", p.Ready))
	mux.Handle("GET /syncz", health.Handler("in sync", p.InSync))
	if p.Other != nil {
		mux.Handle("/", p.Other)
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.server = http.Server{
		BaseContext: func(net.Listener) context.Context { return ctx },
		Handler:     mux, MaxHeaderBytes: maxHeaderBytes, ReadHeaderTimeout: headerTimeout,
		ReadTimeout:  headerTimeout,
		WriteTimeout: writeTimeout, IdleTimeout: idleTimeout,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	go func() {
		defer close(s.served)
		defer cancel() // ends streams
		if err := s.server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
			log.Warn("HTTP server for metrics and health checks failed", "error", err)
		}
	}()
}

// Close stops the server, waiting up to one second for in-flight requests.
func (s *Server) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	if err := s.server.Shutdown(ctx); err != nil {
		_ = s.server.Close() // drop the remaining connections
	}
	_ = s.listener.Close() // needed only if Serve was never called
}
