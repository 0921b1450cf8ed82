package cluster

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/resource"
	"github.com/highwater-log/highwater/sim/waiver"
)

// objectStore simulates the object store that all brokers share. A request takes effect and is answered at different
// times, in either order, and takes effect even if its sender has crashed.
type objectStore struct {
	objects  map[string][]byte
	keys     []string               // sorted
	requests map[uint64]*objectCall // by number, until both steps have happened; never iterated
	count    uint64
	writes   int                   // puts and deletes that have yet to take effect
	emptyAt  map[string]event.Time // by prefix; see FoundEmptyAt; never iterated

	failed     map[*event.ObjectResult]bool // of reads, until a shard has got them; never iterated
	remembered []failedRead
	lastFailed event.Time // when the last read that a fault has failed is delivered, possibly later; 0 if none
}

// failedRead is a read whose failure a broker may still report to clients.
type failedRead struct {
	process Process
	until   event.Time // on the broker's clock
	waiver  *waiver.Waiver
}

// waiveFailedReads is called for each step of a shard of n. It issues a waiver if ev is the result of a failed read,
// and closes those of the failures that n has forgotten.
func (s *objectStore) waiveFailedReads(n *node, ev *event.Event) {
	cl := n.cl
	s.remembered = slices.DeleteFunc(s.remembered, func(r failedRead) bool {
		forgotten := r.process.Node == n.id && (r.process.Incarnation != n.incarnation || n.now() >= r.until)
		if forgotten {
			r.waiver.Close(cl.event)
		}
		return forgotten
	})
	if result, ok := ev.Body.(*event.ObjectResult); ok && s.failed[result] {
		delete(s.failed, result)
		s.remembered = append(s.remembered, failedRead{
			cl.Process(n.id), n.now() + tier.FailureMemory, cl.waive(waiver.StoreFault, n.scope(waiver.Remote)),
		})
	}
}

// RemembersFailedReads reports whether a read that a fault has failed is undelivered, or its broker may still report
// the failure. A request that was delayed during the faults can fail long after they have ended. The time is doubled
// because the broker counts it on its own clock, from when its shard gets the result.
func (cl *Cluster) RemembersFailedReads() bool {
	return cl.store.lastFailed != 0 && cl.now < cl.store.lastFailed+2*tier.FailureMemory
}

// objectCall is a request in flight.
type objectCall struct {
	event.ObjectRequest // for a put, with a copy of the data
	result              event.ObjectResult
	incarnation         int
	read                []byte
	lostBytes           int // at the end of a put, which the store does not keep
	draw                *fault.Seq
	steps               int
	transfer            *resource.Transfer // nil until data crosses a finite link
}

// Object returns the content of an object, or nil. The caller must not modify it.
func (cl *Cluster) Object(key string) []byte { return cl.store.objects[key] }

// ObjectKeys returns the keys of all objects in order. The caller must not modify them.
func (cl *Cluster) ObjectKeys() []string { return cl.store.keys }

// ObjectWrites returns the number of puts and deletions that have yet to take effect.
func (cl *Cluster) ObjectWrites() int { return cl.store.writes }

// FoundEmptyAt returns when a successful listing last found no object with the given prefix, or 0 if none has.
func (cl *Cluster) FoundEmptyAt(prefix string) event.Time { return cl.store.emptyAt[prefix] }

// requestObject schedules the effect and the result of a request.
func (n *node) requestObject(r *event.ObjectRequest) {
	cl, s, t := n.cl, &n.cl.store, n.cl.cfg.ObjectStore
	s.count++
	if s.requests == nil {
		s.objects, s.requests, s.emptyAt = map[string][]byte{}, map[uint64]*objectCall{}, map[string]event.Time{}
		s.failed = map[*event.ObjectResult]bool{}
	}
	c := &objectCall{
		ObjectRequest: *r, result: event.ObjectResult{ID: r.ID}, incarnation: n.incarnation,
		draw: fault.NewRand(cl.cfg.Seed, fault.StreamDelay, s.count|1<<61).Seq(),
	}
	if r.Op == event.ObjectPut {
		c.Data = slices.Clone(r.Data)
	}
	within := func(limit event.Time) event.Time { return 1 + event.Time(c.draw.Next()%uint64(limit)) }
	long := func() event.Time {
		return within(event.Time(c.draw.LogBetween(1, 30)*int(t.IntervalMs)) * event.Millisecond)
	}
	effect, reply := cl.now+within(t.Latency), within(t.Latency)
	if c.has(cl, t.Delays) {
		cl.Hit("world/object-delayed")
		effect += long()
	}
	reply += effect
	switch outage := cl.phase == PhaseChaos && t.InOutage(cl.now); {
	case outage || c.has(cl, t.Errors):
		c.result.Error, effect = "simulated error", event.Never
	case c.has(cl, t.Ambiguous):
		c.result.Error = "simulated timeout"
		if c.draw.OneIn(2) {
			cl.Hit("world/object-late")
			effect += long()
		}
	case r.Op == event.ObjectPut && c.has(cl, t.Lost):
		if t.LosesParts && r.Key != tier.OwnerKey && c.draw.OneIn(3) {
			c.lostBytes = len(c.Data) - len(c.Data)/2
			break
		}
		cl.Hit("world/object-lost")
		effect = event.Never
	case t.LosesParts && r.Op == event.ObjectGet && r.Key == tier.OwnerKey && c.has(cl, t.Lost):
		c.result.Error, c.result.NotFound = "no such object", true
		effect = event.Never
	}
	if c.readsRecords() && c.result.Error != "" {
		s.lastFailed = max(s.lastFailed, reply)
	}
	s.requests[s.count], c.steps = c, 1
	cl.schedule(item{at: reply, kind: dueObjectResult, a: s.count, node: n})
	if effect != event.Never {
		c.steps++
		if r.Op == event.ObjectPut || r.Op == event.ObjectDelete {
			s.writes++
		}
		cl.schedule(item{at: effect, kind: dueObjectEffect, a: s.count, node: n})
	}
}

// readsRecords reports whether c reads an object that a consumer may need.
func (c *objectCall) readsRecords() bool { return c.Op == event.ObjectGet && c.Key != tier.OwnerKey }

// has reports whether c has a fault that hits one in n requests.
func (c *objectCall) has(cl *Cluster, n int) bool {
	return cl.phase == PhaseChaos && n > 0 && c.draw.OneIn(n)
}

func (n *node) dispatchObject(x *item) {
	cl := n.cl
	c := cl.store.requests[x.a]
	if n.awaitTransfer(c, x) {
		return
	}
	c.steps--
	if c.steps == 0 {
		delete(cl.store.requests, x.a)
	}
	if x.kind == dueObjectEffect {
		if cl.hooks.OnObject != nil {
			cl.hooks.OnObject(cl, n.id, &c.ObjectRequest)
		}
		cl.store.apply(cl, c)
		return
	}
	if !n.up || n.halted != 0 || n.incarnation != c.incarnation {
		return
	}
	result := event.ObjectResult{ID: c.ID, Error: c.result.Error, NotFound: c.result.NotFound}
	if result.Error == "" {
		result.N, result.Objects = copy(c.Data, c.read), c.result.Objects
	}
	corrupt := result.N > 0 && c.has(cl, cl.cfg.ObjectStore.Corrupt)
	if c.readsRecords() && (corrupt || result.Error != "") {
		cl.store.failed[&result] = true
		if corrupt {
			cl.store.lastFailed = max(cl.store.lastFailed, cl.now)
		}
	}
	if corrupt {
		cl.Hit("world/object-corrupted")
		if at := c.draw.LogBetween(1, result.N) - 1; c.draw.OneIn(4) {
			result.N = at
		} else {
			c.Data[at] ^= 1 << c.draw.Below(8)
		}
	}
	n.workers[broker.WorkerOf(c.ID.Machine())].push(result.Completion())
}

func (s *objectStore) apply(cl *Cluster, c *objectCall) {
	switch c.Op {
	case event.ObjectGet:
		if data, found := s.objects[c.Key]; found {
			c.read = data[min(int(c.Offset), len(data)):]
		} else if c.result.Error == "" {
			c.result.Error, c.result.NotFound = "no such object", true
		}
	case event.ObjectPut:
		s.writes--
		i, found := slices.BinarySearch(s.keys, c.Key)
		if !found {
			s.keys = slices.Insert(s.keys, i, c.Key)
		}
		if !found || !c.IfAbsent {
			s.objects[c.Key] = c.Data[:len(c.Data)-c.lostBytes]
		}
	case event.ObjectList:
		i, _ := slices.BinarySearch(s.keys, max(c.Key, c.After+"\x00"))
		for ; i < len(s.keys) && strings.HasPrefix(s.keys[i], c.Key) && len(c.result.Objects) < c.Limit; i++ {
			c.result.Objects = append(c.result.Objects,
				event.ObjectInfo{Key: s.keys[i], Size: int64(len(s.objects[s.keys[i]]))})
		}
		if c.result.Error == "" && c.After == "" && len(c.result.Objects) == 0 {
			s.emptyAt[c.Key] = cl.now
		}
	case event.ObjectDelete:
		s.writes--
		for _, key := range c.Keys {
			if i, found := slices.BinarySearch(s.keys, key); found {
				s.keys = slices.Delete(s.keys, i, i+1)
				delete(s.objects, key)
			}
		}
	}
}
