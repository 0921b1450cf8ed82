package group

import (
	"iter"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

const (
	// reminderInterval is how often the leaders of partitions with unwritten dead letters are asked to write them.
	// A new leader would otherwise wait for a consumer.
	reminderInterval = 2 * event.Second
	// lagTimeout is how long a description waits for high watermarks before it reports the lag as unknown.
	lagTimeout = event.Second
	// shareStateBytes is the memory of a state without its spans.
	shareStateBytes = 192
)

// serveShareOp serves a ShareLoad or ShareSave from a partition's leader (G-8).
func (c *Coordinator) serveShareOp(op *event.ShareOp) event.Body {
	fenced := op.ErrorReply(event.Failure{Code: event.CodeFencedStateEpoch})
	g, _ := c.findShareGroup(op.GroupID, false)
	if g == nil {
		return fenced
	}
	s, found := g.states[op.TP]
	if op.Kind == event.ShareLoad {
		if !found && (!g.assigns(op.TP) || !c.rt.CanGrow(shareStateBytes)) || op.State.LeaderEpoch < s.LeaderEpoch {
			return fenced
		}
		if !found {
			s.Start = -1
		}
		s.LeaderEpoch, s.Token, s.Version = op.State.LeaderEpoch, int64(c.rand.Uint64()|1), 0
		g.putState(op.TP, s)
		return &event.ShareResult{State: s}
	}
	switch {
	case !found || s.Token != op.State.Token:
		return fenced
	case len(g.id)+len(op.State.Spans)+len(op.State.Blocked)+2*fixedFields > c.rt.MaxRecord():
		return op.ErrorReply(event.Failure{Code: event.CodeMessageTooLarge})
	case op.State.Version > s.Version: // otherwise a later save has overtaken this one, and includes its changes
		if mutant.Enabled(mutant.ShareSaveUnwritten) {
			g.states[op.TP] = op.State
			break
		}
		g.putState(op.TP, op.State)
	}
	if op.State.DeadLetters > 0 && !c.rt.Scheduled(&g.reminder) {
		c.rt.Schedule(&g.reminder, reminderInterval, g.remindLeaders)
	}
	return &event.ShareResult{}
}

// sizeOfState returns the memory of a partition's state. A save is never refused for its growth, because that would
// stop the progress that shrinks it.
func (g *shareGroup) sizeOfState(tp event.TP) int {
	if s, found := g.states[tp]; found {
		return shareStateBytes + len(s.Spans) + len(s.Blocked)
	}
	return 0
}

func (g *shareGroup) assigns(tp event.TP) bool {
	g.assign()
	return slices.ContainsFunc(g.sortedMembers(), func(m *shareMember) bool { return m.assigned.has(tp) })
}

func (g *shareGroup) partitions() partitions {
	return slices.SortedFunc(maps.Keys(g.states), event.TP.Compare)
}

func (g *shareGroup) remindLeaders() {
	for _, tp := range g.partitions() {
		if g.states[tp].DeadLetters > 0 {
			op := &event.ShareOp{GroupID: event.GroupID(g.id), Kind: event.ShareResume, TP: tp}
			g.rt.RelayShare(op, func(*event.ShareResult) {})
			g.rt.Schedule(&g.reminder, reminderInterval, g.remindLeaders)
		}
	}
}

func (g *shareGroup) deleteStatesIf(match func(event.TP) bool) {
	for _, tp := range g.partitions() {
		if match(tp) {
			g.stateSize -= g.sizeOfState(tp)
			delete(g.states, tp)
			g.rt.Write(g.stateKey(tp), nil)
		}
	}
}

func (c *Coordinator) serveShareOffsets(call *coordinator.Call, req *event.ShareOffsets) {
	g, f := c.findShareGroup(req.GroupID, req.Action == event.AlterOffsets)
	switch describing := req.Action == event.DescribeOffsets; {
	case describing && f.Code == event.CodeGroupIDNotFound:
		(&shareGroup{group: &group{Coordinator: c}}).describeOffsets(call, req)
	case g == nil:
		c.rt.Reply(call, req.ErrorReply(f))
	case describing:
		g.describeOffsets(call, req)
	case !g.empty():
		c.rt.Reply(call, req.ErrorReply(failure(event.CodeNonEmptyGroup, "Group %s has members: stop them.", g.id)))
	default:
		c.rt.Reply(call, g.changeOffsets(req))
	}
}

// newOffsetsReply returns a copy of the requested topics, with the IDs of those that exist.
func (g *shareGroup) newOffsetsReply(req *event.ShareOffsets) *event.ShareOffsetsReply {
	reply := &event.ShareOffsetsReply{}
	for _, t := range req.Topics {
		if topic := g.rt.Image().TopicNamed(t.Name); topic != nil {
			t.ID = topic.ID
		}
		t.Partitions = slices.Clone(t.Partitions)
		reply.Topics = append(reply.Topics, t)
	}
	return reply
}

// changeOffsets alters or deletes start offsets. Either discards the token, which fences the leader's copy.
func (g *shareGroup) changeOffsets(req *event.ShareOffsets) event.Body {
	reply, stored, deleted := g.newOffsetsReply(req), map[event.UUID]bool{}, map[event.UUID]bool{}
	for _, tp := range g.partitions() {
		stored[tp.Topic] = true
	}
	for i := range reply.Topics {
		t := &reply.Topics[i]
		deleted[t.ID] = req.Action == event.DeleteOffsets
		if deleted[t.ID] && !stored[t.ID] {
			t.Code = event.CodeUnknownTopicOrPartition
		}
		for j := range t.Partitions {
			o := &t.Partitions[j]
			tp := event.TP{Topic: t.ID, Partition: o.Partition}
			switch _, p := g.rt.Image().Partition(tp); {
			case p == nil:
				o.Code = event.CodeUnknownTopicOrPartition
			case o.Start < -1 || o.Start >= 1<<62:
				o.Code = event.CodeInvalidRequest
			case g.rt.Unwritable().Code != event.CodeNone: // bounds the records of one request
				o.Code = g.rt.Unwritable().Code
			case !g.rt.CanGrow(shareStateBytes - g.sizeOfState(tp)):
				o.Code = event.CodePolicyViolation
			default:
				g.putState(tp, event.ShareState{LeaderEpoch: g.states[tp].LeaderEpoch, Start: o.Start})
				g.recharge()
			}
		}
	}
	g.deleteStatesIf(func(tp event.TP) bool { return deleted[tp.Topic] })
	return reply
}

func (g *shareGroup) describeOffsets(call *coordinator.Call, req *event.ShareOffsets) {
	reply := g.newOffsetsReply(req)
	if req.Topics == nil {
		for _, t := range g.partitions().named(g.rt.Image()) {
			topic := event.ShareTopicOffsets{MetadataTopic: t.MetadataTopic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, event.ShareOffset{Partition: p})
			}
			reply.Topics = append(reply.Topics, topic)
		}
	}
	ends := map[event.TP]int64{} // -1 until known; a request may repeat a partition
	var timeout coordinator.Timer
	waiting := 0
	respond := func() {
		waiting = 0
		g.rt.Cancel(&timeout)
		for tp, o := range offsetsOf(reply) {
			if end := ends[tp]; end < 0 || o.Start < 0 {
				o.Lag = -1
			} else {
				o.Lag = max(o.Lag+end, 0)
			}
		}
		g.rt.Reply(call, reply)
	}
	for tp, o := range offsetsOf(reply) {
		s, found := g.states[tp]
		o.Start = -1
		if !found || s.Start < 0 {
			continue
		}
		o.Start, o.LeaderEpoch, o.Blocked = s.Start, s.LeaderEpoch, s.Blocked
		o.Lag = -s.Start - s.Finished // respond adds the end
		if _, asked := ends[tp]; asked {
			continue
		}
		ends[tp] = -1
		waiting++
		g.rt.RelayShare(&event.ShareOp{Kind: event.ShareFindEnd, TP: tp}, func(r *event.ShareResult) {
			if r.Code == event.CodeNone {
				ends[tp] = r.End
			}
			waiting--
			if waiting == 0 {
				respond()
			}
		})
	}
	g.rt.Schedule(&timeout, lagTimeout, respond)
	if waiting == 0 {
		respond()
	}
}

func offsetsOf(reply *event.ShareOffsetsReply) iter.Seq2[event.TP, *event.ShareOffset] {
	return func(yield func(event.TP, *event.ShareOffset) bool) {
		for _, t := range reply.Topics {
			for i := range t.Partitions {
				if !yield(event.TP{Topic: t.ID, Partition: t.Partitions[i].Partition}, &t.Partitions[i]) {
					return
				}
			}
		}
	}
}
