package active

import (
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/controller/heal"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// healing is the active controller's part of self-healing.
type healing struct {
	healer  *heal.Healer    // nil until the first load report
	due     bool            // The next round without records begins a pass.
	pass    *heal.Pass      // the pass in progress, or nil
	reports []delayedReport // the reports that have arrived during a pass, oldest first
}

type delayedReport struct {
	at     event.Time
	broker *metadata.Broker
	load   *event.LoadReport
}

// delayedReportsPerBroker bounds healing.reports. A pass that outlasts so many reports is followed by a long pause, in
// which the brokers report again.
const delayedReportsPerBroker = 4

// ReportLoad records the load of the local broker, which must lead and be registered, and schedules a pass of
// self-healing. It retains load. Other brokers report theirs in a heartbeat.
func (c *Controller) ReportLoad(in Input, load *event.LoadReport) {
	c.setInput(in)
	c.requireLeader("ReportLoad")
	c.recordLoad(c.localBroker(), load)
	c.epoch.healing.due = true
}

// Healing returns the immutable status of self-healing, which is nil before the first pass of this epoch, and the
// number of its actions in this epoch.
func (c *Controller) Healing() (status *event.HealingStatus, actions uint64) {
	healer := c.epoch.healing.healer
	return healer.Status(), healer.Actions()
}

// markDamagedLeaders returns a copy of req with Reassignment.LeaderDamaged set.
func (c *Controller) markDamagedLeaders(req *event.AlterPartitionReassignments) *event.AlterPartitionReassignments {
	h := &c.epoch.healing
	if h.pass != nil { // The pass owns the Healer. Only ErrorReply gets here then.
		return req
	}
	marked := *req
	marked.Partitions = slices.Clone(req.Partitions)
	for i, r := range marked.Partitions {
		t := c.in.Image.TopicNamed(r.Name)
		marked.Partitions[i].LeaderDamaged = t != nil && h.healer.IsDamaged(t.TP(r.Partition))
	}
	return &marked
}

// recordLoad passes the load of broker b to the Healer, as soon as no pass is using that.
func (c *Controller) recordLoad(b *metadata.Broker, load *event.LoadReport) {
	h := &c.epoch.healing
	c.session(b.Node).diskFull = load.Full
	if h.healer == nil {
		h.healer = heal.New(c.decider, c.in.Now)
	}
	switch {
	case h.pass == nil && len(h.reports) == 0:
		h.healer.Report(c.in.Now, b, load)
	case len(h.reports) < delayedReportsPerBroker*c.in.Image.BrokerCount():
		h.reports = append(h.reports, delayedReport{c.in.Now, b, load})
	}
}

// deliverDelayedReport gives the Healer one of the delayed reports, if it can take one.
func (c *Controller) deliverDelayedReport() {
	h := &c.epoch.healing
	if h.pass != nil || len(h.reports) == 0 {
		return
	}
	r := h.reports[0]
	h.reports = slices.Delete(h.reports, 0, 1)
	h.healer.Report(r.at, r.broker, r.load)
	if len(h.reports) > 0 {
		c.owner.RequestTick()
	}
}

// advanceHealing begins a pass of the Healer on the committed image, if one is due, or continues one. The pass adds
// records to the round, or replaces that with a voter change. advanceHealing reports whether it must be called again.
func (c *Controller) advanceHealing(out *event.Buf) bool {
	pass := c.epoch.healing.pass
	if pass == nil {
		return c.beginPass(out)
	}
	pass.ChangeVoters(out)
	if c.quorum.End() > c.epoch.round.end {
		pass.Plan(out) // A pass must run all its steps, but a voter change shares its round with no other record.
		c.endPass(out)
		c.awaitVoterChange()
		return false
	}
	c.decide(decision{
		decide: func(im *metadata.Image, notes *event.Buf) []metadata.Record {
			return withHandovers(im, pass.Plan(notes))
		},
		accept: func(_ []metadata.Record, out *event.Buf) bool {
			c.endPass(out)
			return true
		},
	}, out)
	return false
}

// beginPass starts the survey of a new pass if one is due, and reports whether it did.
func (c *Controller) beginPass(out *event.Buf) bool {
	h, links, im := &c.epoch.healing, &c.epoch.links, c.in.Image
	if !h.due && (h.healer == nil || !h.healer.IsSpareReady(im, healerQuorum{c})) {
		return false
	}
	h.due = false
	h.pass = h.healer.Begin(heal.Input{
		Now: c.in.Now, WallMs: c.in.Doubt.Lower(c.in.WallMs), Image: im, Settings: c.settingsAt(im),
		Outages: new(c.in.Local.Outages), Quorum: healerQuorum{c},
		Isolated: slices.Concat(links.Demoted, links.Stuck),
		Links: controller.Links{
			Broken: links.Broken, Stuck: links.Stuck, Demoted: slices.Concat(c.recentlyDemoted(), links.Stuck),
		},
	})
	if h.pass == nil {
		return false
	}
	c.task.Compute(im.PartitionCount(), h.pass.Survey, func(*event.Buf) {}, out)
	return true
}

func (c *Controller) endPass(out *event.Buf) {
	h := &c.epoch.healing
	h.pass.End(out)
	h.pass = nil
	if len(h.reports) > 0 {
		c.owner.RequestTick()
	}
}

// healerQuorum implements heal.Quorum.
type healerQuorum struct{ c *Controller }

func (q healerQuorum) Members() (members []heal.Member) {
	for _, r := range q.c.quorum.Replicas() {
		members = append(members, heal.Member{
			ID: r.ID, IsVoter: r.IsVoter, CaughtUp: q.c.isRecent(r.LastCaughtUp), LastFetch: r.LastFetch, End: r.End,
		})
	}
	return members
}

func (q healerQuorum) Rejoining() []event.NodeID { return q.c.quorum.RejoiningVoters() }

func (q healerQuorum) Change(id event.VoterID, add bool, out *event.Buf) (refusal string) {
	_, refusal = q.c.changeVoters(voterChange{voter: event.Voter{VoterID: id}, add: add}, out)
	return refusal
}
