package model

import (
	"slices"

	coordinators "github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// maxOffsetMetadata is the default of offset.metadata.max.bytes.
const maxOffsetMetadata = 4096

// storedOffset identifies an offset that a group has stored, also after its coordinator has moved.
type storedOffset struct {
	group, topic string
	event.PartitionOffset
	committedAt int64
}

// offsetChecker follows the group coordinators of one broker. It assumes that no transaction commits offsets for a
// group that a mirror copies.
type offsetChecker struct {
	*checker
	partitions map[*coordinators.Partition]*offsetsPartition
	awaited    map[callKey]func(reply *event.GroupReply)
}

// offsetsPartition is a loaded partition of __consumer_offsets.
type offsetsPartition struct {
	operations int64
	offsets    map[string][]group.OffsetView // by group, as of its last commit
}

// callKey identifies a CoordinatorCall.
type callKey struct {
	to    event.Machine
	id    event.RequestID
	index int
}

func newOffsetChecker(c *checker) offsetChecker {
	return offsetChecker{
		checker: c, partitions: map[*coordinators.Partition]*offsetsPartition{},
		awaited: map[callKey]func(*event.GroupReply){},
	}
}

func (c *offsetChecker) stepped(ev *event.Event, effects []event.Effect) {
	runtime, _, _ := c.cl.Broker(c.node).Coordinators(int(ev.To.Index))
	call, _ := ev.Body.(*event.CoordinatorCall)
	for p := range runtime.Loaded() {
		known, operations := c.partitions[p], p.Progress().Operations
		if known == nil {
			c.load(p)
			continue
		}
		if call != nil && call.Partition == p.TP().Partition && operations != known.operations {
			c.onCall(p, callKey{ev.To, ev.RequestID, call.Index}, call.Request)
		}
		known.operations = operations
	}
	for i := 0; i < len(effects) && len(c.awaited) > 0; i++ {
		if result, ok := effects[i].Body.(*event.CoordinatorResult); ok {
			key := callKey{ev.To, effects[i].RequestID, result.Index}
			if check := c.awaited[key]; check != nil {
				delete(c.awaited, key)
				check(result.Reply.(*event.GroupReply))
			}
		}
	}
}

func (c *offsetChecker) load(p *coordinators.Partition) {
	state := p.State().(*group.Coordinator)
	known := &offsetsPartition{operations: p.Progress().Operations, offsets: map[string][]group.OffsetView{}}
	for _, id := range state.IDs() {
		known.offsets[id] = state.View(id).Offsets
	}
	c.partitions[p] = known
}

func identify(id string, o *group.OffsetView) storedOffset {
	return storedOffset{id, o.Topic, o.PartitionOffset, o.CommittedAt}
}

func (c *offsetChecker) onCall(p *coordinators.Partition, key callKey, body event.Body) {
	req, isCommit := body.(*event.OffsetCommit)
	if !isCommit {
		return
	}
	id := string(req.GroupID)
	before, after := c.partitions[p].offsets[id], p.State().(*group.Coordinator).View(id)
	c.partitions[p].offsets[id] = after.Offsets
	if name, copied := metadata.MirrorOfMember(req.MemberID); copied {
		c.awaited[key] = c.checkCopied(p.Image(), name, req, before, &after)
		return
	}
	for i := range after.Offsets {
		if o := &after.Offsets[i]; !slices.Contains(before, *o) {
			// A commit under the fence of a failback cannot be progress in the copy.
			c.local[identify(id, o)] = !p.Image().TopicNamed(o.Topic).IsFenced()
		}
	}
}

// offsetIn returns the offset of a partition of t, or the zero value. t may be nil.
func offsetIn(list []group.OffsetView, t *metadata.Topic, partition int32) group.OffsetView {
	for _, o := range list {
		if t != nil && o.Topic == t.Name && o.Partition == partition && (o.TopicID == t.ID || o.TopicID.IsZero()) {
			return o
		}
	}
	return group.OffsetView{}
}

// checkCopied checks what a commit of the named mirror has stored, and returns the check of its response.
func (c *offsetChecker) checkCopied(
	im *metadata.Image, mirror string, req *event.OffsetCommit, before []group.OffsetView, after *group.View,
) func(*event.GroupReply) {
	def, id := definitionOf(im, mirror), string(req.GroupID)
	stale := req.MemberID != def.memberID()
	var codes []event.Code
	var missing []event.PartitionOffset
	for _, requested := range req.Topics {
		t := im.TopicNamed(requested.Name)
		for _, o := range requested.Partitions {
			old, got := offsetIn(before, t, o.Partition), offsetIn(after.Offsets, t, o.Partition)
			code := event.CodeNone
			switch {
			case stale:
				code = event.CodeIllegalGeneration
			case t == nil || t.Partition(o.Partition) == nil || !isMirrored(im, t.Name):
				code = event.CodeUnknownTopicOrPartition
			case mayConsume(after, t.Name):
				code = event.CodeGroupSubscribedToTopic
			}
			ahead := c.local[identify(id, &old)] && old.Offset >= o.Offset
			if code == event.CodeNone && !ahead && len(o.Metadata) > maxOffsetMetadata {
				code = event.CodeOffsetMetadataTooLarge
			}
			codes = append(codes, code)
			o.LeaderEpoch = -1
			c.cl.Count(property.MirrorOffsets)
			kept := code != event.CodeNone || ahead
			if kept && got != old {
				c.failf(property.MirrorOffsets, "group %s: a copy (%s) replaces the offset %v of topic %s with %v", id,
					code, old.PartitionOffset, requested.Name, got.PartitionOffset)
			}
			if !kept && got.PartitionOffset != o {
				missing = append(missing, o)
			}
		}
	}
	if stale {
		codes = codes[:1]
	}
	return func(reply *event.GroupReply) {
		got := reply.Items
		if reply.Code != event.CodeNone {
			got = []event.Code{reply.Code}
		}
		switch {
		case slices.ContainsFunc(got, isUnavailable):
		case !slices.Equal(got, codes):
			c.failf(property.MirrorOffsets, "group %s: a commit of %q gets %v, expected %v", id, req.MemberID, got,
				codes)
		case len(missing) > 0:
			c.failf(property.MirrorOffsets, "group %s: a copy succeeds, but does not store %v", id, missing)
		}
	}
}

// mayConsume reports whether a member subscribes to a topic. The classic members of a run are no consumers, so their
// subscriptions are unknown.
func mayConsume(v *group.View, topic string) bool {
	return slices.ContainsFunc(v.Members, func(m group.MemberView) bool {
		return m.Classic || slices.Contains(m.Topics, topic)
	})
}

func isUnavailable(code event.Code) bool {
	return code == event.CodeNotCoordinator || code == event.CodeCoordinatorNotAvailable ||
		code == event.CodeCoordinatorLoadInProgress
}
