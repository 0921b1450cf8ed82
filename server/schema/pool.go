package schema

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/fair"
)

// longWait is the wait for a Pool that counts as a shortage.
const longWait = 5 * time.Second

// Pool is a weighted semaphore for work that ends by itself. A principal holds at most its share (package fair), and
// waiting principals take turns, so a long queue of one does not delay the others. It is safe for concurrent use.
type Pool struct {
	share  func() fair.Share
	report func(fair.Shortage)

	mu     sync.Mutex
	held   fair.Pool
	queues map[string][]*waiter // by principal; bounded by the callers' connections
	turns  []string             // the keys of queues, next first
}

type waiter struct {
	n        int64
	admitted chan struct{}
}

// NewPool returns a Pool of limit units. share returns the current share, and report is told of each wait that lasts
// for 5 s. Both may be nil.
func NewPool(limit int64, share func() fair.Share, report func(fair.Shortage)) *Pool {
	if share == nil {
		share = func() fair.Share { return fair.Whole }
	}
	return &Pool{share: share, report: report, held: fair.Pool{Limit: limit}, queues: map[string][]*waiter{}}
}

// Most returns what principal may hold of an empty pool.
func (p *Pool) Most(principal string) int64 { return p.share().Room(principal, p.held.Limit, 0, 0) }

// Acquire waits until principal may take n units, which must not exceed Most. If ctx ends first, it takes nothing and
// returns the error of ctx.
func (p *Pool) Acquire(ctx context.Context, principal string, n int64) error {
	w := p.enqueue(principal, n)
	select {
	case <-w.admitted:
		return nil
	default:
	}
	for late := time.After(longWait); ; {
		select {
		case <-w.admitted:
			return nil
		case <-late:
			p.reportShortage(principal)
		case <-ctx.Done():
			p.cancel(principal, w)
			return ctx.Err()
		}
	}
}

// Release returns units that Acquire took.
func (p *Pool) Release(principal string, n int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held.Add(principal, -n)
	p.admit()
}

func (p *Pool) enqueue(principal string, n int64) *waiter {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := &waiter{n, make(chan struct{})}
	if p.queues[principal] == nil {
		p.turns = append(p.turns, principal)
	}
	p.queues[principal] = append(p.queues[principal], w)
	p.admit()
	return w
}

func (p *Pool) cancel(principal string, w *waiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.queues[principal], w); i >= 0 {
		p.dequeue(principal, i)
	} else {
		p.held.Add(principal, -w.n)
	}
	p.admit()
}

func (p *Pool) dequeue(principal string, i int) {
	p.queues[principal] = slices.Delete(p.queues[principal], i, i+1)
	if len(p.queues[principal]) == 0 {
		delete(p.queues, principal)
		p.turns = slices.DeleteFunc(p.turns, func(other string) bool { return other == principal })
	}
}

// admit passes over a principal that already holds some of the pool and has no room. One that holds nothing keeps its
// turn until the others have released enough, so that large work does not starve.
func (p *Pool) admit() {
	for i := 0; i < len(p.turns); {
		principal := p.turns[i]
		w := p.queues[principal][0]
		// An empty pool admits any work, because the share may have shrunk since the caller asked for Most.
		if p.held.Used() > 0 && w.n > p.held.Room(p.share(), principal) {
			if p.held.Held(principal) == 0 {
				return
			}
			i++
			continue
		}
		p.held.Add(principal, w.n)
		close(w.admitted)
		p.turns = append(slices.Delete(p.turns, i, i+1), principal)
		p.dequeue(principal, 0)
	}
}

func (p *Pool) reportShortage(principal string) {
	p.mu.Lock()
	p.held.RecordShortage(principal)
	shortage := p.held.Shortage
	p.mu.Unlock()
	if p.report != nil {
		p.report(shortage)
	}
}
