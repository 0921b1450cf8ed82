// Package http serves metrics and health checks over plain HTTP, separately from the Kafka listeners.
//
//	http.listener --> /metrics   Prometheus metrics (server/metrics)
//	                  /livez     liveness (server/health)
//	                  /readyz    readiness (server/health)
//
// Call Listen and Serve before starting the broker, so that an address in use is reported immediately. Call Close
// after the broker has stopped, so that probes work throughout shutdown.
//
// Invariants:
//
//	HT-1  An HTTP client cannot change state or hold significant resources: only GET and HEAD are allowed,
//	      without a body, and header size, connection count and the duration of each step are limited.
//
// The only authentication is mutual TLS. There is no pprof or other debugging endpoint.
package http
