package healing

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/workload"
)

// This file injects fault.HealingSetup.Then, and checks how the controller reacts to it.

// followUpState is the progress of the second part of a lasting fault.
type followUpState struct {
	followedUp bool       // the part that waits for a move is over
	move       event.TP   // the first that replaces a lost replica
	target     int        // the broker that it copies to
	resumedAt  event.Time // when a victim's return ended a pause of healing; 0 if none has
	// cancellation was started at struckAt, under the controller of cancelEpoch. It is nil unless the plan has one.
	cancellation *workload.Cancellation
	cancelEpoch  int32
}

// sourceDowntime outlasts the fencing of the sources, and the reaction to the full target.
const sourceDowntime = fencingTime + reactionTime

// followUp injects the second part of a fault as soon as the controller has started to replace a replica.
func (sc *Scenario) followUp(r *scenario.Run) {
	x, im := r.Header().Healing, r.Ledger().Image()
	overdue := r.Now() > sc.struckAt+event.Time(x.TimeoutMs)*event.Millisecond+fencingTime
	if x.Then == fault.ThenReturns && overdue && !r.Status(sc.victims[0]).Running && isPaused(r) {
		r.Hit("world/mass-loss-ends")
		sc.followedUp, sc.resumedAt, sc.struckAt = true, r.Now(), r.Now()
		r.Boot(sc.victims[0])
		return
	}
	if sc.move != (event.TP{}) { // The sources have crashed.
		if _, p := im.StoredPartition(sc.move); p == nil || p.Leader == metadata.NoLeader {
			r.Hit("world/move-loses-sources")
			sc.followedUp = true
			sc.fillTarget(r)
		}
		return
	}
	t, p := findReplacement(im)
	if p == nil {
		return
	}
	target := int(p.Adding[0])
	sc.followedUp, sc.move, sc.target = true, t.TP(p.Number), target
	switch leader := r.ActiveController(); {
	case x.Then == fault.ThenTargetLost && sc.canSpare(r, target):
		r.Hit("world/move-loses-target")
		sc.victims = append(sc.victims, target)
		sc.crash(r, target, 100*cluster.SettleTime)
	case x.Then == fault.ThenTargetHangs && sc.canSpare(r, target):
		r.Hit("world/move-target-hangs")
		sc.victims = append(sc.victims, target)
		sc.hang(r, target)
	case x.Then == fault.ThenTargetFills:
		r.Hit("world/move-target-fills")
		sc.fillTarget(r)
	case x.Then == fault.ThenSourcesLost && !slices.ContainsFunc(p.ISR, func(id event.NodeID) bool {
		return slices.Contains(sc.voters, id) || !r.Status(int(id)).Running
	}):
		sc.followedUp = false
		for _, id := range p.ISR {
			sc.crash(r, int(id), sourceDowntime)
		}
	case x.Then == fault.ThenCanceled && leader >= 0 && !t.IsDeleted():
		sc.cancellation = &workload.Cancellation{Topic: t.Name, Partition: p.Number}
		sc.cancelEpoch, sc.struckAt = im.Epoch(), r.Now()
		r.StartClient(workload.NewCanceler(r.NextClientID(), r.Header(), int(p.Leader), sc.cancellation))
	case x.Then == fault.ThenFailover && leader >= 0 && !slices.Contains(sc.victims, leader):
		r.Hit("world/move-loses-controller")
		sc.tight.forgetSizes(im, event.NodeID(leader))
		sc.crash(r, leader, event.Time(r.Event()%3000)*event.Millisecond)
	case x.Then == fault.ThenReturns && !r.Status(sc.victims[0]).Running:
		r.Hit("world/lost-broker-returns")
		r.Boot(sc.victims[0])
	}
}

func (sc *Scenario) fillTarget(r *scenario.Run) {
	sc.struckAt = r.Now()
	for _, d := range disksOf(r, sc.target) {
		sc.setOtherFiles(d, r.Header().Healing.DiskBytes/100*(fullPercent+1))
	}
}

// findReplacement returns a partition whose lost replica is moving in im, or nil.
func findReplacement(im *metadata.Image) (topic *metadata.Topic, moving *metadata.Partition) {
	if im.HealingMoves() == 0 {
		return nil, nil
	}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if p.Cause == event.MoveLostReplica {
				topic, moving = t, p
			}
		}
	}
	return topic, moving
}

// checkFollowUp checks how soon the controller reacts to the second part of the fault.
func (sc *Scenario) checkFollowUp(r *scenario.Run, im *metadata.Image) {
	x := r.Header().Healing
	timeout := event.Time(x.TimeoutMs) * event.Millisecond
	if sc.cancellation != nil && sc.cancellation.Succeeded && r.Now() < sc.struckAt+timeout &&
		im.Epoch() == sc.cancelEpoch {
		r.Hit("world/move-canceled")
		if t, p := im.StoredPartition(sc.move); p != nil && p.IsHealing() {
			r.Failf(property.HealingCautious, "the controller moves %s-%d again %d ms after an operator has canceled "+
				"that, expected it to wait for the timeout", t.Name, p.Number, (r.Now()-sc.struckAt)/event.Millisecond)
		}
	}
	_, replacing := findReplacement(im)
	if since := r.Now() - sc.resumedAt; sc.resumedAt > 0 && since < timeout && replacing != nil {
		r.Failf(property.HealingCautious, "the controller replaces replicas %d ms after a broker has returned from a "+
			"mass loss, expected the timeout to start over", since/event.Millisecond)
	}
	if x.Then != fault.ThenTargetFills || !sc.followedUp || r.Now() < sc.struckAt+reactionTime+10*r.PeerRoundTrip() {
		return
	}
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if id := event.NodeID(sc.target); p.IsHealing() && slices.Contains(p.Adding, id) &&
				!slices.Contains(p.ISR, id) && !slices.Contains(p.ELR, id) && p.Leader != metadata.NoLeader {
				r.Failf(property.HealingPolicy, "%s-%d is still being copied to broker %d, whose disks filled up %d "+
					"ms ago", t.Name, p.Number, id, (r.Now()-sc.struckAt)/event.Millisecond)
			}
		}
	}
}
