package world

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
)

// pass tells the plan that the node passes a point, and lets strike what is due. It reports whether the process ended.
func (n *node) pass(p fault.Passing) bool { return n.passIO(p, 0) }

// passIO is pass for the operation io, which may be made to fail.
func (n *node) passIO(p fault.Passing, io event.IOID) bool {
	if n.w.phase != phaseChaos {
		return false
	}
	p.Node, p.Event = n.id, n.w.event
	if n.w.watch.Leaders {
		_, p.Leads = n.w.Leads(n.id)
	}
	f := n.w.watch.Pass(p)
	return f != nil && n.strike(f, p, io)
}

// strike lets f happen. It reports whether the process ended.
func (n *node) strike(f *fault.Fault, p fault.Passing, io event.IOID) bool {
	w := n.w
	w.result.struck(f.Do)
	if f.On.Role == fault.PlaysLast {
		w.hit("world/last-in-sync-struck")
	}
	w.trace.Note(w.event, w.now, n.id, n.life, f.Do, uint64(f.ID), 0, func() string {
		return fmt.Sprintf("(fault %d, at %s %s)", f.ID, p.Point, p.Op)
	})
	switch f.Do {
	case fault.DoKill, fault.DoCut:
		if f.All {
			n.others(f)
		}
		n.crash(f)
		return true
	case fault.DoWipe:
		n.wipe()
	case fault.DoSwap:
		n.swap(f)
	case fault.DoPart:
		w.separate(n.alone(f))
	case fault.DoReset, fault.DoSilence, fault.DoClog:
		if f.Side != nil {
			w.disturbPeers(f)
		} else {
			w.disturb(f)
		}
	case fault.DoSlow:
		n.slowUntil, n.slowBy = w.now+f.For, event.Time(f.Factor)
	case fault.DoRot, fault.DoZero, fault.DoStale, fault.DoMisdirect, fault.DoReadError:
		n.spoilWith(n.damage, f)
	case fault.DoShorten, fault.DoLose:
		n.spoilWith(n.shorten, f)
	case fault.DoWriteError:
		n.failing[io] = failure{seed: f.Seed}
	case fault.DoSyncError:
		n.failing[io] = failure{seed: f.Seed, forgets: true, keep: f.Data}
	case fault.DoDead:
		n.deadUntil = w.now + f.For
	case fault.DoFull:
		n.fill(f)
	case fault.DoStop:
		n.stop(f)
	case fault.DoCopy:
		n.copyPart(f)
	case fault.DoPutBack:
		n.putBack(f)
	case fault.DoWall:
		n.clock.off += f.StepMs
	case fault.DoFreeze:
		n.clock.freeze(w.now, w.rightWall(), f.For)
	case fault.DoDrift:
		n.clock.drift(w.now, f.PPM, f.For)
	case fault.DoPause:
		n.pause(f)
	}
	return false
}

// crash ends the process and starts another one later.
func (n *node) crash(f *fault.Fault) {
	w := n.w
	w.result.Crashes++
	cut := f.Do == fault.DoCut
	n.probeCrash(cut)
	n.end(disk.Crash{Seed: f.Seed, Flight: f.Flight, Data: f.Data, Meta: f.Meta, Shorn: f.Shorn}, cut)
	if w.hooks.OnCrash != nil {
		w.hooks.OnCrash(w, n.id, cut)
	}
	w.due(item{at: w.now + f.For, kind: dueBoot, node: n})
}

// others ends all other nodes that run, each in its own way and for a time of its own.
func (n *node) others(f *fault.Fault) {
	n.w.hit("world/all-ended-at-once")
	for _, other := range n.w.nodes {
		if other == n || !other.up || other.halted != 0 {
			continue
		}
		g := *f
		g.Seed = rand.Mix2(f.Seed, uint64(other.id)+1)
		g.For = f.For/2 + event.Time(g.Seed%uint64(f.For+1))
		other.crash(&g)
	}
}

// probeCrash says in which rare moment a crash comes.
func (n *node) probeCrash(cut bool) {
	w := n.w
	switch {
	case n.stopping:
		w.hit("world/crash-in-stop")
	case n.move != nil:
		w.hit("world/crash-in-move")
	case !n.ready:
		w.hit("world/crash-in-recovery")
	}
	if !n.ready && n.killed && cut {
		w.hit("world/cut-in-recovery-from-kill")
	}
	n.killed = !cut
	if len(n.workers) > 0 && w.now < n.workers[0].paused {
		w.hit("world/crash-in-pause")
	}
	switch pending := n.disk.Pending(); {
	case pending > 8:
		w.hit("world/crash-with-many-in-flight")
	case pending == 0:
		w.hit("world/crash-with-none-in-flight")
	}
}

// disturb strikes the connections of a client.
func (w *World) disturb(f *fault.Fault) {
	if f.Client >= len(w.clients) {
		return
	}
	for _, end := range w.clients[f.Client].ends {
		if end.link != nil {
			w.disturbLink(f, end.link)
		}
	}
}

func (w *World) disturbLink(f *fault.Fault, l *link) {
	switch f.Do {
	case fault.DoReset:
		l.wire.Reset(w.now)
		if l.open {
			l.node.forget(l)
		}
	case fault.DoSilence:
		l.wire.Silence(netsim.ToClient)
	case fault.DoClog:
		l.wire.Clog(netsim.ToNode, w.now+f.For)
	}
	w.watchLink(l)
}
