package reference

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
)

// decisionTrial puts dangerous and outdated requests to a controller on a committed image, and checks the records that
// it would append. A client would rarely send them in the short states in which they matter, and the run
// could not continue after some of them.
type decisionTrial struct {
	*fault.Seq
	m          *Model
	controller *controller.Controller
	image      *metadata.Image
}

// checkDecisions checks a committed change, and then tries requests that concern the changed brokers and one of the
// changed partitions.
func (m *Model) checkDecisions(before, im *metadata.Image) {
	changes := changedPartitions(before, im)
	if text := describeUnsafeChange(before, im, changes); text != "" {
		m.failf(property.ElectionRules, "at metadata offset %d, %s", im.Offset(), text)
	}
	if slices.ContainsFunc(changes, partitionChange.completesWhileDegraded) {
		m.cl.Hit("decision/completed-while-degraded")
	}
	seed := m.header.Seed
	if m.controller == nil {
		m.controller = controller.New(controller.Config{Settings: m.broker().Settings(), MaxBytes: 1 << 30})
	}
	d := decisionTrial{fault.NewRand(seed, fault.StreamWorkload, ^uint64(im.Offset())).Seq(), m, m.controller, im}
	m.cl.Count(property.ControllerRefusals)
	var brokers []event.NodeID
	for b := range im.Brokers() {
		brokers = append(brokers, b.Node)
		if b != before.Broker(b.Node) {
			d.unregister(b)
		}
	}
	if len(changes) == 0 {
		return
	}
	if c := fault.Pick(d.Seq, changes...); !c.topic.IsDeleted() {
		d.reassign(c, fault.Pick(d.Seq, brokers...))
		d.cancelReassignment(c)
		d.electPreferred(c)
		d.electUnclean(c)
		d.forceLeader(c)
		d.expandISR(c)
	}
}

// decide checks the records for req against the rules for any change, and returns the image with them. It is the
// trial's image if there are none.
func (d *decisionTrial) decide(req event.Body) *metadata.Image {
	records, _ := d.controller.Decide(d.image, 0, req)
	if len(records) == 0 {
		return d.image
	}
	after := controller.Draft(d.image, records)
	changes := changedPartitions(d.image, after)
	text := describeUnsafeChange(d.image, after, changes)
	for _, c := range changes {
		if rule := brokenRule(after, c.tp(), c.next, c.minISR(after)); rule != "" {
			text = fmt.Sprintf("%s: %s", rule, c)
		}
	}
	if text != "" {
		d.fail(req, text)
	}
	return after
}

func (d *decisionTrial) accepts(req event.Body) bool { return d.decide(req) != d.image }

func (d *decisionTrial) fail(req event.Body, text string) {
	d.m.failf(property.ControllerRefusals, "at metadata offset %d, the controller would accept %T%+v, although %s",
		d.image.Offset(), req, req, text)
}

func (d *decisionTrial) unregister(b *metadata.Broker) {
	switch {
	case d.accepts(&event.UnregisterBroker{Broker: b.Node}):
		d.m.cl.Hit("decision/unregistered")
	case b.Fenced:
		d.m.cl.Hit("decision/unregister-refused-last-copy")
	default:
		d.m.cl.Hit("decision/unregister-refused-running")
	}
}

// reassign replaces a replica with target, or only removes it if target has another one.
func (d *decisionTrial) reassign(c partitionChange, target event.NodeID) {
	leaving := d.Below(len(c.next.Replicas))
	replicas := slices.Delete(slices.Clone(c.next.Replicas), leaving, leaving+1)
	if !slices.Contains(replicas, target) {
		replicas = append(replicas, target)
	}
	move := []event.Reassignment{{PartitionNamed: c.name(), Replicas: replicas}}
	switch {
	case d.accepts(&event.AlterPartitionReassignments{Partitions: move}):
		d.m.cl.Hit("decision/reassigned")
	case !slices.Contains(c.next.Replicas, target) && isFenced(d.image, target):
		d.m.cl.Hit("decision/reassign-refused-fenced")
	}
}

func (d *decisionTrial) cancelReassignment(c partitionChange) {
	cancel := []event.Reassignment{{PartitionNamed: c.name(), Cancel: true}}
	switch {
	case !c.next.IsReassigning():
	case d.accepts(&event.AlterPartitionReassignments{Partitions: cancel}):
		d.m.cl.Hit("decision/canceled")
	default:
		d.m.cl.Hit("decision/cancel-refused")
	}
}

func (d *decisionTrial) electPreferred(c partitionChange) {
	switch {
	case d.accepts(&event.ElectLeaders{Leader: event.NoNode, Partitions: []event.PartitionNamed{c.name()}}):
		d.m.cl.Hit("decision/preferred-elected")
	case !isElectable(c.next, c.next.Replicas[0]):
		d.m.cl.Hit("decision/preferred-refused-behind")
	}
}

func (d *decisionTrial) electUnclean(c partitionChange) {
	req := &event.ElectLeaders{
		Unclean: true, Leader: fault.Pick(d.Seq, c.next.Replicas...), Partitions: []event.PartitionNamed{c.name()},
	}
	switch accepted, hasLeader := d.accepts(req), c.next.Leader != metadata.NoLeader; {
	case accepted && hasLeader:
		d.fail(req, fmt.Sprintf("broker %d leads the partition", c.next.Leader))
	case accepted:
		d.m.cl.Hit("decision/unclean-elected")
	case hasLeader:
		d.m.cl.Hit("decision/unclean-refused-has-leader")
	default:
		d.m.cl.Hit("decision/unclean-refused-down")
	}
}

// forceLeader plays an operator who may have missed the last change.
func (d *decisionTrial) forceLeader(c partitionChange) {
	seen := fault.Pick(d.Seq, c.old, c.next)
	req := &event.ForceLeader{
		TP: c.tp(), Leader: fault.Pick(d.Seq, seen.Replicas...), LeaderEpoch: seen.LeaderEpoch, ISR: seen.ISR,
	}
	outdated := seen.LeaderEpoch < c.next.LeaderEpoch || len(seen.ISR) != len(c.next.ISR)
	switch accepted := d.accepts(req); {
	case accepted && outdated:
		d.fail(req, fmt.Sprintf("the operator has not seen that %s", c))
	case accepted:
		d.m.cl.Hit("decision/leader-forced")
	case outdated:
		d.m.cl.Hit("decision/force-refused-outdated")
	}
}

// expandISR plays a leader that may have missed the last change, or a restart of the follower that it proposes.
func (d *decisionTrial) expandISR(c partitionChange) {
	seen, restarts := fault.Pick(d.Seq, c.old, c.next), fault.Pick[int64](d.Seq, 0, 0, 1)
	follower := d.image.Broker(fault.Pick(d.Seq, seen.Replicas...))
	if seen.Leader == metadata.NoLeader || follower == nil || slices.Contains(seen.ISR, follower.Node) {
		return
	}
	q := event.ISRProposal{TP: c.tp(), LeaderEpoch: seen.LeaderEpoch, PartitionEpoch: seen.PartitionEpoch}
	for _, id := range seen.ISR {
		q.ISR = append(q.ISR, event.ISRMember{Node: id, BrokerEpoch: -1})
	}
	q.ISR = append(q.ISR, event.ISRMember{Node: follower.Node, BrokerEpoch: follower.Epoch - restarts})
	req := &event.AlterPartition{Broker: seen.Leader, Epoch: seen.LeaderBrokerEpoch, Partitions: []event.ISRProposal{q}}
	_, p := d.decide(req).StoredPartition(c.tp())
	switch accepted, outdated := !slices.Equal(p.ISR, c.next.ISR), seen == c.old || restarts > 0; {
	case accepted && outdated:
		d.fail(req, fmt.Sprintf("broker %d has epoch %d, and %s", follower.Node, follower.Epoch, c))
	case accepted:
		d.m.cl.Hit("decision/isr-expanded")
	case outdated:
		d.m.cl.Hit("decision/isr-refused-outdated")
	default:
		d.m.cl.Hit("decision/isr-refused-down")
	}
}
