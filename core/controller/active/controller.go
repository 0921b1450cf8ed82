package active

import (
	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/wait"
)

// Controller is the active controller while the local broker leads the metadata quorum, and rejects requests at other
// times. Only one thread may use it.
type Controller struct {
	cfg          Config
	node         event.NodeID
	owner        Owner
	quorum       Quorum                 // nil before Start
	guard        *acl.Guard             // nil if ACLs are not enforced
	decider      *controller.Controller // It belongs to the task while one is in flight.
	errorDecider *controller.Controller // It serves ErrorReply, which cannot wait for a task.
	in           Input                  // from the latest call that takes one

	epoch epochState

	// Only the following state outlives an epoch.

	// task is a decision of the open round, or one of an earlier epoch, which cannot be interrupted.
	task wait.TaskSlot
	// deciderWallMs and deciderDoubt are the clocks of decider, which stand still during a task.
	deciderWallMs int64
	deciderDoubt  event.ClockDoubt
	// previous is the last active controller that the local broker has followed. It is NoNode if there is none, or if
	// that broker has contacted this controller since.
	previous event.NodeID
	// mustSkipProducerIDs is set from a quorum recovery until the first round after it.
	mustSkipProducerIDs bool
	// resignsAfter is the earliest time at which Poll returns Degraded again.
	resignsAfter event.Time
}

// epochState is the state of one quorum epoch. reset replaces it as a whole (AC-7).
type epochState struct {
	number int32 // notLeading if the local broker does not lead
	queue  []Request
	parked []parkedRequest
	round  round

	sessions   []session         // sorted by node ID
	nextExpiry event.Time        // the earliest expiry of a session; 0 before the first check
	shutdowns  []shutdownRequest // the controlled shutdowns that have yet to begin, oldest first
	// checkVoters is set by a heartbeat from a broker whose directory is not a voter.
	checkVoters bool

	links          linkState
	rebalancer     rebalancer
	trash          trashExpiry
	healing        healing
	uncleanChecked *metadata.Image // the last image that was searched for unclean elections
	growthChecked  *metadata.Image // the last image that was searched for internal topics with too few replicas
}

const notLeading = -1

// New returns a Controller that does nothing until Start.
func New(cfg Config, owner Owner) *Controller {
	c := &Controller{
		cfg:                 cfg,
		node:                cfg.Decisions.Node,
		owner:               owner,
		guard:               acl.NewGuard(cfg.Decisions.Settings),
		epoch:               epochState{number: notLeading},
		task:                wait.NewTaskSlot(event.MetadataManager, cfg.ChangesPerStep),
		previous:            event.NoNode,
		mustSkipProducerIDs: cfg.QuorumRecovered,
	}
	decisions := cfg.Decisions
	decisions.Wall = func() int64 { return c.deciderWallMs }
	decisions.Doubt = func() event.ClockDoubt { return c.deciderDoubt }
	c.decider = controller.New(decisions)

	decisions.Rand = cfg.ErrorRand
	decisions.Wall = func() int64 { return c.in.WallMs }
	decisions.Doubt = nil
	c.errorDecider = controller.New(decisions)
	return c
}

// Start gives c the metadata log, once that is open. It must precede every call that takes an Input.
func (c *Controller) Start(q Quorum) {
	if c.quorum != nil {
		invariant.Violated("AC-1: the controller of broker %d is started twice", c.node)
	}
	c.quorum = q
}

// Progress is the result of Poll.
type Progress uint8

// Results of Poll.
const (
	Waiting  Progress = iota // Nothing can be done until the next event or deadline.
	Advanced                 // The caller should apply what is committed, and poll again.
	Blocked                  // The log has refused a batch. The next Poll offers it again.
	Degraded                 // The local broker is degraded, and should resign so that another voter leads.
)

// Poll notices a change of the quorum's leader, and then starts or advances a round if the local broker leads. The
// owner calls it after every event, including those that it has passed to other methods.
func (c *Controller) Poll(in Input, out *event.Buf) Progress {
	c.setInput(in)
	epoch, leads := c.quorum.Leads()
	if !leads {
		epoch = notLeading
	}
	epochChanged := epoch != c.epoch.number
	if mutant.Enabled(mutant.StaleController) {
		epochChanged = false
		if leads {
			c.epoch.number = epoch
		}
	}
	if epochChanged {
		c.reset(epoch, event.Failure{
			Code:   event.CodeRequestTimedOut,
			Reason: "the active controller changed before the request was committed; it may still take effect",
		}, out)
	}
	c.task.Collect(out)
	if !leads {
		return Waiting
	}
	c.deliverDelayedReport()
	progress := c.advanceRound(out)
	if progress == Waiting && c.shouldResign() {
		c.resignsAfter = c.in.Now + resignationInterval
		return Degraded
	}
	return progress
}

// Abort discards all work in progress, because the log accepts no more appends. The requests of an uncommitted round
// fail with f, and queued ones are rejected.
func (c *Controller) Abort(in Input, f event.Failure, out *event.Buf) {
	c.setInput(in)
	c.reset(c.epoch.number, f, out)
}

// reset starts over in the given epoch. Requests in the open round fail with f, because their outcome is unknown,
// unless the round is already committed, as when a leader resigns after removing itself from the voters.
func (c *Controller) reset(epoch int32, f event.Failure, out *event.Buf) {
	old := c.epoch
	c.epoch = epochState{number: epoch}
	c.task.DiscardResult()

	committed := old.round.isAppended() && c.quorum.Committed(old.number, old.round.end)
	for _, held := range old.round.responses {
		offset := old.round.end - 1
		if !committed {
			held.reply.Fail(f)
			offset = -1
		}
		c.owner.Respond(held.request, held.reply, offset, out)
	}
	c.failParked(old.parked, f, out)
	for _, q := range old.queue {
		c.owner.Reject(q, out)
	}
	c.owner.OnReset()
}

// OnTaskReturned lets the next Poll use the result of t. It ignores a task that c has not started.
func (c *Controller) OnTaskReturned(t *event.Task) { c.task.OnReturned(t) }

// IsIdle reports whether no decision is being made or waiting to be committed.
func (c *Controller) IsIdle() bool { return !c.epoch.round.open && !c.task.IsBusy() }

// NextDeadline returns when the next round has work that depends on the time. It returns Never while a round is open,
// because that must commit first.
func (c *Controller) NextDeadline() event.Time {
	e := &c.epoch
	switch {
	case !c.IsIdle():
		return event.Never
	case e.nextExpiry == 0:
		return e.trash.deadline()
	}
	next := min(e.nextExpiry, e.links.graceEnds, e.rebalancer.next, e.trash.deadline())
	for _, q := range e.shutdowns {
		next = min(next, q.deadline)
	}
	return next
}

// setInput begins every call that takes an Input.
func (c *Controller) setInput(in Input) {
	if c.quorum == nil {
		invariant.Violated("AC-1: the controller of broker %d is used before it is started", c.node)
	}
	if in.Image == nil {
		invariant.Violated("AC-1: the controller of broker %d got no image", c.node)
	}
	c.in = in
}

func (c *Controller) leads() bool {
	_, yes := c.quorum.Leads()
	return yes
}

func (c *Controller) requireLeader(method string) {
	if !c.leads() {
		invariant.Violated("AC-2: %s on broker %d, which does not lead the quorum", method, c.node)
	}
}

// localBroker returns the registration of the local broker, which must have one.
func (c *Controller) localBroker() *metadata.Broker {
	b := c.in.Image.Broker(c.node)
	if b == nil {
		invariant.Violated("AC-3: broker %d is not registered at offset %d", c.node, c.in.Image.Offset())
	}
	return b
}

func (c *Controller) isStandalone() bool { return c.cfg.Decisions.Voters == 0 }

// settingsAt returns the local broker's settings with the dynamic configs of im.
func (c *Controller) settingsAt(im *metadata.Image) *metadata.Settings {
	return c.cfg.Decisions.Settings.At(im, c.node)
}
