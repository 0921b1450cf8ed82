package heal

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// A broker is degraded if its disk or its links are far slower than those of its peers, or if it keeps pausing. The
// controller demotes it by setting metadata.Broker.Slow (docs/internals/design/replication.md#degraded-brokers).

// symptom is a sign that a broker is degraded. The zero value means none.
type symptom struct {
	kind    string // of the wait in the status
	detail  string
	seenAt  event.Time
	lasting bool // It justifies a demotion. Any other symptom only prolongs one.
}

// demotion is what the controller remembers of the demotions of one incarnation of a broker.
type demotion struct {
	count    int
	cause    symptom    // of the present one; zero until this controller has seen any
	unwellAt event.Time // when the broker last had a symptom, was far behind or did not respond
}

// A demoted broker must be healthy for recoveryFactor times self.healing.slow.disk.timeout.ms. That doubles with each
// further demotion, up to maxDoublings times, in case it is slow only while it leads or is waited for.
const recoveryFactor, maxDoublings = 4, 6

// slowTimeout returns self.healing.slow.disk.timeout.ms, limited so that its multiples do not overflow.
func (v *Pass) slowTimeout() event.Time {
	return min(v.duration(metadata.HealingSlowTimeout), 3600*event.Second)
}

// demoteSlowBrokers marks the degraded brokers, clears the mark of those that have recovered, and moves leaderships off
// the marked ones.
func (v *Pass) demoteSlowBrokers() {
	v.describeIsolation()
	v.compareLinks()
	limit, _ := v.faultLimit()
	marked := 0
	for _, n := range v.nodes {
		if n.isActive() && n.broker.Slow && !n.broker.ControllerOnly() {
			marked++
		}
	}
	for _, n := range v.nodes {
		if n.report != nil && n.broker.Slow && (!n.isActive() || !v.hasReported(n) || len(n.hung) > 0) {
			// A broker that does not respond shows no symptom, but has not recovered.
			n.report.demotion.unwellAt = v.Now
		}
		if !n.isActive() || n.report == nil {
			continue
		}
		n.report.wasInSync = n.report.wasInSync || n.behind == 0
		symptoms := []symptom{v.diskSymptom(n), v.pauseSymptom(n), v.linkSymptom(n)}
		if n.broker.Slow {
			v.restoreIfRecovered(n, symptoms)
			continue
		}
		switch s := v.findCause(n, symptoms); {
		case !s.lasting:
		case v.isPaused():
			v.waitFor(s.kind, n.id, 0, "broker %d is not demoted, because self-healing is paused, but %s", n.id,
				s.detail)
		case marked >= limit:
			v.waitFor(s.kind, n.id, 0, "broker %d is not demoted, because %s allows only %d at a time, but %s", n.id,
				metadata.HealingLostPercent, limit, s.detail)
		default:
			marked++
			v.demote(n, s)
		}
	}
	if len(v.records) == 0 && marked > 0 {
		v.moveLeaders()
	}
}

// findCause returns the first symptom for which n should be demoted now, if there is one.
func (v *Pass) findCause(n *node, symptoms []symptom) symptom {
	if v.duration(metadata.HealingSlowFlush) == 0 {
		return symptom{}
	}
	for _, s := range symptoms {
		lifetime := reportLifetime
		if s.kind == event.WaitPausing { // A broker looks healthy between its pauses.
			lifetime = recoveryFactor * v.slowTimeout()
		}
		if s.lasting && v.Now-s.seenAt <= lifetime && s.seenAt > n.report.demotion.unwellAt {
			return s
		}
	}
	return symptom{}
}

func (v *Pass) demote(n *node, cause symptom) {
	if n.broker.Slow || v.isPaused() || !cause.lasting {
		invariant.Violated("HL-9: broker %d is demoted for %+v, with slow=%t and the pause %q", n.id, cause,
			n.broker.Slow, v.status.Paused.Kind)
	}
	n.report.demotion = demotion{count: n.report.demotion.count + 1, cause: cause, unwellAt: cause.seenAt}
	v.records = append(v.records, v.h.controller.MarkSlow(n.broker, true))
	v.out.Hit("heal/broker-demoted")
	v.act(ActionDemote, n.id, 0, "broker %d gives up its leaderships, and leaves the ISRs that can spare it: %s", n.id,
		cause.detail)
}

// restoreIfRecovered clears the mark of a broker that has kept up without a symptom for a while. It also does during
// maintenance, when the operator needs every replica in the ISR.
func (v *Pass) restoreIfRecovered(n *node, symptoms []symptom) {
	d := &n.report.demotion
	for _, s := range symptoms {
		d.unwellAt = max(d.unwellAt, s.seenAt)
		d.cause = cmp.Or(d.cause, s)
	}
	cause := cmp.Or(d.cause, symptom{kind: event.WaitDemoted, detail: "an earlier controller has logged the cause"})
	if v.isFarBehind(n) {
		d.unwellAt = v.Now
		cause.detail += "; it does not keep up with its leaders"
	}
	required := recoveryFactor * v.slowTimeout() << min(max(d.count-1, 0), maxDoublings)
	// A broker that leads nothing may have too little work to show its fault, so the text claims no more than this.
	reason := "it has shown no symptom for " + formatTime(required)
	switch {
	case v.isSuspended():
		reason = "self-healing is paused"
	case v.duration(metadata.HealingSlowFlush) == 0:
		reason = metadata.HealingSlowFlush + " is 0"
	case v.Now-max(d.unwellAt, v.h.started) < required:
		v.waitFor(cause.kind, n.id, 0, "broker %d is demoted until it has shown no symptom for %s: %s", n.id,
			formatTime(required), cause.detail)
		return
	default:
		n.report.speed.samples = 0
	}
	v.records = append(v.records, v.h.controller.MarkSlow(n.broker, false))
	v.out.Hit("heal/broker-restored")
	v.act(ActionRestore, n.id, 0, "broker %d may lead again, because %s", n.id, reason)
}

// isFarBehind reports whether n copies too slowly to join some ISR. Leaders measure the delays of ISR members only, so
// this is what shows that the links of a demoted broker are still slow. A new replica may be throttled, and one that
// does not advance at all has another fault.
func (v *Pass) isFarBehind(n *node) bool {
	if mutant.Enabled(mutant.LaggingBrokerRestored) {
		return false
	}
	for i := range v.partitions {
		p := &v.partitions[i]
		for _, f := range p.load.Lagging {
			if f.Node == n.id && f.FarBehind && p.Leader != metadata.NoLeader && !p.IsReassigning() &&
				!v.isDown(n, p) && !v.isStalled(n.id, p) {
				return true
			}
		}
	}
	return false
}

// describeIsolation names the brokers that have lost their leaderships because they make no progress
// (docs/internals/design/replication.md#broken-links).
func (v *Pass) describeIsolation() {
	for _, id := range v.Isolated {
		if v.Links.IsCutOff(id) {
			v.waitFor(event.WaitCutOff, id, 0, "broker %d sends heartbeats, but other brokers cannot fetch from "+
				"it: check its MTU, and the firewall rules for its inter-broker listener", id)
		} else if slices.Contains(v.Links.Stuck, id) {
			v.waitFor(event.WaitStuck, id, 0, "broker %d sends heartbeats, but applies no metadata: check the disk "+
				"of its metadata log", id)
		}
	}
}

// moveLeaders runs in every pass while a broker is marked, because topic creation and failovers may choose it.
func (v *Pass) moveLeaders() {
	for i := 0; i < len(v.partitions) && len(v.records) < maxRecords; i++ {
		p := &v.partitions[i]
		if b := v.Image.Broker(p.Leader); b == nil || !b.Slow || p.Handover.Pending {
			continue
		}
		records := v.h.controller.AvoidSlowLeader(v.Image, p.topic, p.Partition, v.Links)
		if len(records) == 0 {
			v.waitFor(WaitSlowLeader, p.Leader, 1, "broker %d is slow, but no other replica of %s can lead",
				p.Leader, p)
			continue
		}
		v.records, p.changed = append(v.records, records...), true
		v.out.Hit("heal/leader-moved")
		v.act(ActionMoveLeader, p.Leader, 1, "%s gets another leader, because broker %d is slow", p, p.Leader)
	}
}
