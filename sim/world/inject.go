package world

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
)

// faultPoint marks an injection point and injects the fault due there, if any. It reports whether the process
// crashed.
func (n *node) faultPoint(p fault.Occurrence) bool { return n.faultPointIO(&p, 0) }

// faultPointIO is faultPoint for disk operation io, which the fault may cause to fail.
func (n *node) faultPointIO(p *fault.Occurrence, io event.IOID) bool {
	if n.w.phase != phaseChaos {
		return false
	}
	p.Node, p.Event, p.Now = n.id, n.w.event, n.w.now
	f := n.w.faults.Observe(p)
	if n.w.pinner != nil {
		n.w.pinner.Observe(*p, f)
	}
	if f == nil {
		return false
	}
	loaded, stale := n.w.faults.Acks() >= fault.LoadedAcks, len(n.w.result.Stale)
	crashed := n.inject(f, *p, io)
	if loaded && len(n.w.result.Stale) == stale {
		n.w.result.LoadedFaults++
	}
	return crashed
}

// inject applies f. It reports whether the process crashed.
func (n *node) inject(f *fault.Fault, p fault.Occurrence, io event.IOID) bool {
	w := n.w
	if f.Do == fault.DoUnreadableStart {
		w.makeMetadataUnreadable(f)
		kill := *f
		kill.Do = fault.DoKill
		f = &kill
	}
	crashes, remark := f.Do == fault.DoKill || f.Do == fault.DoPowerLoss || f.Do == fault.DoExchangeAddresses, ""
	if crashes || n.applyFault(f, p.Op, io) {
		w.result.countInjected(f.Do)
		n.waiveFault(f)
		if w.hooks.OnFault != nil {
			w.hooks.OnFault(w, n.id, f)
		}
		if i, ok := interruptionOf(f); ok && w.hooks.OnInterrupted != nil {
			w.hooks.OnInterrupted(w, n.id, i)
		}
		if f.On.Role == fault.RoleLastInSync {
			w.hit("world/last-in-sync-struck")
		}
	} else {
		w.result.Stale, remark = append(w.result.Stale, f.ID), ", not applied"
	}
	w.trace.Note(w.event, w.now, n.id, n.incarnation, f.Do, uint64(f.ID), 0, func() string {
		return fmt.Sprintf("(fault %d, at %s %s%s)", f.ID, p.Point, p.Op, remark)
	})
	switch {
	case f.Do == fault.DoExchangeAddresses:
		n.exchangeAddresses(f)
	case crashes:
		if f.All {
			n.crashOthers(f)
		}
		n.crash(f)
	}
	return crashes
}

// applyFault applies a fault other than a crash, unless it has nothing to act on or would exceed the fault model.
func (n *node) applyFault(f *fault.Fault, op event.Op, io event.IOID) (applied bool) {
	switch w := n.w; f.Do {
	case fault.DoWipe:
		return n.wipe()
	case fault.DoFailDisk, fault.DoUnmount, fault.DoNewDisk, fault.DoNewMetadata:
		return n.applyDirFault(f)
	case fault.DoAddDisk:
		return n.addDisk(f)
	case fault.DoLoseJournal:
		return n.loseJournal(f)
	case fault.DoSwap:
		return n.swapDisks(f)
	case fault.DoPartition:
		w.partitionNetwork(n.resolveSides(f))
	case fault.DoBlock:
		n.blockLinks(f)
	case fault.DoReset, fault.DoSilence, fault.DoClog:
		if f.Side != nil {
			return w.disruptPeers(f)
		}
		return w.disruptClient(f)
	case fault.DoSlow:
		n.delays.slowUntil, n.delays.slowBy = w.now+f.For, event.Time(f.Factor)
	case fault.DoStall:
		n.delays.stall = stall{op: op, first: io, until: w.now + f.For}
		if op == event.OpReadFile && n.ready {
			w.hit("world/read-stalled")
		}
	case fault.DoBitFlip, fault.DoZero, fault.DoStale, fault.DoMisdirect, fault.DoReadError:
		return n.applyDamage(n.injectDamage, f)
	case fault.DoTruncate, fault.DoDeleteFile:
		return n.applyDamage(n.truncateFile, f)
	case fault.DoWriteError:
		n.failing[io] = ioFailure{seed: f.Seed}
	case fault.DoSyncError:
		n.failing[io] = ioFailure{seed: f.Seed, dropsData: true, keep: f.Data}
	case fault.DoDeadDisk:
		n.deadUntil = w.now + f.For
	case fault.DoDenyAccess:
		n.denyAccess(f)
	case fault.DoFull:
		n.fillDisk(f)
	case fault.DoStop:
		return n.requestStop(f)
	case fault.DoBackup:
		return n.takeBackup(f)
	case fault.DoRestore:
		return n.restoreBackup(f)
	case fault.DoClockJump:
		n.clock.skewMs += f.StepMs
	case fault.DoClockFreeze:
		n.clock.freeze(w.now, w.trueWallMs(), f.For)
	case fault.DoDrift:
		n.clock.drift(w.now, f.PPM, f.For)
		w.maxDrift = max(w.maxDrift, f.PPM)
	case fault.DoPause:
		n.pause(f)
	}
	return true
}

// crash terminates the process and schedules its restart.
func (n *node) crash(f *fault.Fault) {
	w := n.w
	w.result.Crashes++
	if _, leads := w.Leads(n.id); leads && !n.isBroker() {
		w.hit("world/dedicated-controller-lost")
	}
	powerLoss := f.Do == fault.DoPowerLoss
	n.probeCrash(powerLoss)
	n.terminate(disk.Crash{Seed: f.Seed, InFlight: f.InFlight, Data: f.Data, Meta: f.Meta, Shorn: f.Shorn}, powerLoss)
	if w.hooks.OnCrash != nil {
		w.hooks.OnCrash(w, n.id, powerLoss)
	}
	n.scheduleBoot(f.For)
}

// crashOthers crashes all other running nodes, or those in the rack of n, each with its own seed and downtime.
func (n *node) crashOthers(f *fault.Fault) {
	for _, other := range n.w.nodes {
		if other == n || !other.up || other.halted != 0 || f.Rack && !n.sharesRack(other) {
			continue
		}
		if f.Rack {
			n.w.hit("world/rack-lost")
		} else {
			n.w.hit("world/all-ended-at-once")
		}
		g := *f
		g.Seed = rand.Mix2(f.Seed, uint64(other.id)+1)
		g.For = f.For/2 + event.Time(g.Seed%uint64(f.For+1))
		other.crash(&g)
	}
}

// probeCrash records probes for crashes in rare states.
func (n *node) probeCrash(powerLoss bool) {
	w := n.w
	switch {
	case n.stopping:
		w.hit("world/crash-in-stop")
	case n.reshard != nil:
		w.hit("world/crash-in-reshard")
	case !n.ready:
		w.hit("world/crash-in-recovery")
	}
	if !n.ready && n.killed && powerLoss {
		w.hit("world/cut-in-recovery-from-kill")
	}
	n.killed = !powerLoss
	if len(n.workers) > 0 && w.now < n.workers[0].pausedUntil {
		w.hit("world/crash-in-pause")
	}
	switch pending := n.disk.Pending(); {
	case pending > 8:
		w.hit("world/crash-with-many-in-flight")
	case pending == 0:
		w.hit("world/crash-with-none-in-flight")
	}
}

// disruptClient resets, silences or delays all connections of a client.
func (w *World) disruptClient(f *fault.Fault) (applied bool) {
	if f.Client >= len(w.clients) {
		return false
	}
	for _, end := range w.clients[f.Client].ends {
		if end.link != nil {
			w.disruptLink(f, end.link)
			applied = true
		}
	}
	return applied
}

func (w *World) disruptLink(f *fault.Fault, l *link) {
	switch f.Do {
	case fault.DoReset:
		l.wire.Reset(w.now)
		if l.open {
			l.node.dropLink(l)
		}
	case fault.DoSilence:
		l.wire.Blackhole(netsim.ToClient)
	case fault.DoClog:
		l.wire.Clog(netsim.ToNode, w.now+f.For)
	}
	w.scheduleArrivals(l)
}
