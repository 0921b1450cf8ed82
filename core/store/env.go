package store

import "github.com/highwater-log/highwater/core/event"

// env is the context that every component embeds. Components only read it; the Store updates it.
type env struct {
	cfg           Config
	state         State
	now           event.Time // time of the event being handled
	stopRequested bool
}
