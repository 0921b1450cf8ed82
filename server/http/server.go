package http

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/highwater-log/highwater/server/http/health"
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
	// ShowsNames reports whether the caller of a health check may learn the names of topics. It may be nil.
	ShowsNames func(*http.Request) bool
	// Other, if not nil, serves all other paths. It must limit the bodies that it reads.
	Other http.Handler
}

// Server is a broker's HTTP server.
type Server struct {
	limiter  *limitListener
	listener net.Listener // limiter, with TLS if that is enabled
	server   http.Server
}

// Listen binds address. Requests are not handled until Serve is called.
func Listen(address string, maxConnections int) (*Server, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("listen for metrics and health checks: %w", err)
	}
	limiter := newLimitListener(l, maxConnections)
	return &Server{limiter: limiter, listener: limiter}, nil
}

// UseTLS makes the server accept only HTTPS. Call it before Serve.
func (s *Server) UseTLS(c *tls.Config) { s.listener = tls.NewListener(s.listener, c) }

// Address returns the bound address.
func (s *Server) Address() string { return s.listener.Addr().String() }

// Serve handles requests in the background until Close is called.
func (s *Server) Serve(p Endpoints, log *slog.Logger) {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", p.Metrics)
	mux.Handle("GET /livez", health.Handler("alive", p.Live, p.ShowsNames))
	mux.Handle("GET /readyz", health.Handler("ready", p.Ready, p.ShowsNames))
	mux.Handle("GET /syncz", health.Handler("in sync", p.InSync, p.ShowsNames))
	if p.Other != nil {
		mux.Handle("/", logPanics(p.Other, log))
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.server = http.Server{
		BaseContext: func(net.Listener) context.Context { return ctx },
		Handler:     mux, MaxHeaderBytes: maxHeaderBytes, ReadHeaderTimeout: headerTimeout,
		ReadTimeout: headerTimeout, WriteTimeout: writeTimeout, IdleTimeout: idleTimeout,
		ConnState: s.limiter.trackState, ConnContext: withConn,
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	go func() {
		defer cancel() // ends streams
		if err := s.server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
			log.Warn("HTTP server failed", "error", err)
		}
	}()
}

// logPanics reports a bug in h. The server's own report is at debug level, among failed TLS handshakes.
func logPanics(h http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if p := recover(); p != nil {
				log.Error("HTTP handler panicked", "path", r.URL.Path, "panic", p, "stack", string(debug.Stack()))
				panic(http.ErrAbortHandler)
			}
		}()
		h.ServeHTTP(w, r)
	})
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
