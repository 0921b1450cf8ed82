package group

import (
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/streams"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
)

const (
	streamsProtocolType = "streams"
	// stateNotReady is the state of a streams group whose topics are missing or do not fit its topology.
	stateNotReady = "NotReady"
)

// streamsGroup is the membership of a streams group (KIP-1071).
type streamsGroup struct {
	incrementalGroup
	classicRefusal

	topology     *streams.Topology // not nil
	topologySize int               // bytes of its record's value; 0 if the group has none yet
	ready        bool              // the topics fitted the topology when the epoch began
	placement    placement         // the configs when the epoch began

	// These are not stored.
	layout        *streams.Layout                // for imageOffset; nil if it is out of date
	standbys      map[event.TP][]*consumerMember // the owners of each standby task; no list is empty
	targeted      int                            // tasks in the last targets
	reported      int                            // offsets in the members' reports
	endpointEpoch int32                          // changes with the tasks of the members that have endpoints
	shutdownBy    string                         // the member that has asked all to stop, or ""
	initialDelay  coordinator.Timer
	creation      topicCreation
	oversized     oversizedAssignment
}

// oversizedAssignment remembers a refusal, because computing the assignment again for the same epoch would not help.
type oversizedAssignment struct {
	epoch   int32
	failure event.Failure // zero if no assignment has been refused
}

// streamsProcess is what a member reports about its process. It is never modified.
type streamsProcess struct {
	id       string
	endpoint event.UserEndpoint // zero if it has none
	tags     []event.ConfigEntry
}

// equal reports whether p and other have the same content. Either may be nil.
func (p *streamsProcess) equal(other *streamsProcess) bool {
	if p == nil || other == nil {
		return p == other
	}
	return p.id == other.id && p.endpoint == other.endpoint && slices.Equal(p.tags, other.tags)
}

// size returns an upper bound on the bytes that p, which may be nil, takes in a record or in memory.
func (p *streamsProcess) size() int {
	if p == nil {
		return 0
	}
	n := len(p.id) + len(p.endpoint.Host) + fixedFields
	for _, tag := range p.tags {
		n += len(tag.Key) + len(tag.Value) + fixedFields
	}
	return n
}

func (p *streamsProcess) hasEndpoint() bool { return p.endpoint != event.UserEndpoint{} }

// tag returns the value of a client tag.
func (p *streamsProcess) tag(key string) (value string, ok bool) {
	for _, tag := range p.tags {
		if tag.Key == key {
			return tag.Value, true
		}
	}
	return "", false
}

// newStreamsGroup returns an empty streams group. The caller makes it the membership of base.
func newStreamsGroup(base *group) *streamsGroup {
	g := &streamsGroup{topology: &streams.Topology{}, standbys: map[event.TP][]*consumerMember{}}
	g.incrementalGroup = newIncrementalGroup(base, g, &base.coordinator.cfg.streams)
	return g
}

// currentLayout returns the layout of the topology in the current metadata.
func (g *streamsGroup) currentLayout() *streams.Layout {
	if image := g.runtime.Image(); g.layout == nil || g.imageOffset != image.Offset() {
		g.layout = g.topology.Resolve(image)
		g.imageOffset = image.Offset()
	}
	return g.layout
}

func (g *streamsGroup) listing() event.ListedGroup {
	listing := g.incrementalGroup.listing()
	if !g.empty() && !g.ready {
		listing.State = stateNotReady
	}
	return listing
}

func (g *streamsGroup) resume() {
	unknown := func(task event.TP) bool { return g.topology.Subtopology(task) == nil }
	for _, m := range g.sortedMembers() {
		// Only a log that has lost records needs these repairs.
		if m.process == nil {
			m.process = &streamsProcess{}
		}
		m.target = m.target.without(unknown)
		m.assigned = m.assigned.without(unknown)
		m.revoking = m.revoking.without(unknown).without(m.assigned.has)
		g.targeted += len(m.target)
	}
	g.incrementalGroup.resume()
	// A member must not mistake this coordinator's endpoint epoch for one that it has seen at an earlier coordinator.
	g.endpointEpoch = int32(g.group.coordinator.rand.Uint64() >> 34)
}

func (g *streamsGroup) erase() {
	g.runtime.Cancel(&g.initialDelay)
	// The group's own record goes last, so that a partly written deletion cannot leave a topology without a group.
	g.runtime.Write(groupKey(keyStreamsTopology, g.group.id), nil)
	g.incrementalGroup.erase()
}

func (g *streamsGroup) afterRemoval() {
	g.endpointEpoch++
	if !g.empty() {
		return
	}
	if len(g.standbys) > 0 {
		invariant.Violated("G-14: empty group %q still has %d standby tasks", g.group.id, len(g.standbys))
	}
	g.targeted = 0
	g.reported = 0
	g.shutdownBy = ""
	g.runtime.Cancel(&g.initialDelay)
}

// join converts an empty group to a classic one, and refuses the member otherwise.
func (g *streamsGroup) join(call *coordinator.Call, req *event.JoinGroup) event.Code {
	switch {
	case !g.empty():
		return event.CodeInconsistentGroupProtocol
	case req.MemberID != "":
		return event.CodeUnknownMemberID
	}
	g.erase()
	classic := newClassicGroup(g.group)
	g.group.membership = classic
	return classic.join(call, req)
}

func (g *streamsGroup) subscriptions() (topics map[string]bool, known bool) {
	topics = map[string]bool{}
	if !g.empty() {
		for _, name := range g.topology.Inputs() {
			topics[name] = true
		}
	}
	return topics, true
}

func (c *Coordinator) describeStreamsGroup(req *event.DescribeStreamsGroup) event.Body {
	g, rejection := findAs[*streamsGroup](c, req.GroupID, streamsProtocolType)
	if req.GroupID == "" {
		rejection = event.Failure{Code: event.CodeInvalidGroupID}
	}
	if g == nil {
		return req.ErrorReply(rejection)
	}

	reply := &event.DescribeStreamsGroupReply{
		State: g.listing().State, Assignor: metadata.StreamsAssignor, Epoch: g.epoch,
		AssignmentEpoch: g.assignmentEpoch, Topology: g.currentLayout().Describe(),
	}
	for _, m := range g.sortedMembers() {
		described := event.StreamsMember{
			Member: m.Member, Client: m.client, Epoch: m.epoch, Rack: m.rack, ProcessID: m.process.id,
			Tags: m.process.tags, Offsets: m.offsets, EndOffsets: m.endOffsets,
			Assigned: g.topology.Tasks(m.assigned), Target: g.topology.Tasks(m.target),
		}
		if m.process.hasEndpoint() {
			described.Endpoint = &m.process.endpoint
		}
		reply.Members = append(reply.Members, described)
	}
	return reply
}
