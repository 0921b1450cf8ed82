package coordinators

import (
	"fmt"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// The types and states of groups, as clients see them.
const (
	classicType  = "classic"
	consumerType = "consumer"
	shareType    = "share"
	streamsType  = "streams"

	stateEmpty      = "Empty"
	statePreparing  = "PreparingRebalance"
	stateCompleting = "CompletingRebalance"
	stateStable     = "Stable"
)

// groupPartition follows one partition of __consumer_offsets during one leader epoch.
type groupPartition struct {
	runtime    *coordinator.Partition
	operations int64
	writable   bool // before the step
	groups     map[string]*trackedGroup
	// markers has the producer epoch of the last marker or offset of each producer ID. It is never iterated.
	markers      map[int64]int16
	coordinators map[int64]int32 // the coordinator epoch of its last marker
	// inTransaction has the producer IDs that may have staged an offset since their last marker. It is never iterated.
	inTransaction map[int64]bool
	written       int64 // records before the step
	expiryPasses  int
	// ends has the high watermarks that partition leaders have reported for share groups.
	ends map[int64]bool
}

// trackedGroup is a group as of the last step, with what its view does not show.
type trackedGroup struct {
	view group.View
	// since is the image in which the group was created. It is nil for a group that the coordinator has loaded.
	since  *metadata.Image
	stable *group.View              // the last view in that state
	timers map[string]*memberTimers // by member ID; never iterated
	// The join or sync phase of a classic group does not time out before phaseEnd.
	phaseEnd  event.Time
	rebalance rebalance
	// txnCommits are the requests that have no response yet.
	txnCommits []*event.TxnOffsetCommit
	staged     map[group.OffsetView]precedence // never iterated
}

// groupStep is what one step did to one group.
type groupStep struct {
	*checker
	id            string
	partition     *groupPartition
	tracked       *trackedGroup
	image         *metadata.Image
	before, after *group.View
	verified      bool                                // the step handles a successful verification
	stored        struct{ before, after *group.View } // as the coordinator has them; see byCurrentName
	tick          bool
	request       event.Rejectable // nil unless the step serves a request for this group, or a marker
	rejection     event.Code       // of the whole request, according to the rules
}

func (c *checker) groupsStepped(p *coordinator.Partition, ev *event.Event) {
	state, gp := p.State().(*group.Coordinator), c.process.groups[c.onWorker(p.TP())]
	if gp == nil || gp.runtime != p {
		gp = c.loadGroups(p, state)
	}
	if result, ok := ev.Body.(*event.ShareResult); ok {
		gp.ends[result.End] = true
	}
	if operations := p.Progress().Operations; operations != gp.operations {
		gp.operations = operations
		c.checkGroups(gp, state, ev)
	}
	gp.written = p.Progress().Written
	gp.writable = p.Unwritable().Code == event.CodeNone
	c.groupLogs[p.TP()].advance(p)
	c.compareShadow(p, gp.differsFromReplay)
}

// loadGroups starts to follow a partition that has just been loaded.
func (c *checker) loadGroups(p *coordinator.Partition, state *group.Coordinator) *groupPartition {
	gp := &groupPartition{
		runtime: p, operations: p.Progress().Operations, groups: map[string]*trackedGroup{}, markers: map[int64]int16{},
		coordinators: map[int64]int32{}, inTransaction: map[int64]bool{}, ends: map[int64]bool{},
	}
	for _, id := range state.OpenProducers() {
		gp.inTransaction[id] = true
	}
	views := map[string]group.View{}
	for _, id := range state.IDs() {
		views[id] = state.View(id)
		s := c.newGroupStep(gp, id, views[id])
		s.tracked.since = nil
		s.updateTimers()
		s.adopt()
	}
	if c.groupLogs[p.TP()] == nil {
		c.groupLogs[p.TP()] = &storedViews[group.View]{}
	}
	offsets := offsetFacts
	if c.header.Trash != nil {
		offsets = offsetFactsByID
	}
	c.groupLogs[p.TP()].load(c, p, views, offsets, membershipFacts)
	c.process.groups[c.onWorker(p.TP())] = gp
	return gp
}

func (c *checker) newGroupStep(gp *groupPartition, id string, after group.View) *groupStep {
	tracked := gp.groups[id]
	if tracked == nil {
		tracked = &trackedGroup{timers: map[string]*memberTimers{}, staged: map[group.OffsetView]precedence{}}
		tracked.since = gp.runtime.Image()
		gp.groups[id] = tracked
	}
	s := &groupStep{
		checker: c, id: id, partition: gp, tracked: tracked, image: gp.runtime.Image(), before: new(tracked.view),
		after: &after,
	}
	s.stored.before, s.stored.after = s.before, s.after
	if c.header.Trash != nil {
		s.before, s.after = byCurrentName(*s.before, s.image), byCurrentName(after, s.image)
	}
	return s
}

// checkGroups checks a step in which the coordinator has handled a request, a timer or a response.
func (c *checker) checkGroups(gp *groupPartition, state *group.Coordinator, ev *event.Event) {
	req := requestFor(ev, gp.runtime.TP())
	if keyed, ok := req.(event.KeyedRequest); ok {
		s := c.newGroupStep(gp, keyed.CoordinatorKey(), state.View(keyed.CoordinatorKey()))
		s.checkRequest(ev, keyed)
		s.checkChanges()
		return
	}
	if list, ok := req.(*event.ListGroups); ok {
		c.awaitGroupList(gp, ev, list)
	}
	marker, isMarker := req.(*event.WriteMarker)
	if isMarker && gp.writable {
		c.checkMarker(gp, ev, marker)
	}
	result, isVerification := ev.Body.(*event.TxnResult)
	for _, id := range slices.Sorted(maps.Keys(gp.groups)) {
		s := c.newGroupStep(gp, id, state.View(id))
		s.tick = ev.Kind == event.KindTick
		s.request = req
		s.verified = isVerification && result.Code == event.CodeNone
		s.checkChanges()
		if state.ExpiryPasses() != gp.expiryPasses {
			s.checkExpired()
		}
	}
	gp.expiryPasses = state.ExpiryPasses()
}

// checkChanges checks how the step has changed the group, and adopts its new state.
func (s *groupStep) checkChanges() {
	changed := !sameGroup(s.before, s.after)
	if changed {
		if s.rejection != event.CodeNone && (!isUnused(s.before) || s.after.Type != "") && !s.onlyReassigns() {
			s.failf(property.GroupFencing, "%v must fail with %s, but changes the group", s.request, s.rejection)
		}
		s.checkDepartures()
		s.checkConversion()
		s.checkAssignments()
		s.checkEpochs()
		s.checkSize()
		s.checkOffsets()
		s.checkStaged()
		s.checkShareStates()
	}
	if changed || len(s.stored.before.Offsets) != len(s.stored.after.Offsets) { // The views omit displaced offsets.
		s.groupLogs[s.partition.runtime.TP()].add(s.partition.runtime, s.id, *s.stored.after)
		s.noteChange(s.partition.runtime, s.id, s.partition.written)
	}
	s.checkOffsetOrder()
	s.checkOverdue()
	s.checkRebalance()
	s.updateTimers()
	s.adopt()
}

// adopt makes the state after the step the one before the next.
func (s *groupStep) adopt() {
	s.tracked.view = *s.stored.after
	if s.after.State == stateStable || s.tracked.stable == nil {
		s.tracked.stable = s.stored.after
	}
}

func (s *groupStep) failf(name property.Name, format string, args ...any) {
	s.checker.failf(name, "group %q: %s; %s", s.id, pretty.Sprintf(format, args...), s.summary())
}

// summary describes the group before the step, and what the step has changed.
func (s *groupStep) summary() string {
	if s.before.Type == "" {
		return "it did not exist before the step"
	}
	was := fmt.Sprintf("it was a %s group in state %s and epoch %d", s.before.Type, s.before.State, s.before.Epoch)
	if s.after.Type == "" {
		return was + ", and the step deletes it"
	}
	return was + ", and the step changes " + pretty.Diff(*s.before, *s.after)
}

// cause names what the step handles.
func (s *groupStep) cause() string {
	switch {
	case s.request != nil:
		return pretty.Name(s.request)
	case s.tick:
		return "a timer"
	}
	return "a step without a request"
}

func memberByID(v *group.View, id string) *group.MemberView {
	for i := range v.Members {
		if v.Members[i].MemberID == id {
			return &v.Members[i]
		}
	}
	return nil
}

func memberByInstance(v *group.View, instance string) *group.MemberView {
	for i := range v.Members {
		if instance != "" && v.Members[i].InstanceID == instance {
			return &v.Members[i]
		}
	}
	return nil
}

// counterpart returns the member of v that is m, or another process of the same static member, or nil.
func counterpart(v *group.View, m *group.MemberView) *group.MemberView {
	if same := memberByID(v, m.MemberID); same != nil {
		return same
	}
	return memberByInstance(v, m.InstanceID)
}

// holds reports whether m may still be consuming tp.
func holds(m *group.MemberView, tp event.TP) bool {
	return slices.Contains(m.Assigned, tp) || slices.Contains(m.Revoking, tp)
}

func isEmpty(v *group.View) bool { return v.Type == "" || v.State == stateEmpty }

// isUnused reports whether v has nothing to remember, so that the coordinator may forget it at any time.
func isUnused(v *group.View) bool {
	return v.Type == classicType && v.Epoch == 0 && len(v.Members)+len(v.Pending)+len(v.Offsets)+len(v.Staged) == 0
}

// findTopic returns the topic that a request names, or nil.
func (s *groupStep) findTopic(t event.MetadataTopic) *metadata.Topic {
	if t.ID.IsZero() {
		return s.image.TopicNamed(t.Name)
	}
	return s.image.Topic(t.ID)
}
