package group

import (
	"iter"
	"maps"
	"slices"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/share"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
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
	g, _ := c.findShareGroup(op.GroupID, false)
	switch {
	case g == nil, c.isRestoring(event.MetadataTopic{ID: op.TP.Topic}), mayPrecedeTruncation(c.runtime.Image(), op):
		return fencedShareOp(op)
	case op.Kind == event.ShareLoad:
		return g.loadState(op)
	}
	return g.saveState(op)
}

// fencedShareOp returns the response that makes a leader discard its copy of the state.
func fencedShareOp(op *event.ShareOp) event.Body {
	return op.ErrorReply(event.Failure{Code: event.CodeFencedStateEpoch})
}

// loadState returns the state of a partition with a new token, which fences the saves of every earlier copy.
func (g *shareGroup) loadState(op *event.ShareOp) event.Body {
	state, found := g.states[op.TP]
	if !found {
		g.assign()
		if !g.assigns(op.TP) || !g.group.canGrow(shareStateBytes) {
			return fencedShareOp(op)
		}
		state.Start = g.firstStart(op.TP)
	}
	if op.State.LeaderEpoch < state.LeaderEpoch {
		return fencedShareOp(op)
	}

	state.LeaderEpoch = op.State.LeaderEpoch
	state.Token = int64(g.group.coordinator.rand.Uint64() | 1) // never 0, which stands for no token
	state.Version = 0
	g.putState(op.TP, state)
	return &event.ShareResult{State: state}
}

// saveState stores a snapshot from the leader that loaded the state last.
func (g *shareGroup) saveState(op *event.ShareOp) event.Body {
	state, found := g.states[op.TP]
	if !found || state.Token != op.State.Token {
		return fencedShareOp(op)
	}
	if len(g.group.id)+len(op.State.Spans)+len(op.State.Blocked)+2*fixedFields > g.runtime.MaxRecord() {
		return op.ErrorReply(event.Failure{Code: event.CodeMessageTooLarge})
	}

	// A save that a later one has overtaken succeeds without a write, because the later one includes its changes.
	write := op.State.Version > state.Version
	if mutant.Enabled(mutant.ShareSaveUnwritten) {
		if write {
			g.states[op.TP] = op.State
			write = false
		}
	}
	if write {
		saved := op.State
		saved.CopiedBy = state.CopiedBy
		g.putState(op.TP, saved)
	}

	if op.State.DeadLetters > 0 && !g.runtime.Scheduled(&g.reminder) {
		g.runtime.Schedule(&g.reminder, reminderInterval, g.remindLeaders)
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

// assigns reports whether some member is assigned tp.
func (g *shareGroup) assigns(tp event.TP) bool {
	return slices.ContainsFunc(g.sortedMembers(), func(m *shareMember) bool { return m.assigned.has(tp) })
}

// partitions returns the partitions that have a state.
func (g *shareGroup) partitions() partitions {
	return slices.SortedFunc(maps.Keys(g.states), event.TP.Compare)
}

// remindLeaders asks the leaders of partitions with unwritten dead letters to write them. It repeats while any remain.
func (g *shareGroup) remindLeaders() {
	for _, tp := range g.partitions() {
		if g.states[tp].DeadLetters > 0 {
			op := &event.ShareOp{GroupID: event.GroupID(g.group.id), Kind: event.ShareResume, TP: tp}
			g.runtime.RelayShare(op, func(*event.ShareResult) {})
			g.runtime.Schedule(&g.reminder, reminderInterval, g.remindLeaders)
		}
	}
}

func (g *shareGroup) deleteStatesIf(match func(event.TP) bool) {
	for _, tp := range g.partitions() {
		if match(tp) {
			g.stateSize -= g.sizeOfState(tp)
			delete(g.states, tp)
			g.runtime.Write(g.stateKey(tp), nil)
		}
	}
}

// eraseStatesIf is deleteStatesIf for the states that a user has deleted, also by deleting their topic.
func (g *shareGroup) eraseStatesIf(match func(event.TP) bool) {
	before := len(g.states)
	g.deleteStatesIf(match)
	if len(g.states) < before {
		g.runtime.RequestErasure()
	}
}

// serveShareOffsets describes, alters or deletes the start offsets of a share group.
func (c *Coordinator) serveShareOffsets(call *coordinator.Call, req *event.ShareOffsets) {
	describing := req.Action == event.DescribeOffsets
	g, rejection := c.findShareGroup(req.GroupID, req.Action == event.AlterOffsets)
	switch {
	case describing && rejection.Code == event.CodeGroupIDNotFound:
		c.describeShareOffsets(call, req, nil) // an unknown group has no offsets, which is not an error
	case g == nil:
		c.runtime.Reply(call, req.ErrorReply(rejection))
	case describing:
		c.describeShareOffsets(call, req, g.states)
	case !g.empty():
		rejection = failure(event.CodeNonEmptyGroup, "Group %s has members: stop them.", g.group.id)
		c.runtime.Reply(call, req.ErrorReply(rejection))
	default:
		c.runtime.Reply(call, g.changeOffsets(req))
	}
}

// newShareOffsetsReply returns a copy of the requested topics, with the IDs of those that exist.
func newShareOffsetsReply(image *metadata.Image, req *event.ShareOffsets) *event.ShareOffsetsReply {
	reply := &event.ShareOffsetsReply{}
	for _, requested := range req.Topics {
		if topic := image.TopicNamed(requested.Name); topic != nil {
			requested.ID = topic.ID
		}
		requested.Partitions = slices.Clone(requested.Partitions)
		reply.Topics = append(reply.Topics, requested)
	}
	return reply
}

// changeOffsets alters or deletes start offsets. Either discards the token, which fences the leader's copy.
func (g *shareGroup) changeOffsets(req *event.ShareOffsets) event.Body {
	stored := map[event.UUID]bool{}
	for _, tp := range g.partitions() {
		stored[tp.Topic] = true
	}

	// A deletion names only topics, and an alteration names partitions.
	reply := newShareOffsetsReply(g.runtime.Image(), req)
	deleted := map[event.UUID]bool{}
	for i := range reply.Topics {
		topic := &reply.Topics[i]
		if req.Action == event.DeleteOffsets {
			deleted[topic.ID] = true
			if !stored[topic.ID] {
				topic.Code = event.CodeUnknownTopicOrPartition
			}
		}
		for j := range topic.Partitions {
			o := &topic.Partitions[j]
			tp := event.TP{Topic: topic.ID, Partition: o.Partition}
			o.Code = g.alterStart(tp, o.Start, g.states[tp].CopiedBy)
		}
	}

	g.eraseStatesIf(func(tp event.TP) bool { return deleted[tp.Topic] })
	return reply
}

// alterStart replaces the state of a partition with one that has only a start offset.
func (g *shareGroup) alterStart(tp event.TP, start, copiedBy int64) event.Code {
	_, partition := g.runtime.Image().Partition(tp)
	unwritable := g.runtime.Unwritable() // checked for each partition, to bound the records of one request
	switch {
	case partition == nil:
		return event.CodeUnknownTopicOrPartition
	case start < -1 || start >= 1<<62:
		return event.CodeInvalidRequest
	case unwritable.Code != event.CodeNone:
		return unwritable.Code
	case !g.group.canGrow(shareStateBytes - g.sizeOfState(tp)):
		return event.CodePolicyViolation
	}

	g.putState(tp, event.ShareState{LeaderEpoch: g.states[tp].LeaderEpoch, Start: start, CopiedBy: copiedBy})
	g.group.recharge()
	return event.CodeNone
}

// describeShareOffsets responds with the start offsets in states, and with their lags once the partition leaders have
// reported their high watermarks.
func (c *Coordinator) describeShareOffsets(
	call *coordinator.Call, req *event.ShareOffsets, states map[event.TP]event.ShareState,
) {
	reply := newShareOffsetsReply(c.runtime.Image(), req)
	if req.Topics == nil {
		all := partitions(slices.SortedFunc(maps.Keys(states), event.TP.Compare))
		for _, stored := range all.named(c.runtime.Image()) {
			topic := event.ShareTopicOffsets{MetadataTopic: stored.MetadataTopic}
			for _, partition := range stored.Partitions {
				topic.Partitions = append(topic.Partitions, event.ShareOffset{Partition: partition})
			}
			reply.Topics = append(reply.Topics, topic)
		}
	}

	query := &lagQuery{
		runtime: c.runtime, call: call, reply: reply,
		states: map[event.TP]event.ShareState{}, ends: map[event.TP]int64{},
	}
	for tp, o := range offsetsOf(reply) {
		state, found := states[tp]
		if !found || state.Start < 0 {
			o.Start = -1
			continue
		}
		o.Start = state.Start
		o.LeaderEpoch = state.LeaderEpoch
		o.Blocked = state.Blocked
		query.states[tp] = state
		query.requestEnd(tp)
	}

	c.runtime.Schedule(&query.timeout, lagTimeout, query.respond)
	if query.waiting == 0 {
		query.respond()
	}
}

// lagQuery is a description of share offsets that waits for high watermarks.
type lagQuery struct {
	runtime   *coordinator.Partition
	call      *coordinator.Call
	reply     *event.ShareOffsetsReply
	states    map[event.TP]event.ShareState // as of the request
	ends      map[event.TP]int64            // high watermarks; -1 until known
	waiting   int                           // requests without a result
	timeout   coordinator.Timer
	responded bool
}

// requestEnd asks the leader of tp for its high watermark, unless the request has named tp before.
func (q *lagQuery) requestEnd(tp event.TP) {
	if _, asked := q.ends[tp]; asked {
		return
	}
	q.ends[tp] = -1
	q.waiting++
	q.runtime.RelayShare(&event.ShareOp{Kind: event.ShareFindEnd, TP: tp}, func(result *event.ShareResult) {
		if result.Code == event.CodeNone {
			q.ends[tp] = result.End
		}
		q.waiting--
		if q.waiting == 0 && !q.responded {
			q.respond()
		}
	})
}

// respond completes the lags and sends the response. A lag is -1 if the high watermark is not known.
func (q *lagQuery) respond() {
	q.responded = true
	q.runtime.Cancel(&q.timeout)
	for tp, o := range offsetsOf(q.reply) {
		if end := q.ends[tp]; end < 0 || o.Start < 0 {
			o.Lag = -1
		} else {
			o.Lag = share.Lag(new(q.states[tp]), end)
		}
	}
	q.runtime.Reply(q.call, q.reply)
}

// offsetsOf yields each partition of reply, for the caller to fill in.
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
