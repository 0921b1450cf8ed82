package scenario

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/netsim"
	"github.com/highwater-log/highwater/sim/workload"
)

// ForcedElections loses committed records while transactions run. It holds back the replica fetches of one
// broker, and then forces that broker to lead some of the partitions, including those of the coordinators.
type ForcedElections struct {
	Base
	rounds      int // begun so far
	victim      int
	from, until event.Time // the victim's fetches are held back in this time
	elected     bool       // the elections of this round have been requested
}

// forcedElectionTime is the part of a round that is left for its elections, before the victim could catch up.
const forcedElectionTime = 300 * event.Millisecond

// Step implements Scenario.
func (sc *ForcedElections) Step(r *Run) {
	h, im := r.Header(), r.Ledger().Image()
	if r.Phase() != cluster.PhaseChaos || im == nil || im.TopicNamed(metadata.TransactionsTopic) == nil {
		return
	}
	switch {
	case sc.rounds > 0 && !sc.elected && r.Now() >= sc.until-forcedElectionTime:
		sc.elected = true
		sc.elect(r, fault.NewRand(h.Seed, fault.StreamDelay, r.Event()|1<<61).Seq())
	case r.Now() >= sc.until && sc.rounds < h.Transactions.ForcedElections:
		s := fault.NewRand(h.Seed, fault.StreamDelay, r.Event()|1<<61).Seq()
		sc.rounds++
		sc.elected = false
		sc.victim = s.Below(h.BrokerCount())
		sc.from = r.Now() + event.Time(s.Between(200, 1500))*event.Millisecond
		sc.until = sc.from + forcedElectionTime + event.Time(s.Between(0, 4000))*event.Millisecond
	}
}

func (sc *ForcedElections) elect(r *Run, s *fault.Seq) {
	h, victim := r.Header(), event.NodeID(sc.victim)
	for t := range r.Ledger().Image().Topics() {
		if !metadata.IsCoordinatorTopic(t.Name) && h.TopicNamed(t.Name).Name == "" {
			continue
		}
		for p := range t.Partitions() {
			if len(p.Replicas) > 1 && slices.Contains(p.Replicas, victim) && s.OneIn(2) {
				op := &event.ForceLeader{TP: t.TP(p.Number), Leader: victim, LeaderEpoch: p.LeaderEpoch, ISR: p.ISR}
				r.AllowForcedElection(op.TP, p.LeaderEpoch)
				r.StartClient(workload.NewCaller(r.NextClientID(), h, op))
			}
		}
	}
}

// Attach delays the responses to the replica fetches of the broker that is to fall behind.
func (sc *ForcedElections) Attach(*Run) cluster.Hooks {
	return cluster.Hooks{OnPeerRequest: func(cl *cluster.Cluster, node int, pc *cluster.PeerConn, request event.Body) {
		_, isFetch := request.(*event.ReplicaFetch)
		held := node == sc.victim && sc.from <= cl.Now() && cl.Now() < sc.until
		if isFetch && held && cl.Phase() == cluster.PhaseChaos && pc.Connected() {
			pc.Clog(netsim.ToClient, sc.until)
		}
	}}
}
