// Package capacity tests goodput, delay and ISRs on simulated brokers whose links, disks and processors are finite.
//
//	scenario --> package load --> package cluster, with the server's sizes and timeouts --> package resource
//
// It has only tests. Each scenario prints its figures, which are simulated and the same on every machine:
//
//	TEST_SIZE=nightly go test ./sim/capacity -v -run /overload-outlasts-burst
//
// The scenarios do not check the contents of records; the seeds with fault.Header.Capacity do.
//
// Start reading at overload_test.go.
package capacity
