package active

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// ShutdownHandoverTimeout is how long a controlled shutdown waits for successors to catch up. The remaining leaderships
// then move as in a failover.
const ShutdownHandoverTimeout = 5 * event.Second

// shutdownRequest names the registration that has asked for a controlled shutdown.
type shutdownRequest struct {
	node     event.NodeID
	epoch    int64
	deadline event.Time        // for its handovers
	since    *metadata.Image   // at its first request
	checked  *metadata.Image   // the last image that was searched for its leaderships
	report   *event.StopReport // nil if the broker has sent none
}

// BeginShutdown schedules the controlled shutdown of the local broker, which must lead and be registered. Other brokers
// ask for theirs in a heartbeat.
func (c *Controller) BeginShutdown(in Input) {
	c.setInput(in)
	c.requireLeader("BeginShutdown")
	c.queueShutdown(c.localBroker(), in.Local.Stop)
}

// CanStop reports whether the local broker, which must lead, can stop without interrupting a round or the controlled
// shutdown of another broker.
func (c *Controller) CanStop(in Input) bool {
	c.setInput(in)
	c.requireLeader("CanStop")
	for b := range in.Image.Brokers() {
		if b.Node != c.node && b.InControlledShutdown && !b.Fenced && !c.session(b.Node).gone {
			return false
		}
	}
	return !c.epoch.round.open && len(c.epoch.shutdowns) == 0
}

// queueShutdown schedules the controlled shutdown of b for the next round.
func (c *Controller) queueShutdown(b *metadata.Broker, report *event.StopReport) {
	e := &c.epoch
	isSame := func(q shutdownRequest) bool { return q.node == b.Node && q.epoch == b.Epoch }
	if !slices.ContainsFunc(e.shutdowns, isSame) {
		e.shutdowns = append(e.shutdowns, shutdownRequest{
			node: b.Node, epoch: b.Epoch, deadline: c.in.Now + ShutdownHandoverTimeout, since: c.in.Image,
			report: report,
		})
	}
}

// isPending reports whether the process that has made the request q is still active in im.
func (q shutdownRequest) isPending(im *metadata.Image) bool {
	b := im.Broker(q.node)
	return b.IsActive() && b.Epoch == q.epoch
}

// stoppingBrokers returns the brokers that are handing over their leaderships. Every decision gets them in its draft.
func (c *Controller) stoppingBrokers() (nodes []event.NodeID) {
	for _, q := range c.epoch.shutdowns {
		if q.isPending(c.epoch.round.draft) {
			nodes = append(nodes, q.node)
		}
	}
	return nodes
}

// decideShutdown advances the next scheduled shutdown that may make progress, and reports whether there was one. The
// broker stays active until it has handed over. It repeats its request meanwhile, so the deadline needs no timer.
func (c *Controller) decideShutdown(out *event.Buf) bool {
	e := &c.epoch
	e.shutdowns = slices.DeleteFunc(e.shutdowns, func(q shutdownRequest) bool { return !q.isPending(e.round.draft) })
	var stopping []controller.Stopping
	for _, q := range e.shutdowns {
		stopping = append(stopping, controller.Stopping{Node: q.node, Since: q.since})
	}
	for i, q := range e.shutdowns {
		overdue := c.in.Now >= q.deadline
		if mutant.Enabled(mutant.ShutdownSkipsHandover) {
			overdue = true
		}
		if q.checked == c.in.Image && !overdue {
			continue
		}
		e.shutdowns[i].checked = c.in.Image
		holders := c.findLeaderAckHolders(q.node)
		hadSpare := countSpareVoters(q.since, c.quorum.Voters()) > 0
		c.decideByScan(func(im *metadata.Image, notes *event.Buf) []metadata.Record {
			handovers, done := c.decider.HandOverAll(im, stopping, i)
			if !done && !overdue {
				return handovers
			}
			if !done {
				notes.Hit("controller/shutdown-handover-expired")
				notes.Audit(event.Audit{
					Request: "handover timed out: records acknowledged with acks=1 may be lost",
					Detail:  fmt.Sprintf("broker %d stops before all its successors have caught up", q.node),
				})
			}
			notes.Touch(controller.ScanCost(im))
			awaited := c.decider.AwaitISRs(im, q.since, holders)
			if len(awaited) > 0 {
				notes.Hit("controller/isr-awaited")
			}
			records := append(awaited, c.decider.BeginControlledShutdown(controller.Draft(im, awaited), q.node)...)
			if hadSpare {
				records = c.awaitRunningHolders(im, records, holders, notes)
			}
			return records
		}, out)
		return true
	}
	return false
}

// awaitRunningHolders adds to the records of a shutdown those for the partitions whose ELR the broker enters with it.
// If voters stop together, the leaders have not waited for commits, and may not learn that the quorum has ended. The
// additions precede the record that lets the broker exit.
func (c *Controller) awaitRunningHolders(
	im *metadata.Image, records []metadata.Record, holders []controller.AckHolder, notes *event.Buf,
) []metadata.Record {
	last := slices.IndexFunc(records, func(r metadata.Record) bool {
		_, ok := r.(*metadata.BrokerRegistrationChangeRecord)
		return ok
	})
	node := records[last].(*metadata.BrokerRegistrationChangeRecord).Broker
	running := slices.DeleteFunc(slices.Clone(holders), func(h controller.AckHolder) bool {
		return h.Node == node || h.Report != nil
	})
	if len(running) == 0 {
		return records
	}
	left := controller.Draft(im, records[:last])
	awaited := c.decider.AwaitISRs(left, left, running)
	if len(awaited) > 0 {
		notes.Hit("controller/running-leader-awaited")
	}
	return slices.Insert(records, last, awaited...)
}

// findLeaderAckHolders returns the brokers that have taken writes with acks=1, and cannot hand over once the shutdown
// of node is committed. That is only node, unless the quorum ends with it. One that has not asked to stop has no
// report, because it may acknowledge more records before it learns that the quorum has ended.
func (c *Controller) findLeaderAckHolders(node event.NodeID) (holders []controller.AckHolder) {
	im := c.epoch.round.draft
	// A voter that has restarted counts as stopped until it registers, so the count can be negative.
	endsQuorum := countSpareVoters(im, c.quorum.Voters()) <= 0 && c.isVoter(im.Broker(node))
	for b := range im.Brokers() {
		leaderAcks := !c.session(b.Node).commitsOnly
		if b.Node == c.node {
			leaderAcks = c.in.Local.LeaderAcks
		}
		if leaderAcks && b.IsActive() && (b.Node == node || endsQuorum) {
			holders = append(holders, controller.AckHolder{Node: b.Node, Report: c.findStopReport(b)})
		}
	}
	return holders
}

// findStopReport returns the report with which b has asked for its shutdown, or nil.
func (c *Controller) findStopReport(b *metadata.Broker) *event.StopReport {
	for _, q := range c.epoch.shutdowns {
		if q.node == b.Node && q.epoch == b.Epoch {
			return q.report
		}
	}
	return nil
}

// countSpareVoters returns how many more voters can stop cleanly before no majority is left. A voter that has stopped
// without a controller is only fenced.
func countSpareVoters(im *metadata.Image, voters []event.Voter) int {
	spare := len(voters) - quorum.Majority(len(voters))
	for _, v := range voters {
		if b := im.Broker(v.Node); b != nil && !b.IsActive() {
			spare--
		}
	}
	return spare
}

// ClassifyStoppedVoters returns what the stopped voters in im have left of the quorum.
func ClassifyStoppedVoters(im *metadata.Image, voters []event.Voter) event.VotersStopped {
	switch spare := countSpareVoters(im, voters); {
	case spare < 0:
		return event.QuorumStopped
	case spare == 0:
		return event.QuorumHasNoSpare
	}
	return event.QuorumHasSpare
}
