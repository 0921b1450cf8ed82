package world

import (
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// failure is how an operation under way will fail.
type failure struct {
	seed    uint64
	forgets bool      // a sync that nothing will try again
	keep    disk.Keep // what of it reached the disk all the same
}

// fail carries out an operation that fails.
func (n *node) fail(io event.IOID, x failure, ev *event.Event) {
	if x.forgets {
		n.failSyncs(io)
		if n.disk.FailSync(io, x.seed, x.keep, ev) {
			return
		}
	}
	n.disk.Fail(io, event.StatusIOError, x.seed, ev)
}

// failSyncs has every other sync fail that is under way when one does: what the disk forgets is theirs too, perhaps, and the kernel tells each who
// waits for it.
func (n *node) failSyncs(io event.IOID) {
	for i := range n.disk.Pending() {
		other, op := n.disk.PendingIO(i)
		if _, known := n.failing[other]; !known && other != io && (op == event.OpSyncFile || op == event.OpSyncFs) {
			n.failing[other] = failure{seed: uint64(other)}
		}
	}
}

// changes reports whether an operation leaves something on the disk: one that is dead does none.
func changes(op event.Op) bool {
	switch op {
	case event.OpReadFile, event.OpListDir, event.OpStatFile:
		return false
	}
	return true
}

// dying makes an operation fail that a dead disk was given.
func (n *node) dying(e *event.Effect) {
	if n.w.now < n.deadUntil && changes(e.Op) {
		n.failing[e.IO] = failure{seed: rand.Mix2(uint64(n.deadUntil), uint64(e.IO))}
	}
}

// flushing has a flush of the file system fail where one has failed before, or fails now: the kernel tells the error once, and drops what it
// could not write. The disk loops pass it on to every store that asks, and never say again that all is durable (IO-7).
func (n *node) flushing(e *event.Effect) {
	if e.Op != event.OpSyncFs {
		return
	}
	n.flushes = append(n.flushes, e.IO)
	if _, fails := n.failing[e.IO]; !fails && !n.unflushed {
		return
	}
	n.unflushed = true
	for _, io := range n.flushes {
		if _, known := n.failing[io]; !known {
			n.failing[io] = failure{seed: uint64(io)}
		}
	}
}

// freeze notices that a store takes no write any more, and has somebody restart the broker: at once, or after it was read from for a while.
func (n *node) freeze(s broker.Stats) {
	if !s.Shard.Store.ReadOnly && !s.Metadata.ReadOnly {
		return
	}
	n.frozen = true
	n.w.hit("world/disk-error-freezes")
	after := event.Time(rand.Mix2(n.w.event, uint64(n.life))%500) * event.Millisecond
	n.w.due(item{at: n.w.now + after, kind: dueRelief, a: uint64(n.life), node: n})
}

// reserveOf is how large a file each store keeps for a full file system, sometimes none. Where none ever is full there is no such file: it
// would do nothing.
func reserveOf(plan *fault.Plan) int64 {
	if !slices.ContainsFunc(plan.Faults, func(f fault.Fault) bool { return f.Do == fault.DoFull }) {
		return 0
	}
	return int64(rand.Mix2(plan.Header.Seed, rand.Label("reserve"))%8) * 4 * event.BlockSize
}

// fill leaves the file system so much room, for a while.
func (n *node) fill(f *fault.Fault) {
	n.disk.SetCapacity(n.disk.Used() + f.Room)
	n.fullUntil = max(n.fullUntil, n.w.now+f.For)
	n.w.due(item{at: n.fullUntil, kind: dueRoom, node: n})
}

// empty gives the file system its room again.
func (n *node) empty() {
	if n.w.now >= n.fullUntil {
		n.disk.SetCapacity(0)
	}
}

// stop asks the broker to end.
func (n *node) stop(f *fault.Fault) {
	if n.stopping || n.halted != 0 {
		return
	}
	n.stopping, n.rest = true, f.For
	n.pushAll(event.Event{Kind: event.KindStop})
}

// stopped is a broker that has done what it was asked to, and is started again later.
func (n *node) stopped() {
	n.w.hit("world/stopped-and-started-again")
	n.again(disk.Crash{}, n.rest)
}

// again ends the process, and starts another one after a while.
func (n *node) again(c disk.Crash, after event.Time) {
	n.end(c, false)
	n.w.due(item{at: n.w.now + after, kind: dueBoot, node: n})
}
