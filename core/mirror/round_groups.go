package mirror

import (
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// recommitInterval is how often unchanged offsets are committed again, so that they do not expire.
const recommitInterval = 60 * event.Second

// listGroups asks every source broker for its groups.
func (r *round) listGroups() {
	l := r.link
	if l.Groups == "" {
		return
	}
	for _, b := range r.cluster.Brokers {
		r.tasks = append(r.tasks, func() {
			call(l.m, l.source(b.Node, &event.ListGroups{}), func(reply *event.ListGroupsReply, failure string) {
				r.done(func() { r.onGroupsListed(b.Node, reply, failure) })
			})
		})
	}
}

// onGroupsListed does not abort the round after an error, so that the groups of the other brokers are still copied.
func (r *round) onGroupsListed(broker event.NodeID, reply *event.ListGroupsReply, failure string) {
	if failure == "" && reply.Code != event.CodeNone {
		failure = describe(reply.Code)
	}
	if failure != "" {
		r.unsettled = true
		r.problem("cannot list the groups of source broker %d: %s", broker, failure)
		return
	}
	for _, g := range reply.Groups {
		switch {
		case strings.HasPrefix(g.ID, metadata.MirrorGroupPrefix) || !r.link.rounds.groups(g.ID):
		case strings.EqualFold(g.Type, "share"):
			r.note("share group %s: its progress is not copied", g.ID)
		default:
			r.groups = append(r.groups, event.GroupID(g.ID))
		}
	}
}

// syncGroups copies the offsets of each group.
func (r *round) syncGroups() {
	l, x := r.link, &r.link.rounds
	promoting := l.State == metadata.MirrorPromoting
	previous, all := x.copied, promoting || l.m.now >= x.copiedAt+recommitInterval
	active := x.active
	x.copied, x.active = map[event.GroupID]uint64{}, map[event.GroupID]bool{}
	if all {
		x.copiedAt = l.m.now
	}
	topics := map[string]*metadata.Topic{}
	for _, t := range r.topics {
		topics[t.Name] = r.copyOf(t)
	}
	if l.Groups != "" && len(r.groups) == 0 && !r.unsettled { // missing ACLs must show before the promotion
		r.note("no consumer group that the mirror's user may describe matches %s", l.Groups)
	}
	slices.Sort(r.groups)
	for _, id := range slices.Compact(r.groups) {
		req := &event.OffsetFetch{GroupID: id, All: true, RequireStable: promoting}
		r.tasks = append(r.tasks, func() {
			call(l.m, l.source(event.NoNode, req), func(reply *event.OffsetFetchReply, failure string) {
				r.done(func() {
					if failure == "" && reply.Code != event.CodeNone {
						failure = describe(reply.Code)
					}
					if failure != "" {
						r.unsettled = true
						r.problem("group %s: cannot read its offsets: %s", id, failure)
						return
					}
					commit, sum := r.translate(id, reply.Topics, topics)
					if len(commit.Topics) > 0 && sum != previous[id] {
						r.moved = id
					}
					x.copied[id] = sum
					if len(commit.Topics) > 0 && (all || active[id] || sum != previous[id]) {
						r.commit(commit)
					}
				})
			})
		})
	}
}

// translate returns the commit for a group's offsets in the mirrored topics, and its digest (MI-3).
func (r *round) translate(
	id event.GroupID, offsets []event.TopicOffsets, topics map[string]*metadata.Topic,
) (commit *event.OffsetCommit, sum uint64) {
	commit = r.link.newCommit(id)
	for _, source := range offsets {
		t := topics[source.Name]
		r.link.m.out.Touch(len(source.Partitions))
		for i := 0; t != nil && i < len(source.Partitions); i++ {
			o := &source.Partitions[i]
			c := r.checkpoints[event.TP{Topic: t.ID, Partition: o.Partition}]
			offset := min(o.Offset, c.End)
			if mutant.Enabled(mutant.MirrorOffsetsUnclamped) {
				offset = o.Offset
			}
			switch {
			case o.Code != event.CodeNone:
				r.problem("group %s: cannot read its offset in %s-%d: %s", id, t.Name, o.Partition, describe(o.Code))
			case (o.Offset == 0 || o.Offset > 0 && c.Started) && c.State != Stopped:
				addOffset(commit, t.Name, o.Partition, offset, o.Metadata)
				sum += digest(1, t.ID, o.Partition, offset, o.Metadata) // the source's order may vary
			}
		}
	}
	return commit, sum
}

func (r *round) commit(req *event.OffsetCommit) {
	r.tasks = append(r.tasks, func() {
		call(r.link.m, target(req), func(reply *event.GroupReply, failure string) {
			r.done(func() {
				active := false
				for i := 0; failure == "" && i < len(reply.Items); i++ {
					if code := reply.Items[i]; code == event.CodeGroupSubscribedToTopic {
						active = true
					} else if code != event.CodeNone {
						failure = describe(code)
					}
				}
				if failure != "" {
					r.unsettled = true
					r.problem("group %s: cannot commit its offsets: %s", req.GroupID, failure)
					delete(r.link.rounds.copied, req.GroupID)
				} else if active {
					r.note("group %s has members in this cluster, so it keeps its own offsets", req.GroupID)
					r.link.rounds.active[req.GroupID] = true
				}
			})
		})
	})
}
