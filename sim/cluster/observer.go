package cluster

import (
	"github.com/highwater-log/highwater/core/controller/active"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
)

// NopObserver is an event.Observer that does nothing. A checker embeds it and overrides the methods that it needs.
type NopObserver struct{}

// Stepped implements event.Observer.
func (NopObserver) Stepped(*event.Event, []event.Effect) {}

// Appending implements event.Observer.
func (NopObserver) Appending(event.TP, []byte) {}

// Trimming implements event.Observer.
func (NopObserver) Trimming(event.TP, int64) {}

// Expiring implements event.Observer.
func (NopObserver) Expiring(event.TP, int64) {}

// Applying implements event.Observer.
func (NopObserver) Applying([]byte) {}

// Saved implements event.Observer.
func (NopObserver) Saved(event.Machine, any) {}

// observerList passes each call to its observers in order.
type observerList []event.Observer

func chainObservers(first, second event.Observer) event.Observer {
	if first == nil {
		return second
	} else if second == nil {
		return first
	}
	var all observerList
	for _, o := range []event.Observer{first, second} {
		if list, ok := o.(*observerList); ok {
			all = append(all, *list...)
		} else {
			all = append(all, o)
		}
	}
	return &all
}

// Stepped implements event.Observer.
func (l *observerList) Stepped(ev *event.Event, effects []event.Effect) {
	for _, o := range *l {
		o.Stepped(ev, effects)
	}
}

// Appending implements event.Observer.
func (l *observerList) Appending(tp event.TP, batch []byte) {
	for _, o := range *l {
		o.Appending(tp, batch)
	}
}

// Trimming implements event.Observer.
func (l *observerList) Trimming(tp event.TP, start int64) {
	for _, o := range *l {
		o.Trimming(tp, start)
	}
}

// Expiring implements event.Observer.
func (l *observerList) Expiring(tp event.TP, start int64) {
	for _, o := range *l {
		o.Expiring(tp, start)
	}
}

// Applying implements event.Observer.
func (l *observerList) Applying(batch []byte) {
	for _, o := range *l {
		o.Applying(batch)
	}
}

// Decided implements active.DecisionObserver.
func (l *observerList) Decided(im *metadata.Image, request event.Body, records []metadata.Record, reply event.Body) {
	for _, o := range *l {
		if decisions, ok := o.(active.DecisionObserver); ok {
			decisions.Decided(im, request, records, reply)
		}
	}
}

// Saved implements event.Observer.
func (l *observerList) Saved(store event.Machine, state any) {
	for _, o := range *l {
		o.Saved(store, state)
	}
}

// futureFilter hides the changes to the future replicas of a shard, because the checkers know one replica of a
// partition for each node. They check the new copy when it replaces the old one.
type futureFilter struct {
	observerList
	shard *shard.Shard
}

// Appending implements event.Observer.
func (f *futureFilter) Appending(tp event.TP, batch []byte) {
	if _, future := f.shard.Future(tp); !future {
		f.observerList.Appending(tp, batch)
	}
}

// Trimming implements event.Observer.
func (f *futureFilter) Trimming(tp event.TP, start int64) {
	if _, future := f.shard.Future(tp); !future {
		f.observerList.Trimming(tp, start)
	}
}
