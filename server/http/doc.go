// Package http runs the HTTP listener, separately from the Kafka listeners.
//
//	http.listener --> /metrics   Prometheus metrics (server/metrics)
//	                  /livez     liveness (server/http/health)
//	                  /readyz    readiness (server/http/health)
//	                  /syncz     readiness and in-sync replicas (server/http/health)
//	                  others     data, if http.api.enable allows it (server/http/gateway)
//
// Call Listen and Serve before starting the broker, so that an address in use is reported immediately. Call Close
// after the broker has stopped, so that probes work throughout shutdown.
//
// Invariants:
//
//	HT-1  Except through the gateway, an HTTP client cannot change state or hold significant resources:
//	      header size, connection count and the duration of each step are limited.
//	HT-2  At the connection limit, a new connection replaces one that is not protected, so probes are answered.
//
// The handlers decide which callers may see the names of topics, groups and users. There is no pprof or other
// debugging endpoint.
package http
