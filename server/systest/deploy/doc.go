// Package deploy tests the files in docs/deploy with the real binary.
//
//	TestMonitoring  faults --> brokers <--scrape-- Prometheus <-- alert rules, dashboard queries
//	TestManifest    Dockerfile + compose file or StatefulSet --> one network namespace and root directory per broker
//
// No container engine is involved: the tests apply the manifests' arguments, environment, user and probes themselves.
package deploy
