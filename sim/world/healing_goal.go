package world

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/workload"
)

// This file says what the controller must achieve after the lasting fault of healingFeature.

// describeUnhealed describes something that the controller could heal and has not, or returns "".
func (f *healingFeature) describeUnhealed(w *World, im *metadata.Image) string {
	x := w.plan.Header.Healing
	paused := x.Maintenance || f.isPaused(w, im)
	for _, n := range w.nodes {
		// An observer whose disk hangs stops fetching metadata, so it may lose track of the controller and be fenced.
		if b := im.Broker(event.NodeID(n.id)); b == nil || b.Fenced == n.up && !slices.Contains(f.hung, n.id) {
			return fmt.Sprintf("the metadata does not show whether broker %d runs", n.id)
		}
	}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if p.Leader == metadata.NoLeader || !f.works(w, p.Leader) ||
				w.waivers.Skips("healing", w.currentDamage(t.TP(p.Number))) {
				continue
			}
			problem := f.describeLostReplica(w, im, t, p, paused)
			switch {
			case problem != "" || paused:
			case x.Fault == fault.HealFilling:
				problem = f.describeFillingDisk(w, im, t, p)
			case x.Fault == fault.HealSlow:
				problem = f.describeSlowReplica(im, t, p)
			}
			if problem != "" {
				return fmt.Sprintf("%s-%d %s: it has the replicas %v, of which %v are in sync, %v new and %v leaving",
					t.Name, p.Number, problem, p.Replicas, p.ISR, p.Adding, p.Removing)
			}
		}
	}
	if paused {
		return ""
	}
	return f.describeLostVoter(w, im)
}

// isPaused reports whether the controller must hold back because too many brokers are down.
func (f *healingFeature) isPaused(w *World, im *metadata.Image) bool {
	return TooManyDown(im, w.plan.Header.Healing.LostPercent)
}

// TooManyDown reports whether more brokers with replicas are down in im than percent of them, and than one.
func TooManyDown(im *metadata.Image, percent int64) bool {
	down := map[event.NodeID]bool{}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			for _, id := range p.Replicas {
				if b := im.Broker(id); b != nil && (b.Fenced || im.IsOffline(id, t.TP(p.Number))) {
					down[id] = true
				}
			}
		}
	}
	brokers := int64(0)
	for b := range im.Brokers() {
		if !b.Fenced && !b.ControllerOnly() || down[b.Node] {
			brokers++
		}
	}
	return len(down) > 1 && 100*int64(len(down)) > percent*brokers
}

func targetsOf(p *metadata.Partition) []event.NodeID {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(n event.NodeID) bool {
		return slices.Contains(p.Removing, n)
	})
}

// spares returns the running brokers on each of whose disks a replica of p would leave at most percent in use, also
// after the copies that are under way.
func (f *healingFeature) spares(
	w *World, im *metadata.Image, t *metadata.Topic, p *metadata.Partition, percent int64,
) (ids []int) {
	limit := w.plan.Header.Healing.DiskBytes/100*percent - w.logBytes(int(p.Leader), t.TP(p.Number))
	for _, n := range w.nodes {
		id := event.NodeID(n.id)
		lacksRoom := func(d diskRef) bool { return f.used(d)+w.uncopiedBytes(im, id) > limit }
		if n.isBroker() && f.works(w, id) && !slices.Contains(p.Replicas, id) && !im.Broker(id).Slow &&
			len(im.Broker(id).Offline) == 0 && !im.IsCordoned(id) && !slices.ContainsFunc(n.disks(), lacksRoom) {
			ids = append(ids, n.id)
		}
	}
	return ids
}

// uncopiedBytes returns what broker id has yet to copy of the replicas that are moving to it.
func (w *World) uncopiedBytes(im *metadata.Image, id event.NodeID) (bytes int64) {
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if tp := t.TP(p.Number); p.Leader != metadata.NoLeader && slices.Contains(p.Adding, id) {
				bytes += max(w.logBytes(int(p.Leader), tp)-w.logBytes(int(id), tp), 0)
			}
		}
	}
	return bytes
}

func (f *healingFeature) describeLostReplica(
	w *World, im *metadata.Image, t *metadata.Topic, p *metadata.Partition, paused bool,
) string {
	complete := true
	for _, id := range targetsOf(p) {
		if f.works(w, id) {
			continue
		}
		complete = false
		switch {
		case slices.Contains(p.ELR, id) && slices.Contains(p.Adding, id):
		case slices.Contains(p.ISR, id) && slices.Contains(p.Adding, id): // Its copy was complete when it hung.
		case w.nodes[id].up && len(f.spares(w, im, t, p, replacePercent)) == 0:
		case slices.Contains(p.Adding, id) && p.IsHealing():
			return fmt.Sprintf("is still moving to the lost broker %d", id)
		case !paused && (p.IsHealing() || !p.IsReassigning()) && len(f.spares(w, im, t, p, replacePercent)) > 0:
			return fmt.Sprintf("keeps its replica on the lost broker %d", id)
		}
	}
	if complete && p.IsReassigning() {
		return "is still moving"
	}
	return ""
}

// sharingRack counts the replicas in the rack of a node, other than that on skip.
func (w *World) sharingRack(replicas []event.NodeID, node int, skip event.NodeID) (n int) {
	for _, id := range replicas {
		if h := &w.plan.Header; id != skip && h.RackOf(int(id)) == h.RackOf(node) {
			n++
		}
	}
	return n
}

func (f *healingFeature) describeFillingDisk(
	w *World, im *metadata.Image, t *metadata.Topic, p *metadata.Partition,
) string {
	victim, tp := event.NodeID(f.victims[0]), t.TP(p.Number)
	isOnFullDisk := slices.ContainsFunc(w.nodes[victim].disks(), func(d diskRef) bool {
		return d.holds(tp) && f.used(d) >= w.plan.Header.Healing.DiskBytes/100*fullPercent
	})
	if !slices.Contains(p.Replicas, victim) || w.logBytes(int(p.Leader), tp) == 0 || !isOnFullDisk {
		return ""
	}
	for _, id := range f.spares(w, im, t, p, roomyPercent) {
		if w.sharingRack(p.Replicas, id, victim) <= w.sharingRack(p.Replicas, int(victim), victim) {
			return fmt.Sprintf("stays on the full disk of broker %d although broker %d has room", victim, id)
		}
	}
	return ""
}

func (f *healingFeature) describeSlowReplica(im *metadata.Image, t *metadata.Topic, p *metadata.Partition) string {
	victim := event.NodeID(f.victims[0])
	switch {
	case !f.hasCanaryReplica(im, victim): // nothing makes it flush
	case p.Leader == victim && len(p.ISR) > 1:
		return "is led by the slow broker"
	case t.Name == workload.CanaryTopic && slices.Contains(p.ISR, victim) && len(p.ISR) > 2:
		return "waits for the slow broker"
	case len(p.ISR) < min(len(p.Replicas), max(2, im.MinISR().Of(t, p))):
		return "has given up a replica that it needs"
	}
	return ""
}

func (f *healingFeature) hasCanaryReplica(im *metadata.Image, node event.NodeID) bool {
	for p := range im.TopicNamed(workload.CanaryTopic).Partitions() {
		if slices.Contains(p.Replicas, node) {
			return true
		}
	}
	return false
}

// currentVoters returns the voters that the active controller knows, or nil if there is none.
func (w *World) currentVoters() (voters []event.NodeID) {
	if leader := w.activeController(); leader >= 0 {
		log, _ := w.nodes[leader].broker.Quorum()
		for _, v := range log.Voters() {
			voters = append(voters, v.Node)
		}
	}
	return voters
}

// spareVoters returns the working observers whose votes no operator has removed.
func (f *healingFeature) spareVoters(w *World, im *metadata.Image) (ids []int) {
	taken := slices.Concat(w.currentVoters(), im.QuorumGoal().Removed)
	isBroker := func(id event.NodeID) bool { return w.nodes[id].isBroker() }
	dedicated := !slices.ContainsFunc(w.currentVoters(), isBroker)
	for _, n := range w.nodes {
		if id := event.NodeID(n.id); f.works(w, id) && !slices.Contains(taken, id) && (!dedicated || !n.isBroker()) {
			ids = append(ids, n.id)
		}
	}
	return ids
}

// describeLostVoter describes a voter that is down, or cannot flush the metadata, although the quorum would be as safe
// or safer without it.
func (f *healingFeature) describeLostVoter(w *World, im *metadata.Image) string {
	voters := w.currentVoters()
	if voters == nil {
		return "there is no active controller"
	}
	log, _ := w.nodes[w.activeController()].broker.Quorum()
	for _, m := range log.Replicas() {
		id := m.ID.Node
		lost := !w.nodes[id].up || !f.works(w, id) && m.End <= im.Offset()
		if m.IsVoter && lost && (len(voters)%2 == 0 || len(f.spareVoters(w, im)) > 0) {
			return fmt.Sprintf("the lost broker %d is still one of %d voters", id, len(voters))
		}
	}
	return ""
}

// describeSharedRack describes voters or replicas that are in fewer racks than before the fault, although that is over
// and a node of another rack could take one. Otherwise it returns "".
func (f *healingFeature) describeSharedRack(w *World) string {
	if f.before == nil || w.plan.Header.Racks == 0 {
		return ""
	}
	isWeaker := func(now, before []event.NodeID, spares []int) bool {
		inOtherRack := func(id int) bool { return w.sharingRack(now, id, event.NoNode) == 0 }
		return len(now) == len(before) && w.countRacks(now) < w.countRacks(before) &&
			slices.ContainsFunc(spares, inOtherRack)
	}
	im, voters := w.ledger.Image(), w.currentVoters()
	if len(f.voters)%2 == 1 && (len(voters) > len(f.voters) || isWeaker(voters, f.voters, f.spareVoters(w, im))) {
		return fmt.Sprintf("the voters %v have not returned to the racks of %v", voters, f.voters)
	}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			_, old := f.before.StoredPartition(t.TP(p.Number))
			if old != nil && p.Leader != metadata.NoLeader && len(p.ISR) == len(p.Replicas) &&
				isWeaker(p.Replicas, old.Replicas, f.spares(w, im, t, p, roomyPercent)) {
				return fmt.Sprintf("the replicas %v of %s-%d have not returned to the racks of %v", p.Replicas, t.Name,
					p.Number, old.Replicas)
			}
		}
	}
	return ""
}

func (w *World) countRacks(nodes []event.NodeID) (racks int) {
	for i, id := range nodes {
		if w.sharingRack(nodes[:i], int(id), event.NoNode) == 0 {
			racks++
		}
	}
	return racks
}

// noteReplacements remembers which partitions have left the first victim.
func (f *healingFeature) noteReplacements(im *metadata.Image) {
	if im == f.noted || len(f.victims) == 0 {
		return
	}
	if f.noted == nil {
		f.replaced = map[event.TP]bool{}
	}
	f.noted = im
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if !p.IsReassigning() && !slices.Contains(p.Replicas, event.NodeID(f.victims[0])) {
				f.replaced[t.TP(p.Number)] = true
			}
		}
	}
}
