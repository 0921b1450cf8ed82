package world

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
	w := n.w
	s.remembered = slices.DeleteFunc(s.remembered, func(r failedRead) bool {
		forgotten := r.process.Node == n.id && (r.process.Incarnation != n.incarnation || n.now() >= r.until)
		if forgotten {
			r.waiver.Close(w.event)
		}
		return forgotten
	})
	if result, ok := ev.Body.(*event.ObjectResult); ok && s.failed[result] {
		delete(s.failed, result)
		s.remembered = append(s.remembered, failedRead{
			w.Process(n.id), n.now() + tier.FailureMemory, w.waive(waiver.StoreFault, n.scope(waiver.Remote)),
		})
	}
}

// failuresForgotten reports whether every read that a fault has failed is delivered, and forgotten by its broker. A
// request that was delayed during the faults can fail long after they have ended. The time is doubled because the
// broker counts it on its own clock, from when its shard gets the result. A final restart clears the failures at once.
func (s *objectStore) failuresForgotten(w *World) bool {
	return !w.plan.Header.NoFinalRestart || s.lastFailed == 0 || w.now >= s.lastFailed+2*tier.FailureMemory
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
func (w *World) Object(key string) []byte { return w.store.objects[key] }

// FoundEmptyAt returns when a successful listing last found no object with the given prefix, or 0 if none has.
func (w *World) FoundEmptyAt(prefix string) event.Time { return w.store.emptyAt[prefix] }

// requestObject schedules the effect and the result of a request.
func (n *node) requestObject(r *event.ObjectRequest) {
	w, s, t := n.w, &n.w.store, n.w.plan.Header.Tier
	s.count++
	if s.requests == nil {
		s.objects, s.requests, s.emptyAt = map[string][]byte{}, map[uint64]*objectCall{}, map[string]event.Time{}
		s.failed = map[*event.ObjectResult]bool{}
	}
	c := &objectCall{
		ObjectRequest: *r, result: event.ObjectResult{ID: r.ID}, incarnation: n.incarnation,
		draw: fault.NewRand(w.plan.Header.Seed, fault.StreamDelay, s.count|1<<61).Seq(),
	}
	if r.Op == event.ObjectPut {
		c.Data = slices.Clone(r.Data)
	}
	within := func(limit event.Time) event.Time { return 1 + event.Time(c.draw.Next()%uint64(limit)) }
	long := func() event.Time {
		return within(event.Time(c.draw.LogBetween(1, 30)*int(t.IntervalMs)) * event.Millisecond)
	}
	effect, reply := w.now+within(t.Latency), within(t.Latency)
	if c.has(w, t.Delays) {
		w.hit("world/object-delayed")
		effect += long()
	}
	reply += effect
	switch outage := w.phase == phaseChaos && t.InOutage(w.now); {
	case outage || c.has(w, t.Errors):
		c.result.Error, effect = "simulated error", event.Never
	case c.has(w, t.Ambiguous):
		c.result.Error = "simulated timeout"
		if c.draw.OneIn(2) {
			w.hit("world/object-late")
			effect += long()
		}
	case r.Op == event.ObjectPut && c.has(w, t.Lost):
		if t.LosesParts && r.Key != tier.OwnerKey && c.draw.OneIn(3) {
			c.lostBytes = len(c.Data) - len(c.Data)/2
			break
		}
		w.hit("world/object-lost")
		effect = event.Never
	case t.LosesParts && r.Op == event.ObjectGet && r.Key == tier.OwnerKey && c.has(w, t.Lost):
		c.result.Error, c.result.NotFound = "no such object", true
		effect = event.Never
	}
	if c.readsRecords() && c.result.Error != "" {
		s.lastFailed = max(s.lastFailed, reply)
	}
	s.requests[s.count], c.steps = c, 1
	w.schedule(item{at: reply, kind: dueObjectResult, a: s.count, node: n})
	if effect != event.Never {
		c.steps++
		if r.Op == event.ObjectPut || r.Op == event.ObjectDelete {
			s.writes++
		}
		w.schedule(item{at: effect, kind: dueObjectEffect, a: s.count, node: n})
	}
}

// readsRecords reports whether c reads an object that a consumer may need.
func (c *objectCall) readsRecords() bool { return c.Op == event.ObjectGet && c.Key != tier.OwnerKey }

// has reports whether c has a fault that hits one in n requests.
func (c *objectCall) has(w *World, n int) bool {
	return w.phase == phaseChaos && n > 0 && c.draw.OneIn(n)
}

func (n *node) dispatchObject(x *item) {
	w := n.w
	c := w.store.requests[x.a]
	if n.awaitTransfer(c, x) {
		return
	}
	c.steps--
	if c.steps == 0 {
		delete(w.store.requests, x.a)
	}
	if x.kind == dueObjectEffect {
		if w.hooks.OnObject != nil {
			w.hooks.OnObject(w, n.id, &c.ObjectRequest)
		}
		w.store.apply(w, c)
		return
	}
	if !n.up || n.halted != 0 || n.incarnation != c.incarnation {
		return
	}
	result := event.ObjectResult{ID: c.ID, Error: c.result.Error, NotFound: c.result.NotFound}
	if result.Error == "" {
		result.N, result.Objects = copy(c.Data, c.read), c.result.Objects
	}
	corrupt := result.N > 0 && c.has(w, w.plan.Header.Tier.Corrupt)
	if c.readsRecords() && (corrupt || result.Error != "") {
		w.store.failed[&result] = true
		if corrupt {
			w.store.lastFailed = max(w.store.lastFailed, w.now)
		}
	}
	if corrupt {
		w.hit("world/object-corrupted")
		if at := c.draw.LogBetween(1, result.N) - 1; c.draw.OneIn(4) {
			result.N = at
		} else {
			c.Data[at] ^= 1 << c.draw.Below(8)
		}
	}
	n.workers[broker.WorkerOf(c.ID.Machine())].push(result.Completion())
}

func (s *objectStore) apply(w *World, c *objectCall) {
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
			s.emptyAt[c.Key] = w.now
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
