// Package socket reads and writes TCP connections without telling the Go scheduler about each system call.
//
//	caller, or crypto/tls --> Conn --> recvfrom, sendmsg --would block--> netpoller
//
// A socket never blocks, so the scheduler need not prepare to take the processor away. With package net it does, and
// the first call after an idle moment also wakes the runtime's monitor thread, which then polls every 20 µs. A broker
// that waits for its disk has thousands of such moments per second (docs/internals/design/io.md#the-request-path).
//
// Deadlines, Close and errors behave as in package net. Large writes are ordinary system calls. So are all calls on
// macOS, and under the race detector, which learns from package syscall that a write precedes a read.
//
// Start reading at conn.go.
package socket
