// Package ring wraps an io_uring instance: a ring of submission queue entries (SQEs) and a ring of completion queue
// entries (CQEs), in memory shared with the kernel.
//
//	Push --> [SQE SQE SQE] --Submit--> kernel --> [CQE CQE] --------------> Reap
//	         tail: ours                  |        tail: the kernel's         ^
//	         head: the kernel's          |        head: ours                 |
//	                                     +--> eventfd --> netpoller ------> Wait
//
// Push returns a free SQE for the caller to fill in. Submit advances the tail and calls io_uring_enter once for all
// pushed entries. The kernel posts a CQE and signals the eventfd. The Go netpoller then wakes Wait, and Reap returns
// the completions.
//
// Indices only increase, wrapping at 2^32; tail minus head is the number of entries. Each side stores its index after
// accessing the entries and loads the other side's index before. Go's atomics provide that ordering.
//
// Invariants:
//
//	UR-1  Reap returns exactly one completion per submitted SQE, even if the completion ring overflows: the
//	      kernel keeps the excess and Reap fetches it.
//	UR-2  Wait occupies neither a thread nor a Go processor. (by construction)
//	UR-3  One goroutine at a time may submit (Push, Submit, Withdraw) while another reaps (Wait, Reap). The two
//	      sides share no mutable field. (by construction)
//	UR-4  The thread of a Submitter runs no other goroutine until it is closed. (by construction)
//
// The kernel posts a completion from the thread that submitted the operation, and cancels unstarted operations if that
// thread exits. Go may reuse a thread for any goroutine, and while that sleeps uninterruptibly, as on a hung file
// system, the thread's completions wait. A program that makes such calls must submit through a Submitter.
//
// The package does not interpret operations, keep buffers alive or retry. Nothing may be in flight when a ring is
// closed.
//
// Start reading at ring.go, then submit.go and reap.go.
package ring
