package group

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
)

// copyShareOffsets stores the start offsets that a mirror or a restore has copied.
func (c *Coordinator) copyShareOffsets(req *event.CopyShareOffsets) event.Failure {
	image := c.runtime.Image()
	mirror, found := image.Mirror(req.Mirror)
	if !found || mirror.Revision != req.Revision {
		return failure(event.CodeIllegalGeneration, "Mirror %.255q does not have revision %d.", req.Mirror,
			req.Revision)
	}
	if n := len(req.Offsets); n == 0 || n > event.MaxCopiedShareOffsets {
		return failure(event.CodeInvalidRequest, "The request has %d offsets: send from 1 to %d.", n,
			event.MaxCopiedShareOffsets)
	}
	for _, o := range req.Offsets {
		topic := image.Topic(o.Topic)
		if topic == nil {
			return failure(event.CodeUnknownTopicID, "Topic %s does not exist.", o.Topic)
		}
		if origin, role := image.Origin(topic.Name); role != event.Mirrored || origin.Mirror != mirror.Name {
			return failure(event.CodeUnknownTopicOrPartition, "Mirror %q does not write topic %s.", mirror.Name,
				topic.Name)
		}
	}

	g, rejection := c.findShareGroup(event.GroupID(req.Group), true)
	if g == nil {
		return rejection
	}
	g.assign()
	for _, o := range req.Offsets {
		tp := event.TP{Topic: o.Topic, Partition: o.Partition}
		if code := g.copyStart(tp, o.Start, mirror.ID); code != event.CodeNone {
			return failure(code, "The start offset %d of %s cannot be stored: %s.", o.Start, tp, code)
		}
	}
	return event.Failure{}
}

// copyStart applies one copied start offset (G-18).
func (g *shareGroup) copyStart(tp event.TP, start, mirrorID int64) event.Code {
	state, found := g.states[tp]
	// Local progress counts only if it began at a copied offset. A member that arrived before the first copy has begun
	// at share.auto.offset.reset, and may have skipped the backlog.
	continuesCopy := state.CopiedBy == mirrorID
	if mutant.Enabled(mutant.ShareCopyKeepsLocalStart) {
		continuesCopy = found
	}
	loadedHere := state.Token != 0
	if found && state.Start >= 0 && g.assigns(tp) { // The members here receive the records between the two offsets.
		start = min(start, state.Start)
	}
	if continuesCopy && (state.Start == start || loadedHere && state.Start > start) {
		return event.CodeNone
	}
	code := g.alterStart(tp, start, mirrorID)
	if code == event.CodeNone && g.states[tp].Token != 0 {
		invariant.Violated("G-18: a copy changes the start of group %q in %s without fencing its leader",
			g.group.id, tp)
	}
	return code
}

// isRestoring reports whether a restore has yet to finish a topic. Consumers must not choose a position in it, because
// that of their group may still arrive.
func (c *Coordinator) isRestoring(t event.MetadataTopic) bool {
	image := c.runtime.Image()
	if image.MirrorCount() == 0 {
		return false
	}
	topic := c.topic(t)
	return topic != nil && image.IsRestoring(topic.Name)
}
