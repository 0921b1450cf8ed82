// Package bench implements `highwater bench`. It drives a broker with package load and compares the results with the
// machine's disk and loopback limits, measured in the same run. Start reading at produce.go and runner.go.
package bench
