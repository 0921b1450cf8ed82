package load

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// A Run is a set of producers or consumers whose setup is complete, so that Do measures only the load.
type Run struct {
	plan    *Plan
	workers []worker
}

// worker is one connection, or one client, of a run.
type worker interface {
	setWindow(w Window) // called before run
	run(ctx context.Context) error
	progress() (bytes, records int64)
	// pollState reports whether a response is outstanding and how many have arrived, for stall detection.
	pollState() (awaited bool, done int64)
	collect(r *Result)
	close() error
}

// NewProducers connects raw producers and encodes their batches. The caller must close the Run.
func NewProducers(ctx context.Context, plan *Plan) (*Run, error) {
	r := &Run{plan: plan}
	for i := range plan.Producers {
		p, err := newProducer(ctx, plan, i)
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		r.workers = append(r.workers, p)
	}
	return r, nil
}

func (p *producer) pollState() (awaited bool, done int64) {
	return p.acked.Load() < p.sent.Load(), p.acked.Load()
}
func (p *producer) close() error { return p.conn.Close() }

// Progress returns the value bytes and records acknowledged or consumed so far. It may be called during Do.
func (r *Run) Progress() (bytes, records int64) {
	for _, w := range r.workers {
		b, n := w.progress()
		bytes, records = bytes+b, records+n
	}
	return bytes, records
}

// Do runs the load and returns the measurements for window. It fails if ctx is done, a worker fails, or no response
// arrives within Plan.Timeout (os.ErrDeadlineExceeded).
func (r *Run) Do(ctx context.Context, window Window) (*Result, error) {
	for _, w := range r.workers {
		w.setWindow(window)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var group, watching sync.WaitGroup
	for _, w := range r.workers {
		group.Go(func() {
			if err := w.run(ctx); err != nil {
				cancel(err)
			}
		})
	}
	watched, stop := context.WithCancel(ctx)
	watching.Go(func() { r.detectStall(watched, cancel) })
	group.Wait()
	stop()
	watching.Wait()
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	window.End = min(window.End, Now()) // the run may finish before the window does
	result := &Result{Seconds: float64(window.End-window.Begin) / 1e9}
	for _, w := range r.workers {
		w.collect(result)
	}
	return result, nil
}

// detectStall cancels the run if a worker waits longer than Plan.Timeout for a response.
func (r *Run) detectStall(ctx context.Context, cancel context.CancelCauseFunc) {
	type state struct {
		done  int64
		since time.Time
	}
	states := make([]state, len(r.workers))
	tick := time.NewTicker(max(10*time.Millisecond, min(time.Second, r.plan.Timeout/4)))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		for i, w := range r.workers {
			awaited, done := w.pollState()
			if s := &states[i]; !awaited || s.since.IsZero() || done != s.done {
				*s = state{done, time.Now()}
			} else if time.Since(s.since) > r.plan.Timeout {
				cancel(fmt.Errorf("no response within %s: %w", r.plan.Timeout, os.ErrDeadlineExceeded))
				return
			}
		}
	}
}

// End confirms that the broker has received the raw producers' requests. If mark is set, it also appends an end
// marker to every chain, which verification requires.
func (r *Run) End(ctx context.Context, mark bool) error {
	for _, w := range r.workers {
		var err error
		switch p := w.(type) {
		case *producer:
			if err = p.confirmDelivery(); err == nil && mark {
				err = p.writeEndMarkers()
			}
		case *kgoProducer:
			if mark {
				err = p.writeEndMarkers(ctx)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Close closes all connections.
func (r *Run) Close() error {
	var closing sync.WaitGroup // Each member of a group may wait for a broker.
	failed := make([]error, len(r.workers))
	for i, w := range r.workers {
		closing.Go(func() { failed[i] = w.close() })
	}
	closing.Wait()
	return errors.Join(failed...)
}
