package ring

import (
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/io_uring/sys"
	"golang.org/x/sys/unix"
)

// resubmitDelay is the delay before resubmitting when the kernel is short of resources.
const resubmitDelay = time.Millisecond

// submitterSlice is the shortest time slice that Linux allows. Every operation waits for the submitter twice, to start
// and to complete, so on a busy host the submitter should not wait for another thread's slice to end.
const submitterSlice = 100 * time.Microsecond

// Submitter is a thread that does nothing but submit the SQEs of one ring (UR-4). While a ring has a Submitter, its
// own Submit must not be called.
type Submitter struct {
	ring     *Ring
	doorbell int
	failure  atomic.Pointer[error]
	closing  chan struct{}
	closed   chan struct{}
}

// NewSubmitter starts the thread for r.
func NewSubmitter(r *Ring) (*Submitter, error) {
	doorbell, err := sys.Doorbell()
	if err != nil {
		return nil, fmt.Errorf("eventfd: %w", err)
	}
	s := &Submitter{ring: r, doorbell: doorbell, closing: make(chan struct{}), closed: make(chan struct{})}
	go s.run()
	return s, nil
}

func (s *Submitter) run() {
	defer close(s.closed)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	sys.SetTimeSlice(submitterSlice)
	defer sys.SetTimeSlice(0)
	for {
		switch err := sys.SubmitLoop(s.ring.fd, s.doorbell, s.ring.sqHead, s.ring.sqTail); {
		case err == nil:
			return
		case errors.Is(err, unix.EINTR), errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EBUSY):
			time.Sleep(resubmitDelay)
		default:
			s.failure.Store(&err)
			_ = s.ring.Wake() // otherwise the next Submit reports the failure
			<-s.closing       // operations in flight still need this thread
			return
		}
	}
}

// Submit passes the pushed SQEs to the thread, and does not wait for it. An error means that the kernel has rejected
// a submission, which also makes Ring.Wait return. The thread then submits no more, and Ring.Withdraw is safe.
func (s *Submitter) Submit() error {
	if err := s.failure.Load(); err != nil {
		return *err
	}
	if r := s.ring; atomic.LoadUint32(r.sqTail) != r.pushed {
		atomic.StoreUint32(r.sqTail, r.pushed)
		_ = sys.Notify(s.doorbell, 1) // fails only for a closed descriptor
	}
	return nil
}

// Close stops the thread. No operation may be in flight.
func (s *Submitter) Close() error {
	close(s.closing)
	if err := sys.Notify(s.doorbell, sys.StopSubmitting); err != nil {
		return fmt.Errorf("stop the io_uring submitter: %w", err)
	}
	<-s.closed
	return unix.Close(s.doorbell)
}
