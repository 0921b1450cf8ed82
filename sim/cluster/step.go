package cluster

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/trace"
	"github.com/highwater-log/highwater/sim/waiver"
)

// apply steps the worker with one event and executes the effects. It reports whether the process is still running.
func (w *worker) apply(ev *event.Event) bool {
	n := w.n
	cl := n.cl
	ev.Now = n.now()
	ev.Wall = n.clock.wall(cl.now, cl.WallMs())
	if n.faultPoint(fault.Occurrence{Point: fault.AtEvent}) {
		return false
	}
	cl.trace.Step(cl.event, cl.now, trace.Location{
		Node: n.id, Incarnation: n.incarnation, Worker: w.index, Workers: len(n.workers),
	}, ev)
	if cl.hooks.OnEvent != nil {
		cl.hooks.OnEvent(cl, n.id, ev)
	}
	if ev.Kind == event.KindRequest && cl.hooks.OnRequest != nil {
		cl.hooks.OnRequest(cl, n.id, ev)
	}
	cl.buf.Reset()
	cl.recorder.worker = w.index
	cl.recorder.node = n
	cl.recorder.wall = ev.Wall
	cl.ledger.BeginStep(event.NodeID(n.id), cl.event, cl.now)
	cl.buf.Observer = nil
	if n.reshard == nil {
		cl.observer.shard = n.broker.Shard(w.index)
		cl.buf.Observer = &cl.observer
	}
	early := ev.Kind == event.KindTick && !w.midTurn && ev.Now < w.deadline
	w.midTurn = ev.More
	w.machine.Step(ev, &cl.buf)
	if ev.Kind == event.KindResponse {
		poisonPool{}.Give(ev.Data)
	}
	effects := cl.buf.Effects()
	cl.recordCost(ev)
	w.chargeStep()
	for i := range effects {
		cl.trace.Effect(&effects[i])
		if cl.hooks.OnEffect != nil {
			cl.hooks.OnEffect(cl, n.id, &effects[i])
		}
	}
	if early {
		w.checkEarlyTick(ev, effects)
	}
	if len(effects) > 0 {
		w.emptyTicks = 0
	} else if ev.Kind == event.KindTick {
		w.emptyTicks++
	}
	cl.collectProbes()
	if cl.hooks.OnStepped != nil {
		cl.hooks.OnStepped(cl, n.id)
	}
	if (len(n.failing) > 0 || n.damaged) && n.reshard == nil {
		n.watchStores(w.index)
	}
	if !n.ready && n.reshard == nil && n.broker.Ready() {
		n.ready = true
		cl.Count(property.UnexpectedHalt)
		n.confirmDirs()
		n.checkRestoreAccepted()
		n.checkSnapshotNoticed()
		if n.swapped != nil {
			cl.Fail(property.ForeignDisk,
				"the broker became ready on another broker's disk, expected it to refuse to start")
		}
		if cl.hooks.OnRecovered != nil {
			cl.hooks.OnRecovered(cl, n.id)
		}
	}
	if n.faultPoint(fault.Occurrence{Point: fault.AtDelivered, Probes: cl.buf.Probes()}) {
		return false
	}
	for i := range effects {
		if !w.execute(&effects[i]) {
			return false
		}
	}
	return true
}

// execute performs or schedules one effect. It reports whether the process is still running.
func (w *worker) execute(e *event.Effect) bool {
	n := w.n
	if n.reshard != nil && (e.Op == event.OpSendRequest || e.Op == event.OpObject) {
		n.cl.Failf(property.Panic, "resharding emitted %s, but the server has no connections until it ends", e)
		return false
	}
	switch e.Op {
	case event.OpSendMachine:
		return w.sendMessage(e)
	case event.OpReply:
		return n.reply(e.RequestID, e.Body)
	case event.OpSendRequest:
		if n.faultPoint(fault.Occurrence{Point: fault.AtPeerRequest}) {
			return false
		}
		n.sendRequest(e)
		return true
	case event.OpObject:
		n.requestObject(e.Body.(*event.ObjectRequest))
		return true
	case event.OpRunTask:
		w.startTask(e.Body.(*event.Task))
		return true
	case event.OpCloseConn:
		if l := n.link(e.RequestID.Conn); l != nil {
			n.closeLink(l)
		}
		return true
	case event.OpHalt:
		n.halt(e)
		return false
	case event.OpRelease:
		n.heap.release(e.Memory)
		return true
	}
	here := fault.Occurrence{
		Point: fault.AtSubmit, Op: e.Op, Durable: e.Durable, Segment: e.File.Kind == event.FileSegment,
		Control: isControlFile(e.File.Kind), IO: e.IO,
	}
	if n.faultPoint(here) {
		return false
	}
	n.failIfDiskDead(e)
	n.failIfInaccessible(e)
	n.trackSyncFs(e)
	n.failIfStoreFailed(e)
	n.disk.Submit(e)
	here.Point = fault.AtSubmitted
	if n.faultPoint(here) {
		return false
	}
	done := n.queueIO(e) + n.ioLatency(e)
	if n.cl.now < n.delays.slowUntil {
		n.delays.slowDoneAt = max(n.delays.slowDoneAt, done)
	}
	n.cl.schedule(item{at: done, kind: dueIO, a: uint64(n.incarnation), b: uint64(e.IO), node: n})
	return true
}

// isControlFile reports whether k is one of the small files that recovery reads first.
func isControlFile(k event.FileKind) bool {
	return k == event.FileHardState || k == event.FileIdentity || k == event.FileCheckpoint
}

// ioLatency returns how long the disk takes to execute e.
func (n *node) ioLatency(e *event.Effect) event.Time {
	t := &n.cl.cfg.Disk
	d := t.Write
	switch {
	case e.Durable, e.Op == event.OpSyncFile, e.Op == event.OpSyncDir, e.Op == event.OpSyncFs:
		d = t.Flush
	case e.Op == event.OpReadFile, e.Op == event.OpListDir, e.Op == event.OpStatFile:
		d = t.Read
	}
	draw := n.diskTime.At(uint64(e.IO))
	d += d * event.Time(draw%64) / 64
	if draw>>32%8 == 0 {
		tail := d * event.Time(t.TailRatio) / 100 * event.Time(draw>>40%16)
		if t.HealedTail > 0 && n.cl.phase != PhaseChaos {
			tail = min(tail, t.HealedTail)
		}
		d += tail
	}
	if e.Durable || e.Op == event.OpSyncFile {
		d += n.delays.flushDelay
	}
	if n.cl.now < n.delays.slowUntil {
		d *= n.delays.slowBy
	}
	if s := &n.delays.stall; n.cl.now < s.until {
		isAlike := e.Op == s.op && s.op != event.OpWriteFile && draw>>48%2 == 0
		if e.IO == s.first || isAlike {
			d += s.until - n.cl.now
		}
	}
	return d
}

// diskDelays is what faults add to the latency of a node's disk.
type diskDelays struct {
	slowUntil  event.Time
	slowBy     event.Time // a factor
	slowDoneAt event.Time // when the last slow operation completes, which can be long after slowUntil
	flushDelay event.Time // added to each flush
	stall      stall
}

// stall is the latest fault.DoStall of a node.
type stall struct {
	op    event.Op
	first event.IOID
	until event.Time
}

// maxIOLatency returns an upper bound on ioLatency without a slow-disk fault.
func (n *node) maxIOLatency() event.Time {
	t := &n.cl.cfg.Disk
	d := 2 * max(t.Write, t.Flush, t.Read)
	return d + d*event.Time(t.TailRatio)/100*15
}

// halt handles a process that stops itself. It fails the run unless the stop was requested or a fault explains it.
func (n *node) halt(e *event.Effect) {
	cl := n.cl
	if n.reshard != nil && e.Halt == event.HaltClean {
		if !n.stopping {
			n.onResharded()
			return
		}
		cl.Hit("world/reshard-stopped") // stops immediately; the next boot redoes the unfinished work
		n.restart(disk.Crash{Seed: cl.event, InFlight: disk.KeepSome}, n.restartDelay)
		return
	}
	n.halted = e.Halt
	cl.trace.Note(cl.event, cl.now, n.id, n.incarnation, "halt", uint64(e.Halt), 0, func() string {
		return e.Halt.String() + ": " + e.Text
	})
	if n.restartItself(e.Halt) {
		return
	}
	switch e.Halt {
	case event.HaltClean:
		if cl.phase != PhaseStop && !n.stopping {
			cl.Fail(property.UnexpectedHalt, "the broker shut down without being asked to: "+e.Text)
		}
		if cl.phase == PhaseStop {
			cl.Count(property.BufferLeak)
		}
		if cl.phase != PhaseStop {
			cl.Exempt(property.BufferLeak, "requests-pending") // They may still hold buffers.
			n.onStopped()
		} else if leaked := n.leakedBuffers(); leaked != 0 {
			cl.Failf(property.BufferLeak, "the broker leaked %d buffers at shutdown, expected all to be released",
				leaked)
		}
		return
	case event.HaltDisk:
		if n.noSpace && (n.stopping || n.reshard != nil) { // resharding also shuts down the metadata store
			cl.countIntervention(InterventionFull)
			cl.Hit("world/full-disk-ends-a-stop")
			n.restart(disk.Crash{Seed: cl.event, InFlight: disk.KeepSome}, n.restartDelay)
			return
		}
	case event.HaltRefused, event.HaltLost:
		if e.Halt == event.HaltRefused && n.restartIfTooOld() {
			return
		}
		if n.swapped != nil {
			cl.Count(property.ForeignDisk)
			n.undoSwap()
			return
		}
		if n.restore != nil {
			n.onRestoreRejected(e.Text)
			return
		}
	}
	if n.badDiskDamaged() && n.mayHalt() {
		n.noteReplacement()
		n.replaceDisk()
		return
	}
	reason := e.Halt.String() + ": " + e.Text
	damaged := n.scope(waiver.Halt).During(cl.event, cl.event)
	if cl.Report(property.UnexpectedHalt, "the broker halted unexpectedly: "+reason, damaged) {
		cl.outcome.HaltReason = reason
		n.up = false
		cl.Enter(PhaseEnd)
	}
}
