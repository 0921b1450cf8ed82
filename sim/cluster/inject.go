package cluster

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
)

// faultPoint passes an injection point to Hooks.OnPoint. It reports whether a fault has crashed the process there.
func (n *node) faultPoint(p fault.Occurrence) bool {
	cl := n.cl
	if cl.phase != PhaseChaos || cl.hooks.OnPoint == nil {
		return false
	}
	injections := cl.injections
	cl.point = p
	cl.point.Node, cl.point.Event, cl.point.Now = n.id, cl.event, cl.now
	cl.hooks.OnPoint(cl, &cl.point)
	return cl.injections > injections && !n.up
}

// Inject applies f to the node of at. It returns false if f has nothing to act on, or would exceed what the cluster can
// survive. at is the argument of Hooks.OnPoint or, between events, the result of On. A node that f crashes boots again
// after f.For, unless that is event.Never.
func (cl *Cluster) Inject(f *fault.Fault, at fault.Occurrence) (applied bool) {
	n := cl.nodes[at.Node]
	kind := f.Kind()
	if kind.Disturbs == 0 {
		panic("cluster: the action " + f.Do + " has no row in the table of package fault")
	}
	if cl.isRestoring() {
		return false
	}
	cl.injections++
	if f.Do != fault.DoStartCopy {
		cl.endCopy()
	}
	cl.hasLasting = cl.hasLasting || kind.Lasting
	if f.Do == fault.DoUnreadableStart {
		cl.makeMetadataUnreadable(f)
		kill := *f
		kill.Do = fault.DoKill
		f = &kill
	}
	crashes := f.Do == fault.DoKill || f.Do == fault.DoPowerLoss || f.Do == fault.DoExchangeAddresses
	applied = crashes || n.applyFault(f, at.Op, at.IO)
	remark := ", not applied"
	if applied {
		n.announce(f)
		remark = ""
	}
	cl.Note(n.id, f.Do, uint64(f.ID), func() string {
		return fmt.Sprintf("(fault %d, at %s %s%s)", f.ID, at.Point, at.Op, remark)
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
	if applied {
		cl.updateFaultsEnd()
	}
	return applied
}

// Extend makes a pause or a partition that Inject has applied to a node last until f.For from now. A pause cannot be
// shortened, so a caller that does not know when it will end injects a short one and extends it.
func (cl *Cluster) Extend(f *fault.Fault, node int) {
	if f.Do != fault.DoPause && f.Do != fault.DoPartition {
		panic("cluster: a fault with the action " + f.Do + " cannot be extended")
	}
	cl.nodes[node].applyFault(f, 0, 0)
	cl.updateFaultsEnd()
}

// On returns the place at which Inject applies a fault to a node between two events.
func On(node int) fault.Occurrence { return fault.Occurrence{Node: node, Point: fault.AtEvent} }

// announce issues the waivers for a fault that has taken effect, and passes it to the hooks.
func (n *node) announce(f *fault.Fault) {
	cl := n.cl
	n.waiveFault(f)
	if cl.hooks.OnFault != nil {
		cl.hooks.OnFault(cl, n.id, f)
	}
	if i, ok := interruptionOf(f); ok && cl.hooks.OnInterrupted != nil {
		cl.hooks.OnInterrupted(cl, n.id, i)
	}
	if f.On.Role == fault.RoleLastInSync {
		cl.Hit("world/last-in-sync-struck")
	}
}

// applyFault applies a fault other than a crash, unless it has nothing to act on or would exceed the fault model.
func (n *node) applyFault(f *fault.Fault, op event.Op, io event.IOID) (applied bool) {
	switch cl := n.cl; f.Do {
	case fault.DoWipe:
		return n.wipe()
	case fault.DoFailDisk, fault.DoUnmount, fault.DoNewDisk, fault.DoNewMetadata:
		return n.applyDirFault(f)
	case fault.DoRemoveDisk:
		n.removeDisk(f.Place.Disk)
	case fault.DoFlipRecord:
		n.flipRecord(f)
	case fault.DoAddDisk:
		return n.addDisk(f)
	case fault.DoLoseJournal:
		return n.loseJournal(f)
	case fault.DoStartCopy:
		return n.startCopy(f)
	case fault.DoSnapshot:
		return n.takeSnapshot()
	case fault.DoRollBack:
		return n.rollBack()
	case fault.DoSwap:
		return n.swapDisks(f)
	case fault.DoPartition:
		cl.partitionNetwork(n.resolveSides(f))
	case fault.DoBlock:
		n.blockLinks(f)
	case fault.DoReset, fault.DoSilence, fault.DoClog:
		if f.Side != nil {
			return cl.disruptPeers(f)
		}
		return cl.disruptClient(f)
	case fault.DoSlow:
		n.delays.slowUntil, n.delays.slowBy = cl.now+f.For, event.Time(f.Factor)
	case fault.DoStall:
		n.delays.stall = stall{op: op, first: io, until: cl.now + f.For}
		if op == event.OpReadFile && n.ready {
			cl.Hit("world/read-stalled")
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
		n.deadUntil = cl.now + f.For
	case fault.DoDenyAccess:
		n.denyAccess(f)
	case fault.DoFull:
		n.fillDisk(f)
	case fault.DoStop:
		return n.requestStop(f.For)
	case fault.DoBackup:
		return n.takeBackup(f)
	case fault.DoRestore:
		return n.restoreBackup(f)
	case fault.DoClockJump:
		n.clock.skewMs += f.StepMs
	case fault.DoClockFreeze:
		n.clock.freeze(cl.now, cl.WallMs(), f.For)
	case fault.DoDrift:
		n.clock.drift(cl.now, f.PPM, f.For)
		cl.maxDrift = max(cl.maxDrift, f.PPM)
		for _, w := range n.workers {
			w.followDrift()
		}
	case fault.DoPause:
		n.pause(f)
	}
	return true
}

// crash terminates the process and schedules its restart.
func (n *node) crash(f *fault.Fault) {
	cl := n.cl
	if _, leads := cl.Leads(n.id); leads && n.cfg.Dedicated {
		cl.Hit("world/dedicated-controller-lost")
	}
	powerLoss := f.Do == fault.DoPowerLoss
	n.hitCrashProbes(powerLoss)
	n.crashed = true
	n.terminate(disk.Crash{Seed: f.Seed, InFlight: f.InFlight, Data: f.Data, Meta: f.Meta, Shorn: f.Shorn}, powerLoss)
	if cl.hooks.OnCrash != nil {
		cl.hooks.OnCrash(cl, n.id, powerLoss)
	}
	n.scheduleBoot(f.For)
}

// crashOthers crashes all other running nodes, or those in the rack of n, each with its own seed and downtime.
func (n *node) crashOthers(f *fault.Fault) {
	for _, other := range n.cl.nodes {
		if other == n || !other.up || other.halted != 0 || f.Rack && !n.sharesRack(other) {
			continue
		}
		if f.Rack {
			n.cl.Hit("world/rack-lost")
		} else {
			n.cl.Hit("world/all-ended-at-once")
		}
		g := *f
		g.Seed = rand.Mix2(f.Seed, uint64(other.id)+1)
		g.For = f.For/2 + event.Time(g.Seed%uint64(f.For+1))
		other.crash(&g)
	}
}

// hitCrashProbes records the probes for crashes in rare states.
func (n *node) hitCrashProbes(powerLoss bool) {
	cl := n.cl
	switch {
	case n.stopping:
		cl.Hit("world/crash-in-stop")
	case n.reshard != nil:
		cl.Hit("world/crash-in-reshard")
	case !n.ready:
		cl.Hit("world/crash-in-recovery")
	}
	if !n.ready && n.killed && powerLoss {
		cl.Hit("world/cut-in-recovery-from-kill")
	}
	n.killed = !powerLoss
	if len(n.workers) > 0 && cl.now < n.workers[0].pausedUntil {
		cl.Hit("world/crash-in-pause")
	}
	switch pending := n.disk.Pending(); {
	case pending > 8:
		cl.Hit("world/crash-with-many-in-flight")
	case pending == 0:
		cl.Hit("world/crash-with-none-in-flight")
	}
}

// disruptClient resets, silences or delays all connections of a client.
func (cl *Cluster) disruptClient(f *fault.Fault) (applied bool) {
	if cl.cfg.ClientLinks == nil {
		return false
	}
	links := cl.cfg.ClientLinks(f.Client)
	for _, l := range links {
		cl.disruptLink(f, l)
	}
	return len(links) > 0
}

func (cl *Cluster) disruptLink(f *fault.Fault, l *Link) {
	switch f.Do {
	case fault.DoReset:
		l.wire.Reset(cl.now)
		if l.open {
			l.node.dropLink(l)
		}
	case fault.DoSilence:
		l.wire.Blackhole(netsim.ToClient)
	case fault.DoClog:
		l.wire.Clog(netsim.ToNode, cl.now+f.For)
	}
	cl.scheduleArrivals(l)
}
