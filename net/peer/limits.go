package peer

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
)

// Limits holds the size limits and timeouts of a Client. Zero fields use their defaults.
type Limits struct {
	// MaxPending is the maximum number of unanswered requests. Further requests fail immediately. Default 64.
	MaxPending int
	// Response is the maximum response size, in bytes. Default 128 MiB.
	Response int
	// Dial is the connection timeout. Default 1 s.
	Dial event.Time
	// Timeout is how long a request may wait without any response bytes arriving. Default 2 s.
	Timeout event.Time
	// MinBackoff is the delay after the first failed connection attempt. It doubles up to MaxBackoff. Defaults 4 ms
	// and 128 ms.
	MinBackoff, MaxBackoff event.Time
	// Memory provides buffers for responses above 16 KiB. The default is the Go heap.
	Memory Memory
	// Unordered accepts responses in any order. Timeout then also limits how long the peer may keep one request while
	// it responds to others (NP-7).
	Unordered bool
}

// Memory is a shared pool of buffers for large responses. Take returns at least size uninitialized bytes. The Client
// calls Give when a response outgrows its buffer, and the driver calls it with an event's Data after processing the
// event. Buffers that are never returned must be garbage collected.
type Memory interface {
	Take(size int) []byte
	Give(b []byte)
}

func (l Limits) withDefaults() Limits {
	l.MaxPending = cmp.Or(l.MaxPending, 64)
	l.Response = cmp.Or(l.Response, 128<<20)
	l.Dial = cmp.Or(l.Dial, event.Second)
	l.Timeout = cmp.Or(l.Timeout, 2*event.Second)
	l.MinBackoff = cmp.Or(l.MinBackoff, 4*event.Millisecond)
	l.MaxBackoff = cmp.Or(l.MaxBackoff, 128*event.Millisecond)
	return l
}
