package wait

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// internalRequest marks the sequence number of a request that no client sent.
const internalRequest = 1 << 63

// Calls holds the requests that one state machine has sent, each with the continuation that receives its response.
// A request's ID names the state machine, so it is unique in the broker, and the worker can route a response from the
// network by it.
//
// Calls has no timeouts and no limit: the receiver of a request always responds, and the owner bounds how many it
// sends. A continuation may send, complete or cancel other calls.
type Calls struct {
	owner   event.Machine
	last    uint64                          // the last number that was used
	pending map[event.IOID]func(event.Body) // never iterated
}

// NewCalls returns an empty table for the given state machine.
func NewCalls(owner event.Machine) *Calls {
	return &Calls{owner: owner, pending: map[event.IOID]func(event.Body){}}
}

// Send sends req to a state machine of this broker. done receives the response, which must have type R, when the owner
// passes it to Complete in a later step.
func Send[R event.Body](c *Calls, out *event.Buf, to event.Machine, req event.Body, done func(R)) event.RequestID {
	id := c.Expect(func(body event.Body) {
		reply, ok := body.(R)
		if !ok {
			invariant.Violated("W-4: %s received %T from %s, but expects %T", c.owner, body, to, reply)
		}
		done(reply)
	})
	requestID := event.RequestID{Seq: internalRequest | uint64(id)}
	out.SendMachine(to, requestID, req)
	return requestID
}

// Expect registers a request that the owner then sends over the network, with the result as the ID for
// event.Buf.SendRequest. done receives the body of the response, which is nil if the connection has failed.
func (c *Calls) Expect(done func(event.Body)) event.IOID {
	id := event.NewIOID(c.owner, c.NextNumber())
	c.pending[id] = done
	return id
}

// NextNumber returns a number that is higher than all earlier ones, starting at 1. Requests are numbered by the same
// counter. The owner may use it to identify its other objects.
func (c *Calls) NextNumber() uint64 {
	c.last++
	return c.last
}

// Complete ends a call and passes the response to its continuation. The call must be pending (W-4).
func (c *Calls) Complete(id event.RequestID, reply event.Body) {
	done := c.pending[callKey(id)]
	if done == nil {
		invariant.Violated("W-4: %s received %T for request %s, which is not pending", c.owner, reply, id)
	}
	delete(c.pending, callKey(id))
	done(reply)
}

// Notify passes one of many responses to the continuation of a call, which stays pending until Cancel. It ignores a
// response that arrives after that.
func (c *Calls) Notify(id event.RequestID, reply event.Body) {
	if done := c.pending[callKey(id)]; done != nil {
		done(reply)
	}
}

// Cancel ends a call whose responses are passed to Notify.
func (c *Calls) Cancel(id event.RequestID) { delete(c.pending, callKey(id)) }

// Len returns the number of pending calls.
func (c *Calls) Len() int { return len(c.pending) }

func callKey(id event.RequestID) event.IOID { return event.IOID(id.Seq &^ internalRequest) }
