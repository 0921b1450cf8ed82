// Package links joins network namespaces by links with a rate, a queue and a delay. Only tests use it.
//
//	host 1 --TUN--> its link, outbound --> the path from 1 to 2 --> 2's link, inbound --TUN--> host 2
//
// TCP is the kernel's, with CUBIC. A goroutine of the test relays the packets, so the kernel needs no netem.
//
// TestMain calls Isolate and then starts the tests in a new process, as device.Main does. New creates the hosts of one
// test. The last host is the namespace of the test process, so ordinary clients reach the others. Program, Dial and
// Listen act on any host. The hosts disappear when the test ends.
//
// No host has a route to the outside or a name in the file system. The package relays only TCP over IPv4, and
// does not reorder or corrupt packets. Tests that use it cannot run in parallel.
//
// Start reading at network.go, then relay.go.
package links
