package coordinators

import (
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/pretty"
)

// maxOffsetMetadata is the default of offset.metadata.max.bytes.
const maxOffsetMetadata = 4096

// partitionsOf yields each partition of req with its topic, which is nil if the partition does not exist.
func (s *groupStep) partitionsOf(req *event.OffsetCommit) iter.Seq2[*metadata.Topic, event.PartitionOffset] {
	return func(yield func(*metadata.Topic, event.PartitionOffset) bool) {
		for _, requested := range req.Topics {
			for _, p := range requested.Partitions {
				t := s.findTopic(requested.MetadataTopic)
				if t != nil && t.Partition(p.Partition) == nil {
					t = nil
				}
				if !yield(t, p) {
					return
				}
			}
		}
	}
}

// findOffset returns the first offset of a partition in list, or nil.
func findOffset(list []group.OffsetView, topic string, partition int32) *group.OffsetView {
	for i := range list {
		if list[i].Topic == topic && list[i].Partition == partition {
			return &list[i]
		}
	}
	return nil
}

// isCurrent reports whether o was committed for a topic that still exists.
func (s *groupStep) isCurrent(o *group.OffsetView) bool {
	t := s.image.TopicNamed(o.Topic)
	return t != nil && (o.TopicID == t.ID || o.TopicID.IsZero())
}

// commits reports whether o is what req stores in this step.
func (s *groupStep) commits(req *event.OffsetCommit, o *group.OffsetView) bool {
	expiresAt := int64(-1)
	if req.RetentionMs != -1 {
		expiresAt = o.CommittedAt + req.RetentionMs
	}
	for t, p := range s.partitionsOf(req) {
		if t != nil && t.Name == o.Topic && t.ID == o.TopicID && p == o.PartitionOffset {
			return o.ExpiresAt == expiresAt && o.CommittedAt == s.date
		}
	}
	return false
}

// checkCommitted checks the result of each partition of an OffsetCommit. The views are those of the request's step.
func (s *groupStep) checkCommitted(req *event.OffsetCommit, reply *event.GroupReply) {
	i := 0
	for t, p := range s.partitionsOf(req) {
		got := reply.Items[i]
		i++
		want := s.rejection
		if want == event.CodeNone && len(p.Metadata) > maxOffsetMetadata && got == event.CodeNone {
			want = event.CodeOffsetMetadataTooLarge
		}
		if t == nil && got == event.CodeNone || t != nil && !agrees(got, want) {
			s.failf(property.GroupFencing, "OffsetCommit %v got %s for partition %d, expected %s", *req, got,
				p.Partition, want)
		} else if got == event.CodeNone {
			if o := findOffset(s.after.Offsets, t.Name, p.Partition); o == nil || o.PartitionOffset != p {
				s.failf(property.GroupDescription, "OffsetCommit %v succeeds, but does not store %v", *req, p)
			}
		}
	}
}

// checkOffsets checks that a committed offset changes only by a commit, and lasts until it is deleted or expires.
func (s *groupStep) checkOffsets() {
	commit, isCommit := s.request.(*event.OffsetCommit)
	if isCommit {
		if _, mirrored := metadata.MirrorOfMember(commit.MemberID); mirrored {
			return
		}
	}
	marker, isMarker := s.request.(*event.WriteMarker)
	for i := range s.after.Offsets {
		o := &s.after.Offsets[i]
		staged := *o
		if isMarker {
			staged.ProducerID = marker.Producer.ID
		}
		if !slices.Contains(s.before.Offsets, *o) && (!isCommit || !s.commits(commit, o)) &&
			(!isMarker || !marker.Commit || !slices.Contains(s.before.Staged, staged)) {
			s.failf(property.GroupFencing, "%s stores an offset of %s-%d at %d without a matching commit", s.cause(),
				o.Topic, o.Partition, s.reached)
		}
	}
	for i := range s.before.Offsets {
		o := &s.before.Offsets[i]
		s.cl.Count(property.OffsetLifetime)
		if findOffset(s.after.Offsets, o.Topic, o.Partition) == nil && !s.isDeleted(o) && (!s.tick || !s.mayExpire(o)) {
			s.failf(property.OffsetLifetime, "%s removes the offset of %s-%d, %d ms after its commit", s.cause(),
				o.Topic, o.Partition, s.reached-o.CommittedAt)
		}
	}
}

// isDeleted reports whether a purge or the request of the step may delete o.
func (s *groupStep) isDeleted(o *group.OffsetView) bool {
	if s.isPurged(o) {
		return true
	}
	switch req := s.request.(type) {
	case *event.DeleteGroup:
		return true
	case *event.OffsetDelete:
		return !subscribes(s.before, o.Topic) && slices.ContainsFunc(req.Topics, func(t event.TopicPartitions) bool {
			return t.Name == o.Topic && slices.Contains(t.Partitions, o.Partition)
		})
	}
	return false
}

// mayExpire applies KIP-211. Members may have timed out earlier in the step.
func (s *groupStep) mayExpire(o *group.OffsetView) bool {
	idleSince := o.CommittedAt
	if s.before.Type == classicType && s.before.State == stateEmpty {
		idleSince = max(idleSince, s.before.StateChangedAt)
	}
	rebalancing := func(v *group.View) bool { return v.State == statePreparing || v.State == stateCompleting }
	switch {
	case s.awaitsTransaction(o):
		return false
	case !s.isCurrent(o):
		return s.image.DeletedTopic(o.Topic) == nil
	case subscribes(s.before, o.Topic) && subscribes(s.after, o.Topic), rebalancing(s.before) && rebalancing(s.after):
		return false
	case o.ExpiresAt >= 0:
		return s.reached >= o.ExpiresAt
	}
	s.cl.Hit("lifetime/offset")
	return s.reached-idleSince >= s.header.OffsetsRetention()
}

// awaitsTransaction reports whether a staged offset keeps o from expiring. One that can no longer take effect may have
// been dropped earlier in the step, when the coordinator followed its topic to a new name.
func (s *groupStep) awaitsTransaction(o *group.OffsetView) bool {
	return slices.ContainsFunc(s.before.Staged, func(staged group.OffsetView) bool {
		dropped := !slices.Contains(s.after.Staged, staged) && s.mayDropStaged(&staged)
		return staged.Topic == o.Topic && staged.Partition == o.Partition && !dropped
	})
}

// parseSubscription decodes the metadata of a classic member. If that is malformed, the result has no topics.
func parseSubscription(data []byte) (subscription kmsg.ConsumerMemberMetadata) {
	if subscription.ReadFrom(data) != nil {
		return kmsg.ConsumerMemberMetadata{}
	}
	return subscription
}

// parseAssignment is like parseSubscription for the assignment of a classic member.
func parseAssignment(data []byte) (list []event.PartitionNamed) {
	var assignment kmsg.ConsumerMemberAssignment
	if assignment.ReadFrom(data) != nil {
		return nil
	}
	for _, t := range assignment.Topics {
		for _, partition := range t.Partitions {
			list = append(list, event.PartitionNamed{Name: t.Topic, Partition: partition})
		}
	}
	return list
}

// withIDs returns partitions in the form that lists takes.
func (s *groupStep) withIDs(partitions []event.PartitionNamed) []event.TopicPartitions {
	list := make([]event.TopicPartitions, len(partitions))
	for i, p := range partitions {
		list[i].Partitions = []int32{p.Partition}
		if t := s.image.TopicNamed(p.Name); t != nil {
			list[i].ID = t.ID
		}
	}
	return list
}

// checkExpired checks that an expiry pass leaves no offset that is due, and no group that has nothing.
func (s *groupStep) checkExpired() {
	v := s.before
	hasRegex := slices.ContainsFunc(v.Members, func(m group.MemberView) bool { return m.Regex != "" })
	settled := v.State == stateEmpty || v.State == stateStable && v.ProtocolType == consumerType && !hasRegex
	if !settled || v.Type == shareType || len(v.Staged) > 0 || v.State != s.after.State || v.Epoch != s.after.Epoch {
		return
	}
	for i := range s.after.Offsets {
		if o := &s.after.Offsets[i]; s.isCurrent(o) && s.mayExpire(o) {
			s.failf(property.CoordinatorSchedule, "an expiry pass at %d keeps the offset %v", s.reached, *o)
		}
	}
	if v.State == stateEmpty && len(s.stored.after.Offsets)+len(v.Pending) == 0 {
		s.failf(property.CoordinatorSchedule, "an expiry pass keeps the group, which has neither members nor offsets")
	}
}

// subscribes reports whether a member of v has named topic in its subscription.
func subscribes(v *group.View, topic string) bool {
	return slices.ContainsFunc(v.Members, func(m group.MemberView) bool {
		return slices.Contains(m.Topics, topic) || slices.Contains(parseSubscription(m.Metadata).Topics, topic)
	})
}

// checkOffsetsDeleted checks the result of each partition of an OffsetDelete (KIP-496).
func (s *groupStep) checkOffsetsDeleted(req *event.OffsetDelete, reply *event.GroupReply) {
	// The coordinator may not know the subscriptions yet.
	unknown := s.before.Type == classicType && s.before.State != stateStable && s.before.State != stateEmpty ||
		slices.ContainsFunc(s.before.Members, func(m group.MemberView) bool { return m.Regex != "" })
	codes := reply.Items
	for _, requested := range req.Topics {
		t := s.findTopic(requested.MetadataTopic)
		for _, partition := range requested.Partitions {
			got, want := codes[0], event.CodeNone
			codes = codes[1:]
			switch {
			case t == nil || t.Partition(partition) == nil:
				want = event.CodeUnknownTopicOrPartition
			case subscribes(s.before, t.Name), unknown && got != event.CodeNone:
				s.cl.Hit("fencing/topic-subscribed")
				want = event.CodeGroupSubscribedToTopic
			}
			if got != want || got == event.CodeNone &&
				findOffset(slices.Concat(s.after.Offsets, s.after.Staged), t.Name, partition) != nil {
				s.failf(property.GroupFencing, "OffsetDelete of %s-%d got %s, expected %s and its effect",
					requested.Name, partition, got, want)
			}
		}
	}
}

// checkFetched compares a response with the offsets after the step, because the coordinator follows renamed topics
// before it reads. checkOffsets checks what that has changed.
func (s *groupStep) checkFetched(req *event.OffsetFetch, reply *event.OffsetFetchReply) {
	missing := 0 // offsets that a request for all of them must still return
	for i := range s.after.Offsets {
		if req.All && s.isCurrent(&s.after.Offsets[i]) {
			missing++
		}
	}
	for _, fetched := range reply.Topics {
		t := s.findTopic(fetched.MetadataTopic)
		for _, got := range fetched.Partitions {
			want := event.PartitionOffset{Partition: got.Partition, LeaderEpoch: -1, Offset: -1}
			if t == nil {
				want.Code = got.Code
			} else if req.RequireStable && s.isUnstable(t, got.Partition) {
				want.Code = event.CodeUnstableOffsetCommit
			} else if o := findOffset(s.after.Offsets, t.Name, got.Partition); o != nil && s.isCurrent(o) {
				want = o.PartitionOffset
			}
			missing--
			if got != want {
				s.failf(property.GroupDescription, "OffsetFetch of %s-%d is wrong (expected -> returned): %s",
					fetched.Name, got.Partition, pretty.Diff(want, got))
			}
		}
	}
	if req.All && missing != 0 {
		s.failf(property.GroupDescription, "OffsetFetch of all offsets returns %v", reply.Topics)
	}
}

// isUnstable reports whether an open transaction has an offset for a partition, or for that of a purged topic with the
// same name.
func (s *groupStep) isUnstable(t *metadata.Topic, partition int32) bool {
	return findOffset(s.after.Staged, t.Name, partition) != nil ||
		findOffset(s.stored.after.Staged, t.Name, partition) != nil
}

// awaitTxnCommit remembers req until its response. It may take effect in any step until then.
func (s *groupStep) awaitTxnCommit(ev *event.Event, req *event.TxnOffsetCommit) {
	g := s.tracked
	g.txnCommits = append(g.txnCommits, req)
	s.await(ev, func(reply event.Body) {
		if markers := s.partition.markers; firstError(reply) == event.CodeNone {
			markers[req.Producer.ID] = max(markers[req.Producer.ID], req.Producer.Epoch)
		}
		i := slices.Index(g.txnCommits, req)
		g.txnCommits = slices.Delete(g.txnCommits, i, i+1)
	})
	if req.Producer.Epoch < s.partition.markers[req.Producer.ID] {
		s.cl.Hit("fencing/txn-commit-producer-epoch")
	}
}

// checkStaged checks that only a current member and producer stage an offset, and that it lasts until its marker.
func (s *groupStep) checkStaged() {
	for i := range s.after.Staged {
		o := &s.after.Staged[i]
		if slices.Contains(s.before.Staged, *o) {
			continue
		}
		if !slices.ContainsFunc(s.tracked.txnCommits, func(req *event.TxnOffsetCommit) bool {
			_, code := s.committer(&req.OffsetCommit, true)
			return code == event.CodeNone && req.Producer.ID == o.ProducerID && s.commits(&req.OffsetCommit, o) &&
				req.Producer.Epoch >= s.partition.markers[o.ProducerID]
		}) {
			s.failf(property.GroupFencing, "no current member and producer has asked to stage %v", *o)
		}
		if !s.verified && !s.partition.inTransaction[o.ProducerID] {
			s.failf(property.TransactionFencing, "%v is staged without asking the transaction coordinator", *o)
		}
		s.partition.inTransaction[o.ProducerID] = true
	}
	marker, isMarker := s.request.(*event.WriteMarker)
	for i := range s.before.Staged {
		o := &s.before.Staged[i]
		remains := slices.ContainsFunc(s.after.Staged, func(other group.OffsetView) bool {
			return other.Topic == o.Topic && other.Partition == o.Partition && other.ProducerID == o.ProducerID
		})
		if !remains && !s.isDeleted(o) && !s.mayDropStaged(o) && (!isMarker || marker.Producer.ID != o.ProducerID) {
			s.failf(property.OffsetLifetime, "%s removes the offset of %s-%d that producer %d has staged", s.cause(),
				o.Topic, o.Partition, o.ProducerID)
		}
	}
}

// checkMarker checks that a marker of an earlier producer or coordinator is rejected, and notes any other.
func (c *checker) checkMarker(gp *groupPartition, ev *event.Event, marker *event.WriteMarker) {
	id := marker.Producer.ID
	outdated := marker.Producer.Epoch < gp.markers[id] ||
		marker.CoordinatorEpoch >= 0 && marker.CoordinatorEpoch < gp.coordinators[id]
	if gp.runtime.Progress().Written > gp.written {
		delete(gp.inTransaction, id)
	}
	c.await(ev, func(reply event.Body) {
		if firstError(reply) != event.CodeNone {
			return
		}
		if outdated {
			c.failf(property.TransactionFencing, "the marker %v is written after one of a later epoch", *marker)
		}
		gp.markers[id] = max(gp.markers[id], marker.Producer.Epoch)
		gp.coordinators[id] = max(gp.coordinators[id], marker.CoordinatorEpoch)
	})
}
