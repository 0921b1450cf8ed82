package healing

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/workload"
)

// state is what the rules know of a cluster at one moment.
type state struct {
	setup  *fault.HealingSetup
	image  *metadata.Image // the newest that is committed
	hosts  []host          // by node
	victim event.NodeID    // the first that the lasting fault has hit
	// voters and replicas are the metadata quorum as the active controller knows it, or nil if there is none.
	voters   []event.NodeID
	replicas []quorum.Replica
	// skips reports whether a partition is too damaged to be healed.
	skips func(tp event.TP) bool
	hit   func(probe string)
}

// host is one node.
type host struct {
	running, hung bool // A hung node runs with a disk that does not respond.
	dedicated     bool
	rack          string
	disks         []diskUse
	logs          map[event.TP]int64 // the sizes of its replicas in bytes; never iterated
}

// diskUse is one disk of a host.
type diskUse struct {
	used int64 // bytes
	logs []event.TP
}

// observe returns the current state of the run.
func (sc *Scenario) observe(r *scenario.Run) *state {
	s := &state{
		setup: r.Header().Healing, image: r.Ledger().Image(), victim: event.NodeID(sc.victims[0]),
		voters: currentVoters(r), hit: r.Hit,
		skips: func(tp event.TP) bool { return r.Skips(property.HealingConverges, r.CurrentDamage(tp)) },
	}
	if leader := r.ActiveController(); leader >= 0 {
		log, _ := r.Broker(leader).Quorum()
		s.replicas = log.Replicas()
	}
	for node := range r.NodeCount() {
		h := host{
			running: r.Status(node).Running, hung: slices.Contains(sc.hung, node), dedicated: node >= r.BrokerCount(),
			rack: r.Rack(node), logs: map[event.TP]int64{},
		}
		for _, p := range r.Ledger().Partitions() {
			h.logs[p.TP] = r.LogBytes(node, p.TP)
		}
		for _, d := range disksOf(r, node) {
			use := diskUse{used: sc.used(d)}
			d.logs(func(tp event.TP, _ int64) { use.logs = append(use.logs, tp) })
			h.disks = append(h.disks, use)
		}
		s.hosts = append(s.hosts, h)
	}
	return s
}

// currentVoters returns the voters that the active controller knows, or nil if there is none.
func currentVoters(r *scenario.Run) (voters []event.NodeID) {
	if leader := r.ActiveController(); leader >= 0 {
		log, _ := r.Broker(leader).Quorum()
		for _, v := range log.Voters() {
			voters = append(voters, v.Node)
		}
	}
	return voters
}

// works reports whether a node runs, and its disk responds.
func (s *state) works(id event.NodeID) bool { return s.hosts[id].running && !s.hosts[id].hung }

// unhealed describes something that the controller could heal and has not, or returns "".
func (s *state) unhealed() string {
	im, x := s.image, s.setup
	paused := x.Maintenance || cluster.TooManyDown(im, x.LostPercent)
	for node, h := range s.hosts {
		// An observer whose disk hangs stops fetching metadata, so it may lose track of the controller and be fenced.
		if b := im.Broker(event.NodeID(node)); b == nil || b.Fenced == h.running && !h.hung {
			return fmt.Sprintf("the metadata does not show whether broker %d runs", node)
		}
	}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if p.Leader == metadata.NoLeader || !s.works(p.Leader) || s.skips(t.TP(p.Number)) {
				continue
			}
			problem := s.describeLostReplica(t, p, paused)
			switch {
			case problem != "" || paused:
			case x.Fault == fault.HealFilling:
				problem = s.describeFillingDisk(t, p)
			case x.Fault == fault.HealSlow:
				problem = s.describeSlowReplica(t, p)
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
	return s.describeLostVoter()
}

func targetsOf(p *metadata.Partition) []event.NodeID {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(n event.NodeID) bool {
		return slices.Contains(p.Removing, n)
	})
}

// spares returns the running brokers on each of whose disks a replica of p would leave at most percent in use, also
// after the copies that are under way.
func (s *state) spares(t *metadata.Topic, p *metadata.Partition, percent int64) (ids []event.NodeID) {
	im := s.image
	limit := s.setup.DiskBytes/100*percent - s.hosts[p.Leader].logs[t.TP(p.Number)]
	for node, h := range s.hosts {
		id := event.NodeID(node)
		lacksRoom := func(d diskUse) bool { return d.used+s.uncopiedBytes(id) > limit }
		if !h.dedicated && s.works(id) && !slices.Contains(p.Replicas, id) && !im.Broker(id).Slow &&
			len(im.Broker(id).Offline) == 0 && !im.IsCordoned(id) && !slices.ContainsFunc(h.disks, lacksRoom) {
			ids = append(ids, id)
		}
	}
	return ids
}

// uncopiedBytes returns what broker id has yet to copy of the replicas that are moving to it.
func (s *state) uncopiedBytes(id event.NodeID) (bytes int64) {
	for t := range s.image.StoredTopics() {
		for p := range t.Partitions() {
			if tp := t.TP(p.Number); p.Leader != metadata.NoLeader && slices.Contains(p.Adding, id) {
				bytes += max(s.hosts[p.Leader].logs[tp]-s.hosts[id].logs[tp], 0)
			}
		}
	}
	return bytes
}

func (s *state) describeLostReplica(t *metadata.Topic, p *metadata.Partition, paused bool) string {
	complete := true
	for _, id := range targetsOf(p) {
		if s.works(id) {
			continue
		}
		complete = false
		switch {
		case slices.Contains(p.ELR, id) && slices.Contains(p.Adding, id):
		case slices.Contains(p.ISR, id) && slices.Contains(p.Adding, id): // Its copy was complete when it hung.
		case s.hosts[id].running && len(s.spares(t, p, replacePercent)) == 0:
		case slices.Contains(p.Adding, id) && p.IsHealing():
			return fmt.Sprintf("is still moving to the lost broker %d", id)
		case !paused && (p.IsHealing() || !p.IsReassigning()) && len(s.spares(t, p, replacePercent)) > 0:
			return fmt.Sprintf("keeps its replica on the lost broker %d", id)
		}
	}
	if complete && p.IsReassigning() {
		return "is still moving"
	}
	return ""
}

// sharingRack counts the replicas in the rack of a node, other than that on skip.
func (s *state) sharingRack(replicas []event.NodeID, node, skip event.NodeID) (n int) {
	for _, id := range replicas {
		if id != skip && s.hosts[id].rack == s.hosts[node].rack {
			n++
		}
	}
	return n
}

func (s *state) describeFillingDisk(t *metadata.Topic, p *metadata.Partition) string {
	victim, tp := s.victim, t.TP(p.Number)
	isOnFullDisk := slices.ContainsFunc(s.hosts[victim].disks, func(d diskUse) bool {
		return slices.Contains(d.logs, tp) && d.used >= s.setup.DiskBytes/100*fullPercent
	})
	if !slices.Contains(p.Replicas, victim) || s.hosts[p.Leader].logs[tp] == 0 || !isOnFullDisk {
		return ""
	}
	for _, id := range s.spares(t, p, roomyPercent) {
		if s.sharingRack(p.Replicas, id, victim) <= s.sharingRack(p.Replicas, victim, victim) {
			return fmt.Sprintf("stays on the full disk of broker %d although broker %d has room", victim, id)
		}
	}
	return ""
}

func (s *state) describeSlowReplica(t *metadata.Topic, p *metadata.Partition) string {
	switch {
	case !hasCanaryReplica(s.image, s.victim): // nothing makes it flush
	case p.Leader == s.victim && len(p.ISR) > 1:
		return "is led by the slow broker"
	case t.Name == workload.CanaryTopic && slices.Contains(p.ISR, s.victim) && len(p.ISR) > 2:
		return "waits for the slow broker"
	case len(p.ISR) < min(len(p.Replicas), max(2, s.image.MinISR().Of(t, p))):
		return "has given up a replica that it needs"
	}
	return ""
}

func hasCanaryReplica(im *metadata.Image, node event.NodeID) bool {
	for p := range im.TopicNamed(workload.CanaryTopic).Partitions() {
		if slices.Contains(p.Replicas, node) {
			return true
		}
	}
	return false
}

// spareVoters returns the working observers whose votes no operator has removed. A broker qualifies only if a broker
// other than lost, which may be event.NoNode, is a voter.
func (s *state) spareVoters(lost event.NodeID) (ids []event.NodeID) {
	taken := slices.Concat(s.voters, s.image.QuorumGoal().Removed)
	isOtherBroker := func(id event.NodeID) bool { return id != lost && !s.hosts[id].dedicated }
	brokersVote := slices.ContainsFunc(s.voters, isOtherBroker)
	if !brokersVote && lost != event.NoNode && !s.hosts[lost].dedicated {
		s.hit("world/only-voting-broker-lost")
	}
	for node, h := range s.hosts {
		if id := event.NodeID(node); s.works(id) && !slices.Contains(taken, id) && (brokersVote || h.dedicated) {
			ids = append(ids, id)
		}
	}
	return ids
}

// describeLostVoter describes a voter that is down, or cannot flush the metadata, although the quorum would be as safe
// or safer without it.
func (s *state) describeLostVoter() string {
	if s.voters == nil {
		return "there is no active controller"
	}
	for _, m := range s.replicas {
		id := m.ID.Node
		lost := !s.hosts[id].running || !s.works(id) && m.End <= s.image.Offset()
		if m.IsVoter && lost && (len(s.voters)%2 == 0 || len(s.spareVoters(id)) > 0) {
			return fmt.Sprintf("the lost broker %d is still one of %d voters", id, len(s.voters))
		}
	}
	return ""
}

// describeSharedRack describes voters or replicas that are in fewer racks than before the fault, although that is over
// and a node of another rack could take one. Otherwise it returns "".
func (s *state) describeSharedRack(before *metadata.Image, votersBefore []event.NodeID) string {
	isWeaker := func(now, before, spares []event.NodeID) bool {
		inOtherRack := func(id event.NodeID) bool { return s.sharingRack(now, id, event.NoNode) == 0 }
		return len(now) == len(before) && s.countRacks(now) < s.countRacks(before) &&
			slices.ContainsFunc(spares, inOtherRack)
	}
	grown := len(s.voters) > len(votersBefore)
	if len(votersBefore)%2 == 1 && (grown || isWeaker(s.voters, votersBefore, s.spareVoters(event.NoNode))) {
		return fmt.Sprintf("the voters %v have not returned to the racks of %v", s.voters, votersBefore)
	}
	for t := range s.image.StoredTopics() {
		for p := range t.Partitions() {
			_, old := before.StoredPartition(t.TP(p.Number))
			if old != nil && p.Leader != metadata.NoLeader && len(p.ISR) == len(p.Replicas) &&
				isWeaker(p.Replicas, old.Replicas, s.spares(t, p, roomyPercent)) {
				return fmt.Sprintf("the replicas %v of %s-%d have not returned to the racks of %v", p.Replicas, t.Name,
					p.Number, old.Replicas)
			}
		}
	}
	return ""
}

func (s *state) countRacks(nodes []event.NodeID) (racks int) {
	for i, id := range nodes {
		if s.sharingRack(nodes[:i], id, event.NoNode) == 0 {
			racks++
		}
	}
	return racks
}
