// Command highwater is the broker, command-line client and tools in one binary.
//
// This package parses flags and prints results for serve, cluster, topic, config and version. Cluster and topic
// operations are implemented in server/admin. The other commands have their own packages:
//
//	internal/cli          exit codes, output formats and flags shared by all commands
//	internal/records      produce, consume
//	internal/bench        bench
//	internal/logtool      log dump, log verify
//	internal/devcluster   dev
//	internal/simtool      sim, check
//	load                  load generator and record verifier used by bench
//
// Results go to standard output; errors and progress go to standard error.
package main
