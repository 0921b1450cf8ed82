package world

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/sim/fault"
)

// catchUp is how long replicas may take to be in sync once nothing is wrong and nobody writes, or to copy something more at least: a network may be slow. One
// that was refused waits for the in-sync window, two seconds; an election and a change of the set each take a few round trips, of a tenth of a second at most.
const catchUp = 20 * event.Second

// together reports whether the nodes serve, agree, and have everything that the others have. It fails the run if their replicas do not get there.
func (w *World) together() bool {
	if !w.sound() || !w.agreed() {
		w.quiet = 0
		return false
	}
	behind := w.behind()
	if behind == "" {
		return true
	}
	late := w.now > w.quiet+catchUp
	if w.quiet == 0 || w.now < w.awake || late && w.copied() > w.had {
		w.quiet, w.had = w.now, w.copied()
	} else if late {
		w.Fail("O18", fmt.Sprintf("%s, though all brokers agree, and nobody has written for %d s", behind, catchUp/event.Second))
	}
	return false
}

// copied is how far the logs of all replicas go together.
func (w *World) copied() (records int64) {
	for _, n := range w.nodes {
		for held := range n.broker.Replicas() {
			records += held.Log.Flushed()
		}
	}
	return records
}

// behind names a replicated partition that is not as it will be when nothing is wrong: led, and all that its leader has is committed, and on the disk
// of each replica, also of one that began with an empty disk. "" if there is none.
func (w *World) behind() string {
	if !w.plan.Header.Replicated() {
		return ""
	}
	im := w.Image(0)
	if im == nil {
		return "node 0 has no metadata"
	}
	for _, n := range w.nodes {
		if n.unsearched() {
			return fmt.Sprintf("node %d has not read all of its bad disk", n.id)
		}
		if file := n.rotten(); file != "" {
			return fmt.Sprintf("%s is rotten at node %d", file, n.id)
		}
	}
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if reason := w.lags(t, p); reason != "" {
				return fmt.Sprintf("%s-%d %s", t.Name, p.Number, reason)
			}
		}
	}
	return ""
}

func (w *World) lags(t *metadata.Topic, p *metadata.Partition) string {
	tp := event.TP{Topic: t.ID, Partition: p.Number}
	if p.Leader == metadata.NoLeader && w.gaveUp[tp] {
		return "is led by nobody, though an operator gave up what is lost"
	}
	if len(p.Replicas) == 1 {
		return ""
	}
	if w.Harm().LacksLog(tp) { // it may be beyond repair
		return w.unsure(tp, p)
	}
	if p.Leader == metadata.NoLeader {
		if w.MayLose(t, p) {
			w.hit("world/replicas-lost")
			return ""
		}
		return "is led by nobody"
	}
	leader, ok := w.Replica(p.Leader, tp)
	if !ok || leader.Replica.Role() != replica.Leader || leader.Replica.Epoch() != p.LeaderEpoch {
		return fmt.Sprintf("is not led by node %d, who should", p.Leader)
	}
	if hw, end := leader.Replica.HighWatermark(), leader.Log.End(); hw < end {
		return fmt.Sprintf("has %d records, and the first %d are committed", end, hw)
	}
	for _, n := range p.Replicas {
		follower, ok := w.Replica(n, tp)
		if !ok || !slices.Contains(p.ISR, n) || follower.Log.Flushed() < leader.Log.End() {
			return fmt.Sprintf("is not in sync at node %d", n)
		}
	}
	return ""
}

// unsure is lags for a partition that was harmed. Where no replica knows of that, its leader comes to know what was committed before it led.
func (w *World) unsure(tp event.TP, p *metadata.Partition) string {
	knows := func(n event.NodeID) bool {
		held, ok := w.Replica(n, tp)
		return !ok || len(held.Damage) > 0
	}
	if w.phase != phaseMeet || p.Leader == metadata.NoLeader || slices.ContainsFunc(p.Replicas, knows) {
		return ""
	}
	leader, _ := w.Replica(p.Leader, tp)
	if _, code := leader.Replica.Latest(); code != event.CodeNone {
		return fmt.Sprintf("is led by node %d, who does not know what is committed", p.Leader)
	}
	return ""
}

// Replica is what the broker of a node holds of one partition.
func (w *World) Replica(n event.NodeID, tp event.TP) (held shard.Held, ok bool) {
	if at := w.nodes[n]; at.up && at.broker != nil {
		return at.broker.Replica(tp)
	}
	return held, false
}

// MayLose reports whether a partition that nobody leads may have lost what was acknowledged: with the disks that were taken away, or by damage beyond
// repair. A broker whose disk is gone is in sync until the controller notices. Those that find rot in their logs until then leave the in-sync set to
// it: nothing may be lost then, and nobody leads.
func (w *World) MayLose(t *metadata.Topic, p *metadata.Partition) bool {
	tp, gone := event.TP{Topic: t.ID, Partition: p.Number}, w.Wiped
	if slices.ContainsFunc(p.Replicas, func(n event.NodeID) bool { return w.Wiped(int(n)) }) {
		gone = func(node int) bool { return w.Wiped(node) || w.Decayed(node, tp) }
	}
	return w.plan.MayLose(t.Name, p.Replicas, gone) || w.Harm().LacksLog(tp)
}

// lost reports whether a partition went with the disks of its replicas.
func (w *World) lost(tp event.TP) bool {
	t, p := w.Image(0).Partition(tp)
	return p != nil && p.Leader == metadata.NoLeader && w.MayLose(t, p)
}

// plays reports whether a node is to a partition what the trigger asks for, by what its own broker knows.
func (w *World) plays(node int, t *fault.Trigger) bool {
	im := w.Image(node)
	if im == nil || t.Topic >= len(w.plan.Header.Topics) {
		return false
	}
	topic := im.TopicNamed(w.plan.Header.Topics[t.Topic].Name)
	if topic == nil || topic.Partition(t.Partition) == nil {
		return false
	}
	p, me := topic.Partition(t.Partition), event.NodeID(node)
	switch t.Role {
	case fault.PlaysLeader:
		return p.Leader == me
	case fault.PlaysFollower:
		return p.Leader != me && slices.Contains(p.Replicas, me)
	}
	return len(p.Replicas) > 1 && len(p.ISR) == 1 && p.ISR[0] == me
}
