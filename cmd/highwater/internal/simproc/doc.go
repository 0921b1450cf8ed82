// Package simproc runs calls in long-lived child processes, so that a call that crashes, overflows its stack, loops
// forever or exhausts memory ends only its own process.
//
//	Pool.Call --request (standard input)-------> Serve --> handler
//	          <--output, response (a pipe)------   |
//	          <--progress (shared memory)-------   +-- watchdog: CPU time and live heap
//	          <--stack traces (standard error)--
//
// A child is the parent's own executable. It serves one call at a time, and is reused until it dies or the pool is
// closed. It exits when its standard input closes, also during a call, so it does not outlive a parent that is killed.
//
// The limits are on CPU time and live memory, which do not depend on the load of the machine. A handler that blocks
// without using either is not detected. Start reading at Pool.Call.
package simproc
