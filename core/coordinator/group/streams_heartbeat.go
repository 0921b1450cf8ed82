package group

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator/streams"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// streamsHeartbeat serves StreamsGroupHeartbeat, with which a member joins, stays and leaves.
func (c *Coordinator) streamsHeartbeat(req *event.StreamsHeartbeat) event.Body {
	if len(req.ProcessID) > streams.MaxName || req.Endpoint != nil && len(req.Endpoint.Host) > streams.MaxName {
		return req.ErrorReply(failure(event.CodeInvalidRequest,
			"ProcessId and the host of application.server can have at most %d bytes: shorten them.", streams.MaxName))
	}
	common := streams.Membership(req)
	g, rejection := findAs[*streamsGroup](c, req.GroupID, streamsProtocolType)
	created := g == nil
	if req.Epoch == event.EpochJoin {
		g, rejection = c.groupToJoin(req, common)
	}
	if g == nil {
		return req.ErrorReply(rejection)
	}
	m, rejection := g.sender(common)
	if rejection.Code != event.CodeNone {
		return req.ErrorReply(rejection)
	}

	switch req.Epoch {
	case event.EpochLeave:
		g.noteShutdown(req)
		g.fence(m)
	case event.EpochStaticLeave:
		g.noteShutdown(req)
		g.suspend(m)
	default:
		return g.advance(m, req, common, created)
	}
	return &event.StreamsHeartbeatReply{MemberID: req.MemberID, Epoch: req.Epoch}
}

// groupToJoin returns the group that req joins, if their topologies are equal. It creates the group if the ID is unused
// or belongs to a classic group without members.
func (c *Coordinator) groupToJoin(
	req *event.StreamsHeartbeat, common *event.ConsumerHeartbeat,
) (*streamsGroup, event.Failure) {
	topology, rejection := streams.NewTopology(req.Topology)
	if topology == nil {
		return nil, rejection
	}
	value := encodeTopology(topology)
	if size := len(req.GroupID) + len(value) + fixedFields; size > c.runtime.MaxRecord() {
		return nil, failure(event.CodeStreamsInvalidTopology, "The topology takes %d bytes, but at most %d are "+
			"allowed: divide the application.", size, c.runtime.MaxRecord())
	}

	base, code := c.findOrCreate(req.GroupID)
	if base == nil {
		return nil, c.creationFailure(req.GroupID, code)
	}
	defer base.dropIfUnused()
	g, exists := base.membership.(*streamsGroup)
	_, isClassic := base.membership.(*classicGroup)
	switch {
	case exists && g.topologySize > 0:
		if !bytes.Equal(value, encodeTopology(g.topology)) {
			return nil, failure(event.CodeInvalidRequest, "Topology updates are not supported yet. Group %s has "+
				"another topology: use a new application.id, or stop the application and delete its group.", base.id)
		}
		return g, event.Failure{}
	case exists:
	case isClassic && base.membership.empty():
		g = newStreamsGroup(base)
	default:
		return nil, failure(event.CodeGroupIDNotFound, "Group %s is not a streams group. Use another application.id, "+
			"or stop all members if it is a classic group.", base.id)
	}

	// Everything that can refuse the first member is checked before the classic group is replaced.
	next := streamsMetadataAfter(nil, req, common)
	if rejection := g.checkRoom(nil, next); rejection.Code != event.CodeNone {
		return nil, rejection
	}
	if !base.canGrow(next.size() + len(value)*topologyFactor) {
		return nil, outOfMemory(event.CodeGroupMaxSizeReached, base.id)
	}
	if !exists {
		base.membership.erase()
		base.membership = g
		g.writeAssignmentEpoch()
	}
	g.setTopology(topology, len(value))
	base.write(groupKey(keyStreamsTopology, base.id), value)
	return g, event.Failure{}
}

func (g *streamsGroup) setTopology(topology *streams.Topology, size int) {
	g.topology = topology
	g.topologySize = size
	g.layout = nil
}

// streamsMetadataAfter is metadataAfter for a member of a streams group.
func streamsMetadataAfter(
	m *consumerMember, req *event.StreamsHeartbeat, common *event.ConsumerHeartbeat,
) *memberMetadata {
	next := metadataAfter(m, common)
	process := streamsProcess{}
	if next.process != nil {
		process = *next.process
	}
	process.id = cmp.Or(req.ProcessID, process.id)
	if req.Endpoint != nil {
		process.endpoint = *req.Endpoint
	}
	if req.Tags != nil {
		process.tags = req.Tags
	}
	next.process = &process
	return next
}

func (g *streamsGroup) noteShutdown(req *event.StreamsHeartbeat) {
	if req.Shutdown {
		g.shutdownBy = cmp.Or(g.shutdownBy, req.MemberID)
	}
}

// advance applies a heartbeat from m, or from a new member if m is nil. created is set if it has created the group.
func (g *streamsGroup) advance(
	m *consumerMember, req *event.StreamsHeartbeat, common *event.ConsumerHeartbeat, created bool,
) event.Body {
	next := streamsMetadataAfter(m, req, common)
	if rejection := cmp.Or(g.checkOwned(m, req), g.checkRoom(m, next)); rejection.Code != event.CodeNone {
		return req.ErrorReply(rejection)
	}
	if delayMs := g.configured(g.cfg.streamsDelay); g.empty() && delayMs > 0 {
		g.runtime.Schedule(&g.initialDelay, millis(delayMs), func() {}) // the next heartbeat assigns the tasks
	}

	epochBefore := g.epoch
	joining := req.Epoch == event.EpochJoin
	moved := m != nil && !m.process.equal(next.process)
	m = g.update(m, next)
	if moved {
		g.endpointEpoch++
		g.releaseConflicts(m, joining)
	}
	g.renewSession(m)
	g.noteShutdown(req)
	g.noteOffsets(m, req)
	g.refresh(g.epoch != epochBefore)
	g.createMissingTopics(req.Identity)

	delay, rejection := g.assignIfDue()
	if rejection.Code != event.CodeNone {
		return req.ErrorReply(rejection)
	}
	changed := g.reconcile(m, inEitherRole(m, common.Owned))
	if (changed || joining) && m.process.hasEndpoint() && !created {
		g.endpointEpoch++
	}

	reply := g.newReply(m, req, delay)
	// A member that reports other tasks than it has may have missed a response.
	if changed || joining || common.Owned != nil && !slices.Equal(common.Owned, m.assigned) {
		reply.Assigned = new(g.topology.Tasks(m.assigned))
	}
	return reply
}

// checkOwned rejects a report of a task that does not exist, unless m has it from a time when it did.
func (g *streamsGroup) checkOwned(m *consumerMember, req *event.StreamsHeartbeat) event.Failure {
	layout := g.currentLayout()
	if m == nil || req.Owned == nil || !layout.Ready() {
		return event.Failure{}
	}
	for _, ids := range slices.Concat(req.Owned.Active, req.Owned.Standby, req.Owned.Warmup) {
		key := streams.Key(ids.Subtopology, streams.Active)
		for _, partition := range ids.Partitions {
			task := event.TP{Topic: key, Partition: partition}
			if !layout.Has(task) && !m.holds(task) && !m.holds(streams.As(streams.Standby, task)) {
				return failure(event.CodeInvalidRequest, "Task %d of subtopology %.255s does not exist in the "+
					"topology: report only assigned tasks.", partition, ids.Subtopology)
			}
		}
	}
	return event.Failure{}
}

// noteOffsets keeps the offsets that m reports, if there is room for them.
func (g *streamsGroup) noteOffsets(m *consumerMember, req *event.StreamsHeartbeat) {
	replace := func(kept *[]event.TaskOffset, report []event.TaskOffset) {
		if report == nil || !g.group.canGrow((len(report)-len(*kept))*reportBytes) {
			return
		}
		g.reported -= len(*kept)
		*kept = nil
		for _, o := range report {
			if s := g.topology.Subtopology(event.TP{Topic: streams.Key(o.Subtopology, streams.Active)}); s != nil {
				o.Subtopology = s.ID // shares its memory
				*kept = append(*kept, o)
			}
		}
		g.reported += len(*kept)
		g.group.recharge()
	}
	replace(&m.offsets, req.Offsets)
	replace(&m.endOffsets, req.EndOffsets)
}

// newReply returns the response to a heartbeat, without the member's tasks. delay is what holds up the assignment.
func (g *streamsGroup) newReply(
	m *consumerMember, req *event.StreamsHeartbeat, delay string,
) *event.StreamsHeartbeatReply {
	lag := g.runtime.Image().GroupText(g.group.id, metadata.StreamsRecoveryLag, g.cfg.recoveryLag)
	reply := &event.StreamsHeartbeatReply{
		MemberID: m.MemberID, Epoch: m.epoch, EndpointEpoch: g.endpointEpoch, IntervalMs: g.heartbeatMs(),
		OffsetIntervalMs: g.configured(g.cfg.offsetInterval),
	}
	reply.RecoveryLag, _ = strconv.ParseInt(lag, 10, 64) // the value was validated when it was set
	if req.Epoch == event.EpochJoin || req.EndpointEpoch != g.endpointEpoch {
		reply.Endpoints = g.endpoints()
	}

	add := func(code int8, format string, args ...any) {
		reply.Statuses = append(reply.Statuses, event.StreamsStatus{Code: code, Detail: fmt.Sprintf(format, args...)})
	}
	if delay != "" {
		add(event.StatusAssignmentDelayed, "Assignment delayed due to the configured %s.", delay)
	}
	if status := g.currentLayout().Status; status.Code != 0 {
		add(status.Code, "%s%s", status.Detail, g.creation.problem)
	}
	if g.shutdownBy != "" {
		add(event.StatusShutdownApplication, "Member %s has failed, and has asked the whole application to shut down.",
			g.shutdownBy)
	}
	missing := slices.DeleteFunc(g.placement.tagKeys(), func(key string) bool {
		_, ok := m.process.tag(key)
		return ok
	})
	if len(missing) > 0 && req.KnowsTagStatus {
		add(event.StatusMissingClientTags, "The member lacks the tags %s, by which standby tasks are placed: set "+
			"client.tag.KEY for each in the application's configuration.", strings.Join(missing, ", "))
	}
	return reply
}

// endpoints returns the partitions that each member with an endpoint serves now. The result is not nil.
func (g *streamsGroup) endpoints() []event.EndpointPartitions {
	list := []event.EndpointPartitions{}
	layout := g.currentLayout()
	for _, m := range g.sortedMembers() {
		if m.process.hasEndpoint() {
			tasks := g.topology.Tasks(m.assigned)
			list = append(list, event.EndpointPartitions{
				UserEndpoint: m.process.endpoint, Active: layout.Partitions(tasks.Active),
				Standby: layout.Partitions(tasks.Standby),
			})
		}
	}
	return list
}

// createTimeoutMs is how long the controller may take to create internal topics.
const createTimeoutMs = 10_000

// maxCreatedTopics limits the topics of one request. The controller refuses all topics of a request with more than
// 1,000.
const maxCreatedTopics = 500

// topicCreation is a group's progress in creating its internal topics.
type topicCreation struct {
	notBefore event.Time // of the next attempt; event.Never during one
	problem   string     // continues the status if the last attempt has failed
}

// createMissingTopics asks the controller for the missing internal topics, with the permissions of client. The
// heartbeat does not wait, and a later one finds the topics in the metadata or asks for the rest.
func (g *streamsGroup) createMissingTopics(client *event.Identity) {
	missing := g.currentLayout().Missing
	if len(missing) == 0 {
		g.creation.problem = ""
	}
	if len(missing) == 0 || g.runtime.Now() < g.creation.notBefore {
		return
	}
	g.creation.notBefore = event.Never
	missing = missing[:min(len(missing), maxCreatedTopics)]
	req := &event.CreateTopics{Topics: slices.Clone(missing), TimeoutMs: createTimeoutMs, Automatic: true}
	g.runtime.CreateTopics(client, req, func(reply *event.CreateTopicsReply) {
		g.creation = topicCreation{}
		for _, result := range reply.Topics {
			if result.Code != event.CodeNone && result.Code != event.CodeTopicAlreadyExists {
				g.creation.notBefore = g.runtime.Now() + millis(g.heartbeatMs())
				g.creation.problem = fmt.Sprintf("; Creation failed: %s (%.400s).", result.Name,
					cmp.Or(result.Reason, result.Code.String()))
				return
			}
		}
	})
}
