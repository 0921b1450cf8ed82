// Package deploy tests the files in docs/deploy with the real binary.
//
//	TestMonitoring  faults --> brokers <--scrape-- Prometheus <-- alert rules, dashboard queries
//	TestChart       values --> helm template --> objects, errors and the plain manifest
//
// The suite container runs the image, the compose file and the chart.
package deploy
