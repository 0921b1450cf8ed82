package node

import "sync"

// runState is the readiness and halt state shared by all event loops of a broker.
type runState struct {
	ready chan struct{} // closed when every worker is ready
	halt  chan struct{} // closed when any worker halts; all loops then exit

	mu       sync.Mutex
	notReady int // workers that are not ready yet
	cause    *Halted
}

func newRunState(workers int) *runState {
	return &runState{ready: make(chan struct{}), halt: make(chan struct{}), notReady: workers}
}

// markReady records that one more worker is ready.
func (r *runState) markReady() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.notReady--
	if r.notReady == 0 {
		close(r.ready)
	}
}

// haltAll stops all loops. The first reason wins.
func (r *runState) haltAll(reason *Halted) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cause == nil {
		r.cause = reason
		close(r.halt)
	}
}

// isHalted reports whether any worker has halted.
func (r *runState) isHalted() bool {
	select {
	case <-r.halt:
		return true
	default:
		return false
	}
}

// reason returns why the broker halted, or nil if it is running.
func (r *runState) reason() *Halted {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cause
}
