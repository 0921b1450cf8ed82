package load

import (
	"encoding/binary"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
)

const (
	brokerTimeout = 30 * event.Second // the timeout in a Produce request
	clientTimeout = 40 * event.Second // after which a client closes the connection
	minBackoff    = 100 * event.Millisecond
	maxBackoff    = event.Second
	socketPoll    = 2 * event.Millisecond // how often a client tries a full socket
)

// client is what producers and consumers have in common.
type client struct {
	task      *task
	topic     string
	roundTrip event.Time
	conns     []*conn
}

// conn is a client's connection to one broker. It is opened on demand.
type conn struct {
	task       *task
	node       event.NodeID
	roundTrip  event.Time
	socket     *cluster.Conn // nil while disconnected
	calls      []call        // in flight, oldest first
	in         []byte        // the part of a response that has arrived
	turn       int           // the partition that comes first in the next request
	mutedUntil event.Time
}

// call is a request in flight.
type call struct {
	response kmsg.Response
	deadline event.Time
	done     func(ok bool)
}

// route is a client's knowledge of the leader of a partition.
type route struct {
	partition int32
	leader    *conn // nil if it must be looked up
	backoff   event.Time
	retryAt   event.Time
}

// fail makes the client look up the leader again after a back-off.
func (r *route) fail(now event.Time) {
	if now >= r.retryAt {
		r.backoff = min(max(2*r.backoff, minBackoff), maxBackoff)
		r.retryAt = now + r.backoff
	}
	r.leader = nil
}

// resolve looks up the leader of r, if that is due.
func (c *client) resolve(now event.Time, r *route) {
	if r.leader != nil || !c.task.reached(r.retryAt) {
		return
	}
	node := c.task.load.image.TopicNamed(c.topic).Partition(r.partition).Leader
	if node < 0 {
		r.fail(now)
		c.task.wakeAt(r.retryAt)
		return
	}
	for _, k := range c.conns {
		if k.node == node {
			r.leader = k
			return
		}
	}
	r.leader = &conn{task: c.task, node: node, roundTrip: c.roundTrip}
	c.conns = append(c.conns, r.leader)
}

func (c *client) stop() {
	c.task.stopped = true
	for _, k := range c.conns {
		if k.socket != nil {
			k.socket.Close()
		}
	}
}

// canSend reports whether the connection takes another request, of at most limit in flight.
func (k *conn) canSend(now event.Time, limit int) bool {
	if len(k.calls) >= limit || !k.task.reached(k.mutedUntil) {
		return false
	}
	if k.socket != nil && k.socket.Unsent() > 0 {
		k.task.wakeAt(now + socketPoll)
		return false
	}
	return true
}

// send sends a request. done is called once, when response is filled in or the connection has failed. The response is
// valid during that call.
func (k *conn) send(now event.Time, request kmsg.Request, response kmsg.Response, done func(ok bool)) {
	l := k.task.load
	if k.socket == nil {
		k.socket = l.cluster.Dial(int(k.node), k.task.wake)
		if k.socket == nil {
			done(false)
			k.task.wake()
			return
		}
		if k.roundTrip > 0 {
			k.socket.SetRoundTrip(k.roundTrip)
		}
	}
	l.scratch = new(kmsg.RequestFormatter).AppendRequest(l.scratch[:0], request, 0)
	k.socket.SendAll(l.scratch)
	response.SetVersion(request.GetVersion())
	k.calls = append(k.calls, call{response, now + clientTimeout, done})
	k.task.wakeAt(now + clientTimeout)
}

// receive completes the calls that have been answered or have failed.
func (k *conn) receive(now event.Time) {
	const prefix = 4
	if k.socket == nil {
		return
	}
	k.in = append(k.in, k.socket.ReceiveAll()...)
	for len(k.in) >= prefix {
		size := prefix + int(binary.BigEndian.Uint32(k.in))
		if len(k.in) < size {
			break
		}
		c := k.calls[0]
		k.calls = k.calls[1:]
		header := prefix + 4
		if c.response.IsFlexible() {
			header++ // It has no tagged fields.
		}
		if err := c.response.ReadFrom(k.in[header:size]); err != nil {
			panic(fmt.Sprintf("load: broker %d sent an invalid %T: %v", k.node, c.response, err))
		}
		throttleMs, _ := c.response.(kmsg.ThrottleResponse).Throttle()
		k.mutedUntil = max(k.mutedUntil, now+event.Time(throttleMs)*event.Millisecond)
		c.done(true)
		k.in = k.in[:copy(k.in, k.in[size:])]
	}
	if k.socket.Ended() || len(k.calls) > 0 && k.task.reached(k.calls[0].deadline) {
		k.socket.Close()
		for _, c := range k.calls {
			c.done(false)
		}
		k.socket, k.calls, k.in = nil, nil, nil
	}
}
