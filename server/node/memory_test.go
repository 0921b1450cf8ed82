package node

import (
	"sync"
	"testing"
	"time"
)

func TestBudget_PartialRequestsDoNotDeadlock(t *testing.T) {
	b := newBudget(10)
	b.acquire(10)
	var all sync.WaitGroup
	for range 5 {
		all.Go(func() {
			if !b.acquireMore(2, 20, time.Minute) || b.inUse() > 30 {
				t.Errorf("timed out, or more than one request exceeds the limit: %d bytes are held", b.inUse())
			}
			b.release(22)
		})
	}
	all.Wait()
}

func TestBudget_LongPollDoesNotBlockOversizedRequest(t *testing.T) {
	b := newBudget(100)
	b.acquire(1)
	if b.acquire(200); b.inUse() != 201 {
		t.Errorf("%d bytes are held, want 201", b.inUse())
	}
}
