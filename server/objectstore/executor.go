package objectstore

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// maxRequests limits the requests of one kind that run at a time. The core's memory limits bound those that wait.
const maxRequests = 64

// Executor runs the OpObject effects of a broker.
type Executor struct {
	ctx     context.Context
	store   Store
	deliver func(event.Event)
	slots   [event.NumObjectOps]chan struct{}
	running sync.WaitGroup
}

// NewExecutor returns an Executor that calls deliver, on any goroutine, with the result of each request. Requests fail
// once ctx is done, or if store is nil.
func NewExecutor(ctx context.Context, store Store, deliver func(event.Event)) *Executor {
	x := &Executor{ctx: ctx, store: store, deliver: deliver}
	for op := range x.slots {
		x.slots[op] = make(chan struct{}, maxRequests)
	}
	return x
}

// Submit starts r without blocking.
func (x *Executor) Submit(r *event.ObjectRequest) {
	x.running.Go(func() {
		result := &event.ObjectResult{ID: r.ID}
		x.slots[r.Op] <- struct{}{}
		err := x.run(r, result)
		<-x.slots[r.Op]
		if err != nil {
			*result = event.ObjectResult{ID: r.ID, Error: err.Error(), NotFound: errors.Is(err, ErrNotFound)}
		}
		x.deliver(result.Completion())
	})
}

func (x *Executor) run(r *event.ObjectRequest, result *event.ObjectResult) (err error) {
	switch {
	case x.store == nil:
		err = errors.New("remote.storage.url is not set on this broker: set it and restart the broker")
	case r.Op == event.ObjectGet:
		result.N, err = x.store.Get(x.ctx, r.Key, r.Offset, r.Data)
	case r.Op == event.ObjectPut:
		err = x.store.Put(x.ctx, r.Key, r.Data, PutOptions{IfAbsent: r.IfAbsent, Spread: time.Duration(r.Spread)})
	case r.Op == event.ObjectList:
		result.Objects, err = x.store.List(x.ctx, r.Key, r.After, r.Limit)
	default:
		err = x.store.Delete(x.ctx, r.Keys)
	}
	return err
}

// Wait blocks until all requests have ended. Cancel the context first.
func (x *Executor) Wait() { x.running.Wait() }
