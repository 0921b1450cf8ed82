package cluster

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/waiver"
)

// ioFailure describes how an in-flight disk operation will fail.
type ioFailure struct {
	seed      uint64
	status    event.Status // event.StatusOK stands for event.StatusIOError
	dropsData bool         // a failed sync drops the dirty data, so a retry will not write it
	keep      disk.Keep    // how much of that data reaches the disk anyway
}

// failIO completes an operation with an I/O error.
func (n *node) failIO(io event.IOID, x ioFailure, ev *event.Event) {
	if x.dropsData {
		n.failConcurrentSyncs(io)
		if n.disk.FailSync(io, x.seed, x.keep, ev) {
			if n.dropped == nil {
				n.dropped = n.cl.waive(waiver.DiskFault, n.scope(waiver.Unsynced))
			}
			return
		}
	}
	n.disk.Fail(io, cmp.Or(x.status, event.StatusIOError), x.seed, ev)
}

// failConcurrentSyncs makes all other in-flight syncs fail along with io. The dropped data may be theirs too, and the
// kernel reports the error to every waiter.
func (n *node) failConcurrentSyncs(io event.IOID) {
	for i := range n.disk.Pending() {
		other, op := n.disk.PendingIO(i)
		if _, known := n.failing[other]; !known && other != io && (op == event.OpSyncFile || op == event.OpSyncFs) {
			n.failing[other] = ioFailure{seed: uint64(other)}
		}
	}
}

func modifiesDisk(op event.Op) bool {
	switch op {
	case event.OpReadFile, event.OpListDir, event.OpStatFile:
		return false
	}
	return true
}

// failIfDiskDead makes a modifying operation fail while a fault.DoDeadDisk is active.
func (n *node) failIfDiskDead(e *event.Effect) {
	if n.cl.now < n.deadUntil && modifiesDisk(e.Op) {
		n.failing[e.IO] = ioFailure{seed: rand.Mix2(uint64(n.deadUntil), uint64(e.IO))}
	}
}

// trackSyncFs makes a syncfs failure sticky. The kernel reports the error once and drops the unwritten data, so the
// server's disk loops fail every concurrent and later syncfs, for every store (IO-7).
func (n *node) trackSyncFs(e *event.Effect) {
	if e.Op != event.OpSyncFs {
		return
	}
	n.syncFsOps = append(n.syncFsOps, e.IO)
	if _, fails := n.failing[e.IO]; !fails && !n.syncFsFailed {
		return
	}
	n.syncFsFailed = true
	for _, io := range n.syncFsOps {
		if _, known := n.failing[io]; !known {
			n.failing[io] = ioFailure{seed: uint64(io)}
		}
	}
}

// scheduleRestart makes the operator restart the broker. The random delay lets clients read from it in the meantime.
func (n *node) scheduleRestart() {
	n.readOnly = true
	after := event.Time(rand.Mix2(n.cl.event, uint64(n.incarnation))%500) * event.Millisecond
	if n.cl.cfg.LogDirs {
		after *= 10 // the other disks keep serving
	}
	n.cl.schedule(item{at: n.cl.now + after, kind: dueRestart, a: uint64(n.incarnation), node: n})
}

// fillDisk leaves only f.BytesLeft of free space for the duration of f.
func (n *node) fillDisk(f *fault.Fault) {
	n.disk.SetCapacity(n.disk.Used() + f.BytesLeft)
	n.fullUntil = max(n.fullUntil, n.cl.now+f.For)
	n.cl.schedule(item{at: n.fullUntil, kind: dueFreeSpace, node: n})
}

// restoreCapacity lifts the capacity limit once the last disk-full fault has expired.
func (n *node) restoreCapacity() {
	if n.cl.now >= n.fullUntil {
		n.disk.SetCapacity(0)
	}
}

// requestStop begins a clean shutdown.
func (n *node) requestStop(downtime event.Time) (applied bool) {
	if n.stopping || n.halted != 0 {
		return false
	}
	n.stopping, n.restartDelay = true, downtime
	n.pushAll(event.Event{Kind: event.KindStop})
	return true
}

// onStopped schedules the restart after a requested shutdown.
func (n *node) onStopped() {
	n.cl.Hit("world/stopped-and-started-again")
	n.restart(disk.Crash{}, n.restartDelay)
}

// restart kills the process and boots a new one after the given delay.
func (n *node) restart(c disk.Crash, after event.Time) {
	n.terminate(c, false)
	n.scheduleBoot(after)
}

// scheduleBoot boots the node after the given delay, unless that is event.Never or it has booted in the meantime.
func (n *node) scheduleBoot(after event.Time) {
	n.bootsAt = event.Never
	if after != event.Never {
		n.bootsAt = n.cl.now + after
		n.cl.schedule(item{at: n.bootsAt, kind: dueBoot, a: uint64(n.incarnation), node: n})
	}
}
