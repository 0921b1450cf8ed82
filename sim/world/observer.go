package world

import "github.com/highwater-log/highwater/core/event"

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

// observerPair passes each call to first and then to second.
type observerPair struct{ first, second event.Observer }

func chainObservers(first, second event.Observer) event.Observer {
	if first == nil {
		return second
	} else if second == nil {
		return first
	}
	return &observerPair{first, second}
}

// Stepped implements event.Observer.
func (o *observerPair) Stepped(ev *event.Event, effects []event.Effect) {
	o.first.Stepped(ev, effects)
	o.second.Stepped(ev, effects)
}

// Appending implements event.Observer.
func (o *observerPair) Appending(tp event.TP, batch []byte) {
	o.first.Appending(tp, batch)
	o.second.Appending(tp, batch)
}

// Trimming implements event.Observer.
func (o *observerPair) Trimming(tp event.TP, start int64) {
	o.first.Trimming(tp, start)
	o.second.Trimming(tp, start)
}

// Expiring implements event.Observer.
func (o *observerPair) Expiring(tp event.TP, start int64) {
	o.first.Expiring(tp, start)
	o.second.Expiring(tp, start)
}

// Applying implements event.Observer.
func (o *observerPair) Applying(batch []byte) {
	o.first.Applying(batch)
	o.second.Applying(batch)
}

// Saved implements event.Observer.
func (o *observerPair) Saved(store event.Machine, state any) {
	o.first.Saved(store, state)
	o.second.Saved(store, state)
}
