package highwatertest

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
)

// ErrUnknownClient is wrapped by the error of [Cluster.Validate] for a client that has not connected yet.
var ErrUnknownClient = errors.New("unknown client")

const (
	// maxClients is the number of client names after which all count as known.
	maxClients = 1000
	// maxLingering bounds the closed connections whose last bytes a fault holds back. Older ones lose them.
	maxLingering = 1000
)

// network connects the clients to the simulation, in an order that does not depend on the Go scheduler.
//
// Goroutines that write at the same instant of virtual time do so in any order. So the network collects what they
// write, and passes it on sorted when time has advanced, which in a bubble means that all of them have blocked. In the
// other direction, it wakes the reader of only one connection at each instant.
type network struct {
	cluster *Cluster
	clients []string // sorted
	conns   []*conn  // those that are open, or still have bytes to deliver

	written   []*conn    // have bytes or a close for the simulation
	writtenAt event.Time // of the first of those
	arrived   []*conn    // have bytes or an end for their readers, in order of arrival
	wokenAt   event.Time // when a reader was last woken
}

func (n *network) addClient(name string) {
	if i, known := slices.BinarySearch(n.clients, name); !known && len(n.clients) < maxClients {
		n.clients = slices.Insert(n.clients, i, name)
	}
}

// checkClient returns an error unless the name or pattern matches a client that has connected.
func (n *network) checkClient(pattern string) error {
	switch {
	case len(n.clients) == maxClients,
		slices.ContainsFunc(n.clients, func(name string) bool { return matchesClient(pattern, name) }):
		return nil
	case len(n.clients) == 0:
		return fmt.Errorf("%w %q: no client has connected", ErrUnknownClient, pattern)
	}
	return fmt.Errorf("%w %q: use one of %s", ErrUnknownClient, pattern, strings.Join(n.clients, ", "))
}

func (n *network) checkClientsOf(f Fault) error {
	if f.target.isClient() {
		if err := n.checkClient(f.target.name); err != nil {
			return err
		}
	}
	if f.from != "" {
		return n.checkClient(f.from)
	}
	return nil
}

// noteWritten schedules a flush of k.
func (n *network) noteWritten(k *conn) {
	if len(n.written) == 0 {
		n.writtenAt = n.cluster.sim.Now()
	}
	if !k.written {
		k.written = true
		n.written = append(n.written, k)
	}
}

// flush passes to the simulation what the clients wrote before now.
func (n *network) flush(now event.Time) {
	if len(n.written) == 0 || now <= n.writtenAt {
		return
	}
	written := n.written
	n.written = nil
	slices.SortStableFunc(written, func(a, b *conn) int {
		return cmp.Or(cmp.Compare(a.client, b.client), cmp.Compare(a.broker, b.broker), bytes.Compare(a.out, b.out))
	})
	for _, k := range written {
		k.written = false
		n.transmit(k)
	}
	n.writtenAt = now // for the connections whose buffers were full
	n.forgetEnded()
}

// transmit fires the faults that the new requests of k trigger, and then sends as much as they allow.
func (n *network) transmit(k *conn) {
	c := n.cluster
	k.requests.scan(k.out[k.scanned:], func(api kmsg.Key, correlation uint32, clientID []byte) {
		k.exchanges.onWritten(api, correlation)
		if !k.named {
			k.client, k.named = string(clientID), true
			n.addClient(k.client)
		}
		c.faults.occurred(Request(api), k)
	})
	k.scanned = len(k.out)
	if c.faults.next <= c.sim.Now() {
		c.faults.poll()
	}
	if k.end == nil && len(k.out) > 0 && !k.cut {
		n.connect(k)
	}
	if k.isEnded() {
		k.out, k.scanned = nil, 0
		return
	}
	if k.conditions.paused {
		return
	}
	if len(k.out) > 0 {
		k.out = k.out[:copy(k.out, k.out[k.end.Send(k.out):])]
		k.scanned = len(k.out)
	}
	if k.writing {
		k.changed.Broadcast()
	}
	if len(k.out) > 0 {
		n.noteWritten(k)
	} else if k.closed {
		k.disconnect()
	}
}

// connect opens the simulated connection of k, which has written its first bytes.
func (n *network) connect(k *conn) {
	k.conditions = n.cluster.faults.conditionsOf(k)
	if !k.conditions.refused {
		k.end = n.cluster.sim.Dial(k.broker, func() { n.noteArrived(k) })
	}
	if k.end == nil {
		k.disconnect()
		return
	}
	k.end.Intercept((*interceptor)(k))
	k.shape()
}

func (n *network) noteArrived(k *conn) {
	if !k.arrived && !k.closed {
		k.arrived = true
		n.arrived = append(n.arrived, k)
	}
}

// wakeReader lets one connection read what has arrived, unless another was woken at the same instant.
func (n *network) wakeReader(now event.Time) {
	if len(n.arrived) == 0 || now <= n.wokenAt {
		return
	}
	k := n.arrived[0]
	n.arrived, n.wokenAt = slices.Delete(n.arrived, 0, 1), now
	k.arrived = false
	k.changed.Broadcast()
}

// applyFaults brings all connections in line with the faults that are in effect.
func (n *network) applyFaults() {
	for _, k := range n.conns {
		old := k.conditions
		k.conditions = n.cluster.faults.conditionsOf(k)
		if k.conditions == old {
			continue
		}
		if k.conditions.throttle == 0 {
			k.mutedUntil = 0
		}
		k.shape()
		if old.paused {
			n.noteWritten(k)
			n.noteArrived(k)
		}
	}
}

// disconnect ends the connections that match.
func (n *network) disconnect(matches func(*conn) bool) {
	for _, k := range n.conns {
		if matches(k) {
			k.disconnect()
		}
	}
}

// forgetEnded drops the connections that no fault can affect any more.
func (n *network) forgetEnded() {
	lingering := 0
	for i, k := range slices.Backward(n.conns) {
		if !k.isEnded() {
			continue
		}
		lingers := k.conditions.blocked && k.end != nil || k.conditions.paused && !k.closed
		if lingers && lingering < maxLingering {
			lingering++
		} else {
			k.conditions.paused = false
			n.conns[i] = nil
		}
	}
	n.conns = slices.DeleteFunc(n.conns, func(k *conn) bool { return k == nil })
}

// close ends all connections, and wakes their readers and writers.
func (n *network) close() {
	n.disconnect(func(*conn) bool { return true })
	for _, k := range slices.Concat(n.conns, n.arrived) {
		k.arrived = false
		k.changed.Broadcast()
	}
	n.arrived = nil
}

// requestScanner finds the request headers in the bytes that a client writes.
type requestScanner struct {
	header []byte // the start of the current request, until it includes the client ID
	skip   int    // bytes of the current request after those
}

// fixedHeader is the size of the length, API key, version, correlation ID and length of the client ID.
const fixedHeader = 14

// scan calls found for each header that p completes. The broker disconnects a client that sends anything else.
func (s *requestScanner) scan(p []byte, found func(api kmsg.Key, correlation uint32, clientID []byte)) {
	for len(p) > 0 {
		if s.skip > 0 {
			n := min(s.skip, len(p))
			s.skip, p = s.skip-n, p[n:]
			continue
		}
		n := min(s.headerSize()-len(s.header), len(p))
		s.header, p = append(s.header, p[:n]...), p[n:]
		if len(s.header) == s.headerSize() {
			api := kmsg.Key(binary.BigEndian.Uint16(s.header[4:]))
			found(api, binary.BigEndian.Uint32(s.header[8:]), s.header[fixedHeader:])
			s.skip, s.header = 4+int(binary.BigEndian.Uint32(s.header))-len(s.header), s.header[:0]
		}
	}
}

// headerSize returns the size of the current header, as far as it is known.
func (s *requestScanner) headerSize() int {
	if len(s.header) < fixedHeader {
		return fixedHeader
	}
	return fixedHeader + max(0, int(int16(binary.BigEndian.Uint16(s.header[fixedHeader-2:]))))
}

// interceptor is a conn as a cluster.Interceptor. It applies the faults that act on requests, and fills the timeline.
type interceptor conn

// OnRequest implements cluster.Interceptor.
func (i *interceptor) OnRequest(call cluster.Call) event.Body {
	k, api := (*conn)(i), kmsg.Key(call.API)
	c, e := k.cluster, k.exchanges.advance(api, stageWritten)
	if !isFetch(api) {
		c.history.countCall(k, call, nil)
	}
	j := c.faults.claim(k, func(j *injection) bool {
		return j.kind == kindError && j.api == api && !j.failure.replacesResponse(api) && j.failure.allows(call)
	})
	if j == nil {
		c.history.onRequest(k, call, e)
		return nil
	}
	if e != nil {
		e.stage = stageAnswered
	}
	k.answering = e
	defer func() { k.answering = nil }()
	c.history.onInjectedError(k, call, j.failure)
	return j.failure.response(call, nil)
}

// OnResponse implements cluster.Interceptor.
func (i *interceptor) OnResponse(call cluster.Call, reply event.Body) (_ event.Body, throttleMs int32) {
	k, api := (*conn)(i), kmsg.Key(call.API)
	c, empty := k.cluster, api != kmsg.ShareAcknowledge && isEmptyFetch(reply)
	k.answering = k.exchanges.advance(api, stageExecuting)
	defer func() { k.answering = nil }()
	if isFetch(api) && !empty {
		c.history.countCall(k, call, reply)
	}
	j := c.faults.claim(k, func(j *injection) bool {
		return j.api == api && (j.kind == kindDrop ||
			j.failure.replacesResponse(api) && j.failure.allows(call) && !empty &&
				cluster.FirstError(reply) == event.CodeNone)
	})
	if j == nil || api != kmsg.Fetch {
		c.history.onResponse(k, call, reply)
	}
	if !empty {
		c.faults.occurred(Response(api), k)
	}
	switch {
	case j != nil && j.kind == kindDrop:
		k.answering = nil // the entry says that there is no response
		c.history.onDropped(k, api)
		return nil, 0
	case j != nil:
		c.history.onInjectedError(k, call, j.failure)
		reply = j.failure.response(call, reply)
	}
	if d := k.conditions.throttle; d > 0 && (api == kmsg.Produce || api == kmsg.Fetch) {
		k.mutedUntil = c.sim.Now() + d
		k.shape()
		return reply, int32(d / event.Millisecond)
	}
	return reply, 0
}

// OnDecided implements cluster.Interceptor.
func (i *interceptor) OnDecided(key, version int16, frame []byte, whole bool) {
	k, api := (*conn)(i), kmsg.Key(key)
	if whole {
		k.answering = k.exchanges.advance(api, stageWritten)
		if k.answering != nil {
			k.answering.stage = stageAnswered
		}
		defer func() { k.answering = nil }()
	}
	k.cluster.history.onDecided(k, api, version, frame)
}

// OnInvalid implements cluster.Interceptor.
func (i *interceptor) OnInvalid(reason string) {
	k := (*conn)(i)
	k.cluster.history.note(k, EntryError, nil, "is disconnected, because its request is malformed: %s", reason)
}

// isEmptyFetch reports whether reply is a response of Fetch or ShareFetch without records.
func isEmptyFetch(reply event.Body) bool {
	switch resp := reply.(type) {
	case *event.FetchReply:
		return !slices.ContainsFunc(resp.Partitions, func(p event.FetchPartitionReply) bool { return p.Bytes() > 0 })
	case *event.ShareFetchReply:
		return resp.Bytes() == 0
	}
	return false
}
