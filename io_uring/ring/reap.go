package ring

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/highwater-log/highwater/io_uring/sys"
	"golang.org/x/sys/unix"
)

// Wait parks the goroutine until a completion is available or Wake is called.
//
// It never reads the eventfd, which saves a system call. The netpoller is notified of every increment, and the ring
// is checked after polling is armed, so no completion is missed.
func (r *Ring) Wait() error {
	if err := r.poll.Read(r.readyFunc); err != nil {
		return fmt.Errorf("wait for completions: %w", err)
	}
	return nil
}

// ready reports whether Wait should return: the ring has completions or has overflowed, or Wake was called.
func (r *Ring) ready(uintptr) bool {
	return atomic.LoadUint32(r.cqTail) != r.reaped.Load() || atomic.LoadUint32(r.sqFlags)&sys.FlagCQOverflow != 0 ||
		r.awake.Swap(false)
}

// Wake makes Wait return. It may be called by any goroutine.
func (r *Ring) Wake() error {
	r.awake.Store(true)
	var one [8]byte
	binary.NativeEndian.PutUint64(one[:], 1)
	for {
		switch _, err := unix.Write(r.eventFD, one[:]); err {
		case nil, unix.EAGAIN: // EAGAIN: the counter is saturated, so the eventfd is readable
			return nil
		case unix.EINTR:
		default:
			return fmt.Errorf("signal the io_uring eventfd: %w", err)
		}
	}
}

// Reap calls each for every available completion and returns their number. It does not block, and makes a system call
// only after an overflow. Calls must not be concurrent.
func (r *Ring) Reap(each func(userData uint64, result int32)) (reaped int, err error) {
	for {
		tail, head := atomic.LoadUint32(r.cqTail), r.reaped.Load()
		for at := head; at != tail; at++ {
			e := &r.cqes[at&r.cqMask]
			each(e.UserData, e.Res)
			reaped++
		}
		if head != tail {
			r.reaped.Store(tail)
			atomic.StoreUint32(r.cqHead, tail)
		}
		if atomic.LoadUint32(r.sqFlags)&sys.FlagCQOverflow == 0 {
			return reaped, nil
		}
		// The ring overflowed and has space again. Have the kernel move the backlog into it.
		_, err := sys.Enter(r.fd, 0, 0, sys.EnterGetEvents)
		if err != nil && !errors.Is(err, unix.EINTR) && !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EBUSY) {
			return reaped, fmt.Errorf("fetch completions: %w", err)
		}
	}
}
