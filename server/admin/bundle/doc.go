// Package bundle collects the state of a cluster into one archive, for `highwater debug bundle`.
//
//	cluster, as a Kafka client --> cluster/*.json --+
//	each node, by diagnostic queries --> node-N/* --+--> hideURLSecrets --> tar.gz, and last manifest.json
//
// Every part has its own deadline. A part that fails is listed in the manifest with its error, and the others go on.
//
// The package never reads records, credentials or logs. It changes nothing in the cluster.
//
// Start reading at bundle.go.
package bundle
