package router

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// A ShardWatch and a ShardRead come back inside the shard's response, and later fetches use their memory again
// (docs/internals/design/io.md#fetch-sessions). A message has one owner at a time: the router until it sends it, the
// shard until it responds, and then the router again. One that does not come back in time is left to the garbage
// collector.

const (
	// maxSpareMessages and maxSpareItems bound a messagePool, in messages and in their total capacity.
	maxSpareMessages = 64
	maxSpareItems    = 4096
	// spareItemSlack is the capacity that any fetch may hold beyond four times its need. A read can wait for long, so a
	// small one must not keep a large message.
	spareItemSlack = 64
)

// reusable is a pointer to a message that comes back to its sender.
type reusable[T any] interface {
	*T
	Reset(event.Lease)
	Capacity() int
	LeasedTo(event.RequestID) bool
}

// messagePool holds the messages of one type that the router owns.
type messagePool[T any, M reusable[T]] struct {
	unsent   []M // by shard; all are nil between steps
	spare    []M // the most recently used is last
	capacity int // of spare, in items
}

// to returns the unsent message of w to a shard, and starts one if there is none.
func (p *messagePool[T, M]) to(shard int, w *fetchWait) M {
	if p.unsent == nil {
		p.unsent = make([]M, len(w.shards))
	}
	if p.unsent[shard] == nil {
		p.unsent[shard] = p.takeSpare(len(w.items))
		p.unsent[shard].Reset(event.Lease{Request: w.requestID})
	}
	return p.unsent[shard]
}

// takeSpare returns a message for at most that many items.
func (p *messagePool[T, M]) takeSpare(items int) M {
	for i, m := range slices.Backward(p.spare) {
		if m.Capacity() <= 4*items+spareItemSlack {
			p.spare = slices.Delete(p.spare, i, i+1)
			p.capacity -= m.Capacity()
			return m
		}
	}
	return new(T)
}

// takeUnsent removes and returns the message to a shard, or nil. The caller must send it.
func (p *messagePool[T, M]) takeUnsent(shard int) M {
	if p.unsent == nil {
		return nil
	}
	m := p.unsent[shard]
	p.unsent[shard] = nil
	return m
}

// put takes back a message that has come back in the response to request t. The caller must not use it again.
func (p *messagePool[T, M]) put(m M, t event.RequestID) {
	if !m.LeasedTo(t) {
		invariant.Violated("F-6: request %s has returned a %T that it does not own", t, m)
	}
	m.Reset(event.Lease{Ended: true})
	if m.Capacity() > maxSpareItems {
		return
	}
	p.spare = append(p.spare, m)
	p.capacity += m.Capacity()
	for len(p.spare) > maxSpareMessages || p.capacity > maxSpareItems {
		p.capacity -= p.spare[0].Capacity()
		p.spare = slices.Delete(p.spare, 0, 1)
	}
}
