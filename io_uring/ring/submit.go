package ring

import (
	"sync/atomic"

	"github.com/highwater-log/highwater/io_uring/sys"
)

// Push returns the next free SQE, zeroed, or nil if the submission ring is full.
func (r *Ring) Push() *sys.SQE {
	if r.Pending() == len(r.sqes) {
		return nil
	}
	e := &r.sqes[r.pushed&r.sqMask]
	*e = sys.SQE{}
	r.pushed++
	return e
}

// Pending returns the number of pushed SQEs that the kernel has not consumed.
func (r *Ring) Pending() int { return int(r.pushed - atomic.LoadUint32(r.sqHead)) }

// Submit passes the pending SQEs to the kernel in one system call and returns how many it consumed, which may be
// fewer. It does not wait for completions. After EAGAIN or EBUSY, reap and retry.
func (r *Ring) Submit() (taken int, err error) {
	atomic.StoreUint32(r.sqTail, r.pushed)
	return sys.Enter(r.fd, uint32(r.Pending()), 0, 0)
}

// Withdraw removes the pending SQEs and calls each for them, oldest first. This is safe because the kernel reads SQEs
// only during a submission.
func (r *Ring) Withdraw(each func(userData uint64)) {
	head := atomic.LoadUint32(r.sqHead)
	for at := head; at != r.pushed; at++ {
		each(r.sqes[at&r.sqMask].UserData)
	}
	r.pushed = head
	atomic.StoreUint32(r.sqTail, head)
}
