// Package process runs the real binary as a child process, for tests that need its exit code, its output, or its
// files after a SIGKILL.
//
//	Build --> highwater --+-- Run:    a command; returns exit code, stdout, stderr and duration
//	                      +-- Broker: serve; Start, then Kill or Stop, and Start again on the same directory
//
// Start waits until the broker has recovered and responds to a Metadata request. When the test ends the broker is
// killed, and its output is logged if the test failed. Tests bring their own Kafka clients.
package process
