// Package metrics collects broker metrics and exposes them in the Prometheus text format.
//
//	connection readers and writers --add--> Stripe, chosen by connection ID --+
//	event loop --at most 10 times per second--> Worker: stats snapshot        |
//	           \--each durable write--> Worker: latency histogram             +--scrape--> collector
//	connection accept and close --add--> Connections                          |
//	server state (connections, memory, disk) --sampled--> Gauges -------------+
//
// Hot paths update striped atomic counters, which avoids allocation and most contention. A scrape sums the stripes.
// The Prometheus library only formats the result.
//
// Invariants:
//
//	MT-1  Counting a request, network bytes or a flush does not allocate.
//	MT-2  An event loop never waits for a scrape: if its Worker is being read, it publishes in a later turn.
//	MT-3  Every metric has a row in docs/reference/metrics.md, and every row has a metric.
//
// Clients choose some label values. Their number is bounded: by group.lag.max.series for groups, by
// topic.metrics.max.topics for topics, and by a constant for principals.
//
// Start reading at broker.go, then stripe.go and worker.go. names.go lists the metrics.
package metrics
