// Package server runs a whole Highwater broker inside a Go program: the Kafka listeners, the HTTP API, the console,
// metrics, and the schema registry. The command `highwater serve` is built on it. A broker needs Linux.
//
//	Start --> recovering --> ready --Stop--> stopped
//	              ^            |
//	              +------------+  a cluster member has set a damaged store aside (at most three times)
//
// A process may run several brokers, each with its own directories and ports. The package never calls os.Exit and
// installs no signal handler. It changes no setting of the process unless [Config.TuneRuntime] is set.
//
// A violated invariant is a bug after which the broker could return wrong data. The broker then panics on one of its
// own goroutines, which ends the program; see [Config.OnPanic]. Bad input and failing disks cause errors, not panics.
//
// This package is public, and the packages below it are not: see docs/using/go-packages.md.
//
// Start reading at broker.go, and continue with instance.go.
package server
