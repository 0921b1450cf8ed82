// Package diskloop selects and assembles the loop that executes a broker's disk effects.
//
//	disk.loop=auto ----> probe: one durable write and one read through io_uring in the data directory
//	                        |  success                        |  failure
//	                        v                                 v
//	          io_uring/loop, backed by server/diskloop/posix     server/diskloop/posix, and the reason is reported
//
// Open probes the data directory itself, because support varies by file system and containers may block io_uring.
// With disk.loop=io_uring a failed probe is an error; disk.loop=posix skips the probe. The choice is made once. A
// ring that fails later passes its work to the portable loop (UL-4).
//
// Either loop is wrapped in a pacer, which keeps background I/O from delaying journal writes (pacer.go,
// docs/internals/design/io.md#the-disk-loop).
//
// Invariants:
//
//	DL-1  io_uring is used only after a durable write and a read through it have succeeded in the data
//	      directory. A fallback always reports its reason.
//
// sim/conform tests that both loops behave the same.
//
// Start reading at open.go. reason.go explains probe failures to the operator.
package diskloop
