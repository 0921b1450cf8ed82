// Package scrape tests the metrics and health endpoints of the real binary. Under load, the metrics must exactly
// match what the clients counted.
//
//	kgo with counting hooks --load--> highwater (a process) <--/metrics, /livez, /readyz-- the test
//	      \_________________________ counts must match _______________________________/
//
// With a real Prometheus and the shipped rules, each fault of a broker's surroundings must fire its alert until it is
// repaired.
//
// Metric names and the exposition format are tested in server/metrics.
package scrape
