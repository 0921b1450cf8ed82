// Command highwater is the broker, command-line client and tools in one binary.
//
// This package implements version, and serve on top of package server. The other commands are in these packages:
//
//	internal/cli          exit codes, output formats and flags shared by all commands
//	internal/admincmd     acl, cluster, dlq, group, mirror, quota, schema, tier, topic, txn, user
//	internal/configtool   config
//	internal/storagetool  storage
//	internal/records      produce, consume
//	internal/bench        bench
//	internal/logtool      log dump, log verify
//	internal/devcluster   dev
//	internal/simtool      sim, check
//	load                  load generator and record verifier used by bench
//
// Results go to standard output; errors and progress go to standard error.
package main
