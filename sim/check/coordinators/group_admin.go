package coordinators

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/coordinator/share"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// expectAdmin is the rule for the requests that renew no session. It returns the error of the whole request, and the
// check of a response that has none.
func (s *groupStep) expectAdmin(req event.KeyedRequest) (event.Code, func(reply event.Body)) {
	switch req := req.(type) {
	case *event.LeaveGroup:
		return event.CodeNone, func(reply event.Body) { s.checkLeft(req, reply.(*event.GroupReply)) }
	case *event.OffsetFetch:
		return s.checkFetcher(req), func(reply event.Body) { s.checkFetched(req, reply.(*event.OffsetFetchReply)) }
	case *event.OffsetDelete:
		code := event.CodeNone
		if s.before.Type == "" || s.before.Type == shareType {
			code = event.CodeGroupIDNotFound
		} else if s.before.Type == classicType && !isEmpty(s.before) && s.before.ProtocolType != consumerType {
			code = event.CodeNonEmptyGroup
		}
		return code, func(reply event.Body) { s.checkOffsetsDeleted(req, reply.(*event.GroupReply)) }
	case *event.DeleteGroup:
		return s.requireEmpty(), func(event.Body) {
			if s.after.Type != "" {
				s.failf(property.GroupDescription, "DeleteGroups succeeds, but the group remains")
			}
		}
	case *event.DescribeGroup:
		return s.requireType(classicType), s.checkClassicDescription
	case *event.DescribeConsumerGroup:
		return s.requireType(consumerType), s.checkDescription
	case *event.DescribeShareGroup:
		return s.requireType(shareType), s.checkDescription
	case *event.DescribeStreamsGroup:
		return s.requireType(streamsType), s.checkStreamsDescription
	case *event.ShareOffsets:
		return s.checkShareAdmin(req), func(reply event.Body) {
			s.checkShareOffsets(req, reply.(*event.ShareOffsetsReply))
		}
	case *event.ShareOp:
		return s.checkShareOp(req), func(reply event.Body) { s.checkShareResult(req, reply.(*event.ShareResult)) }
	}
	return event.CodeNone, nil
}

func (s *groupStep) requireEmpty() event.Code {
	switch {
	case s.before.Type == "":
		return event.CodeGroupIDNotFound
	case !isEmpty(s.before):
		s.cl.Hit("fencing/group-not-empty")
		return event.CodeNonEmptyGroup
	}
	return event.CodeNone
}

func (s *groupStep) requireType(name string) event.Code {
	if s.before.Type != name {
		return event.CodeGroupIDNotFound
	}
	return event.CodeNone
}

// leaver returns the member that one item of LeaveGroup removes, or the error. Both are zero for a pending member.
func (s *groupStep) leaver(id event.Member) (*group.MemberView, event.Code) {
	if s.before.Type == streamsType {
		return nil, event.CodeUnknownMemberID
	}
	if slices.Contains(s.before.Pending, id.MemberID) {
		return nil, event.CodeNone
	}
	if static := memberByInstance(s.before, id.InstanceID); static != nil && id.MemberID == "" {
		return static, event.CodeNone
	}
	return s.identify(id)
}

func (s *groupStep) checkLeft(req *event.LeaveGroup, reply *event.GroupReply) {
	for i, got := range reply.Items {
		m, want := s.leaver(req.Members[i])
		if got != want || m != nil && memberByID(s.after, m.MemberID) != nil {
			s.failf(property.GroupFencing, "LeaveGroup of %v got %s, expected %s", req.Members[i], got, want)
		}
	}
}

// checkFetcher is the rule for OffsetFetch, which only KIP-848 groups and streams groups fence.
func (s *groupStep) checkFetcher(req *event.OffsetFetch) event.Code {
	switch m := memberByID(s.before, req.MemberID); {
	case !isIncremental(s.before) || req.MemberID == "" && req.MemberEpoch < 0:
	case m == nil:
		s.cl.Hit("fencing/fetch-member-id")
		return event.CodeUnknownMemberID
	case m.Epoch != req.MemberEpoch:
		s.cl.Hit("fencing/fetch-member-epoch")
		return staleEpochCode(m)
	}
	return event.CodeNone
}

func (s *groupStep) checkClassicDescription(reply event.Body) {
	r, v := reply.(*event.DescribeGroupReply), s.after
	stable := v.State == stateStable
	differs := r.State != v.State || r.ProtocolType != v.ProtocolType || len(r.Members) != len(v.Members) ||
		stable && r.Protocol != v.Protocol || !stable && r.Protocol != ""
	for _, got := range r.Members {
		m := memberByID(v, got.MemberID)
		differs = differs || m == nil || m.Member != got.Member || !stable && len(got.Metadata) > 0 ||
			stable && (!bytes.Equal(got.Metadata, m.Metadata) || !bytes.Equal(got.Assignment, m.Assignment))
	}
	if differs {
		s.failf(property.GroupDescription, "DescribeGroups returns %v", *r)
	}
}

func (s *groupStep) checkDescription(reply event.Body) {
	r, v := reply.(*event.DescribeConsumerGroupReply), s.after
	differs := r.State != v.State || r.Epoch != v.Epoch || len(r.Members) != len(v.Members) ||
		v.Type == consumerType && r.AssignmentEpoch != v.AssignmentEpoch
	for i := range r.Members {
		got := &r.Members[i]
		m := memberByID(v, got.MemberID)
		differs = differs || m == nil || m.Member != got.Member || m.Epoch != got.Epoch || m.Classic != got.Classic ||
			m.Regex != got.Regex || !slices.Equal(m.Topics, got.Topics) || !s.lists(got.Target, m.Target) ||
			!s.lists(got.Assignment, slices.Concat(m.Assigned, m.Revoking))
	}
	if differs {
		s.failf(property.GroupDescription, "%s returns %v", s.cause(), *r)
	}
}

// lists reports whether got has exactly those partitions of want whose topics exist.
func (s *groupStep) lists(got []event.TopicPartitions, want []event.TP) bool {
	want = slices.DeleteFunc(slices.Clone(want), func(tp event.TP) bool { return s.image.Topic(tp.Topic) == nil })
	for _, t := range got {
		for _, partition := range t.Partitions {
			i := slices.Index(want, event.TP{Topic: t.ID, Partition: partition})
			if i < 0 {
				return false
			}
			want = slices.Delete(want, i, i+1)
		}
	}
	return len(want) == 0
}

func (c *checker) awaitGroupList(gp *groupPartition, ev *event.Event, req *event.ListGroups) {
	passes := func(filter []string, value string) bool {
		return len(filter) == 0 || slices.Contains(filter, strings.ToLower(value))
	}
	var want []event.ListedGroup
	for _, id := range slices.Sorted(maps.Keys(gp.groups)) {
		if v := &gp.groups[id].view; v.Type != "" && passes(req.States, v.State) && passes(req.Types, v.Type) {
			want = append(want, v.ListedGroup)
		}
	}
	c.await(ev, func(reply event.Body) {
		if r := reply.(*event.ListGroupsReply); !undecided(r.Code) && !slices.Equal(r.Groups, want) {
			c.failf(property.GroupDescription, "ListGroups %v returns %v, expected %v", *req, *r, want)
		}
	})
}

func shareState(v *group.View, tp event.TP) *event.ShareState {
	for i := range v.Shares {
		if v.Shares[i].TP == tp {
			return &v.Shares[i].ShareState
		}
	}
	return nil
}

// checkShareAdmin is the rule for describing, altering and deleting the offsets of a share group.
func (s *groupStep) checkShareAdmin(req *event.ShareOffsets) event.Code {
	switch {
	case req.Action == event.DescribeOffsets, req.Action == event.AlterOffsets && s.before.Type == "":
		return event.CodeNone
	case s.before.Type != shareType:
		return event.CodeGroupIDNotFound
	}
	return s.requireEmpty()
}

func (s *groupStep) checkShareOffsets(req *event.ShareOffsets, reply *event.ShareOffsetsReply) {
	for _, t := range reply.Topics {
		remains := slices.ContainsFunc(s.after.Shares, func(v group.ShareView) bool { return v.TP.Topic == t.ID })
		differs := req.Action == event.DeleteOffsets && remains
		for _, p := range t.Partitions {
			switch state := shareState(s.after, event.TP{Topic: t.ID, Partition: p.Partition}); {
			case p.Code != event.CodeNone:
			case state == nil:
				differs = differs || p.Start != -1 || req.Action == event.AlterOffsets
			case req.Action == event.AlterOffsets: // the leader's copy must be fenced, and no progress may remain
				differs = differs || state.Start != p.Start || state.Token != 0 || len(state.Spans) > 0
			default:
				explains := func(end int64) bool { return unfinishedBelow(state, end) == p.Lag }
				differs = differs || state.Start != p.Start ||
					p.Lag > 0 && !slices.ContainsFunc(slices.Sorted(maps.Keys(s.partition.ends)), explains)
			}
		}
		if differs {
			s.failf(property.GroupDescription, "the request %v for share offsets returns %v", *req, t)
		}
	}
}

// unfinishedBelow returns the lag of a share group with the given state at the high watermark end.
func unfinishedBelow(state *event.ShareState, end int64) int64 {
	lag, first := end-state.Start, state.Start
	for _, span := range share.SavedSpans(state) {
		if span.State == share.Finished {
			lag -= min(span.End, end) - min(first, end)
		}
		first = span.End
	}
	return lag
}

// checkShareOp is the rule for the loads and saves of a partition's leader.
func (s *groupStep) checkShareOp(op *event.ShareOp) event.Code {
	switch state := shareState(s.before, op.TP); {
	case s.before.Type != shareType, state == nil && op.Kind == event.ShareSave:
	case state == nil && shareState(s.after, op.TP) == nil:
	case op.Kind == event.ShareLoad && state != nil && op.State.LeaderEpoch < state.LeaderEpoch:
		s.cl.Hit("fencing/share-leader-epoch")
	case op.Kind == event.ShareSave && op.State.Token != state.Token:
		s.cl.Hit("fencing/share-token")
	default:
		return event.CodeNone
	}
	return event.CodeFencedStateEpoch
}

// onlyReassigns reports whether the step is a load of a share partition that has changed nothing but the assignment.
// The coordinator brings that up to date before it looks for a member with the partition, even if it finds none.
func (s *groupStep) onlyReassigns() bool {
	op, ok := s.request.(*event.ShareOp)
	if !ok || op.Kind != event.ShareLoad || len(s.before.Members) != len(s.after.Members) {
		return false
	}
	want := *s.before
	want.Epoch = s.after.Epoch
	want.Members = slices.Clone(want.Members)
	for i := range want.Members {
		want.Members[i].Epoch = s.after.Epoch
		want.Members[i].Assigned = s.after.Members[i].Assigned
	}
	return sameGroup(&want, s.after)
}

func (s *groupStep) checkShareResult(op *event.ShareOp, result *event.ShareResult) {
	old, state := shareState(s.before, op.TP), shareState(s.after, op.TP)
	want := op.State
	switch {
	case op.Kind == event.ShareLoad:
		want = event.ShareState{Start: -1}
		if old != nil {
			want = *old
		} else if state.Start == 0 && s.mayBeNewerThanSubscription(op.TP) {
			want.Start = 0
		}
		if want.Token == result.State.Token || !reflect.DeepEqual(*state, result.State) {
			s.failf(property.GroupFencing, "a load of %s returns %v", op.TP, result.State)
		}
		want.LeaderEpoch, want.Token, want.Version = op.State.LeaderEpoch, result.State.Token, 0
	case op.State.Version <= old.Version:
		want = *old
	}
	if !reflect.DeepEqual(*state, want) {
		s.failf(property.GroupFencing, "an operation on %s leaves a wrong state (expected -> stored): %s", op.TP,
			pretty.Diff(want, *state))
	}
}

// mayBeNewerThanSubscription reports whether the share group may have subscribed before tp existed, as far as the
// coordinator can know. With the policy "latest", it must not skip the records of such a partition.
func (s *groupStep) mayBeNewerThanSubscription(tp event.TP) bool {
	if s.image.GroupText(s.id, metadata.ShareOffsetReset, "latest") != "latest" {
		return false
	}
	if s.tracked.since == nil {
		return true
	}
	_, existed := s.tracked.since.Partition(tp)
	return existed == nil || slices.ContainsFunc(s.before.Shares, func(x group.ShareView) bool {
		return x.TP.Topic == tp.Topic
	})
}

// checkShareStates checks that a share group keeps its progress in a partition until that is deleted.
func (s *groupStep) checkShareStates() {
	for i := range s.before.Shares {
		tp := s.before.Shares[i].TP
		t := s.image.StoredTopic(tp.Topic)
		if t == nil || shareState(s.after, tp) != nil {
			continue
		}
		_, deleted := s.request.(*event.DeleteGroup)
		if req, ok := s.request.(*event.ShareOffsets); ok && req.Action == event.DeleteOffsets {
			deleted = slices.ContainsFunc(req.Topics, func(o event.ShareTopicOffsets) bool { return o.Name == t.Name })
		}
		if !deleted {
			s.failf(property.OffsetLifetime, "the progress in %s is deleted without a request", tp)
		}
	}
}
