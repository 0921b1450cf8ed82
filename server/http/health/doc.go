// Package health serves HTTP liveness and readiness probes.
//
//	/livez    is every event loop making progress?    503: restart the process
//	/readyz   is the broker serving requests?         503: route clients elsewhere and wait
//	/syncz    is it in sync and reachable as well?    503: do not restart the next broker yet
//
// Every request reruns the checks. The response is 200 or 503, with a reason for each failed check. With ?verbose or
// "Accept: application/json", the body is JSON and includes the checks that passed.
//
// The caller supplies the checks. They must not block on the component being checked.
package health
