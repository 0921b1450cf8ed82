// Package smoke uses each feature once through the real binary. These are the only system tests that make test runs.
//
//	parallel clients --> three brokers --> a directory as the object store
//	                           +--> a mirror in a fourth broker
//
// The subtests share one cluster, so each uses topics and groups of its own. When all have passed, the test kills the
// leader of a partition, restarts it, kills every broker and verifies the files. The other suites test each feature in
// depth.
package smoke
