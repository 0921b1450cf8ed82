package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/linearizability/property"
)

// The actions of a round on a group.
const (
	readOffsets   = "read the offsets of group"
	commitOffsets = "commit the offsets of group"
)

func listTask(broker event.NodeID) task {
	return task{"list the groups of source broker", fmt.Sprint(broker)}
}

// groupSync is the part of a round that copies group offsets.
type groupSync struct {
	incomplete bool                       // a source broker has not listed its groups
	copies     map[string]*metadata.Topic // by name; nil until the first offsets are read
	before     map[event.GroupID]string   // coordinator.seen, as the last round left it
	moved      bool                       // some group has other offsets than in that round
}

func (r *round) onListGroups(broker event.NodeID) func(event.Body) {
	r.perform(listTask(broker), nil)
	return onResult(func(reply *event.ListGroupsReply) {
		if reply == nil || reply.Code != event.CodeNone {
			r.unsettled, r.groups.incomplete = true, true
			r.problems.add(fmt.Sprintf("cannot list the groups of source broker %d", broker))
			return
		}
		for _, g := range reply.Groups {
			switch {
			case strings.HasPrefix(g.ID, metadata.MirrorGroupPrefix), !r.matches(r.def.groups(), g.ID),
				r.matches(r.def.configs[metadata.MirrorExcludeGroups], g.ID):
			case strings.EqualFold(g.Type, "share"):
				r.notes.add("share group " + g.ID + ":")
			default:
				r.due[task{readOffsets, g.ID}] = nil
			}
		}
	})
}

func (r *round) onReadOffsets(req *event.OffsetFetch) func(event.Body) {
	c, id := &r.coordinator, req.GroupID
	r.perform(task{readOffsets, string(id)}, req)
	if r.def.promoting() && !req.RequireStable {
		r.failf(property.MirrorRounds, "the offsets of group %s are read for a promotion, without waiting for its "+
			"open transactions", id)
	}
	if r.groups.copies == nil {
		r.groups.copies = r.copiesByName()
		r.groups.before, c.seen = c.seen, map[event.GroupID]string{}
	}
	return onResult(func(reply *event.OffsetFetchReply) {
		if reply == nil || reply.Code != event.CodeNone {
			r.unsettled = true
			r.problems.add("group "+string(id)+":", "cannot read its offsets")
			return
		}
		r.planCommit(id, reply.Topics)
	})
}

func (r *round) copiesByName() map[string]*metadata.Topic {
	copies := map[string]*metadata.Topic{}
	for _, t := range r.selected {
		copies[t.Name] = r.copyOf(t)
	}
	return copies
}

// describeOffsets returns a text that does not depend on the order of the offsets.
func (r *round) describeOffsets(topics []event.TopicOffsets) string {
	var lines []string
	for _, t := range topics {
		var id event.UUID
		if own := r.groups.copies[t.Name]; own != nil {
			id = own.ID
		}
		for _, o := range t.Partitions {
			lines = append(lines, fmt.Sprintf("%s-%d (%s) at %d %q", t.Name, o.Partition, id, o.Offset, o.Metadata))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, ", ")
}

// planCommit decides what the round must commit for a group with the given offsets at the source.
func (r *round) planCommit(id event.GroupID, source []event.TopicOffsets) {
	var wanted []event.TopicOffsets
	for _, t := range source {
		own, limited := r.groups.copies[t.Name], event.TopicOffsets{MetadataTopic: t.MetadataTopic}
		for _, o := range t.Partitions {
			if own == nil {
				break
			}
			c := r.checkpoints[own.TP(o.Partition)]
			if o.Code != event.CodeNone {
				r.problems.add("group "+string(id)+":", fmt.Sprintf("its offset in %s-%d", t.Name, o.Partition))
			} else if (o.Offset == 0 || o.Offset > 0 && c.Started) && c.State != mirror.Stopped {
				o.Offset = min(o.Offset, c.End)
				limited.Partitions = append(limited.Partitions, o)
			}
		}
		wanted = append(wanted, limited)
	}
	c, want := &r.coordinator, r.describeOffsets(wanted)
	c.seen[id] = want
	if want == "" {
		return
	}
	r.groups.moved = r.groups.moved || want != r.groups.before[id]
	if want != c.copied[id] || r.def.promoting() {
		r.due[task{commitOffsets, string(id)}] = nil
	}
}

// onCommit checks a commit, which may also repeat the last one, and returns the continuation for its response.
func (r *round) onCommit(req *event.OffsetCommit) func(event.Body) {
	c, id := &r.coordinator, req.GroupID
	got := r.describeOffsets(req.Topics)
	r.checkMember(req)
	delete(r.due, task{commitOffsets, string(id)})
	if got != c.seen[id] || r.groups.copies == nil {
		r.failf(property.MirrorRounds, "group %s gets the offsets [%s], expected [%s]", id, got, c.seen[id])
	}
	delete(c.copied, id)
	return onResult(func(reply *event.GroupReply) {
		switch {
		case reply == nil || slices.ContainsFunc(reply.Items, func(code event.Code) bool {
			return code != event.CodeNone && code != event.CodeGroupSubscribedToTopic
		}):
			r.unsettled = true
			r.problems.add("group "+string(id)+":", "cannot commit")
		case slices.Contains(reply.Items, event.CodeGroupSubscribedToTopic):
			r.notes.add("group "+string(id)+" ", "has members")
		case c.copied == nil:
			c.copied = map[event.GroupID]string{id: got}
		default:
			c.copied[id] = got
		}
	})
}

// endGroups notes the end of a round that has come as far as the groups.
func (r *round) endGroups() {
	if r.groups.copies != nil {
		return
	}
	r.groups.before = r.coordinator.seen
	r.coordinator.seen = nil
	if r.def.groups() != "" && !r.groups.incomplete {
		r.notes.add("no consumer group")
	}
}

// mayLackGroup reports whether the source lacks a group coordinator, or a group that had offsets in the last round.
func (r *round) mayLackGroup() bool {
	for _, id := range slices.Sorted(maps.Keys(r.groups.before)) {
		if _, seen := r.coordinator.seen[id]; !seen && r.groups.before[id] != "" {
			return true
		}
	}
	leaderless := func(p event.MetadataPartition) bool { return p.Leader.Node < 0 }
	return r.def.groups() != "" && slices.ContainsFunc(r.source.Topics, func(t event.MetadataTopicReply) bool {
		return t.Name == metadata.OffsetsTopic && slices.ContainsFunc(t.Partitions, leaderless)
	})
}

// endCheck is the part of a round that compares the ends of the logs for a promotion.
type endCheck struct {
	copies map[string]*metadata.Topic // by name; nil until the first ends are read
	source map[event.PartitionNamed]int64
}

func (r *round) onReadEnds(broker event.NodeID, req *event.ListOffsets) func(event.Body) {
	if r.ends.copies == nil {
		if r.inFlight+len(r.due) > 0 {
			r.failf(property.MirrorSchedule, "the source's ends are read before the offsets have been copied")
		}
		r.ends = endCheck{copies: r.copiesByName(), source: map[event.PartitionNamed]int64{}}
	}
	for _, item := range req.Partitions {
		i := slices.IndexFunc(r.selected, func(t *event.MetadataTopicReply) bool { return t.Name == item.Name })
		if leader := (event.Leader{Node: broker, Epoch: item.CurrentEpoch}); i < 0 ||
			r.selected[i].Partitions[item.Partition].Leader != leader || item.Timestamp != event.TimestampLatest {
			r.failf(property.MirrorRounds, "broker %d is asked for %v, expected the leader and the end", broker, item)
		}
	}
	return onResult(func(reply *event.ListOffsetsReply) {
		if reply == nil {
			r.abort("cannot read the source's end offsets")
			return
		}
		for i, item := range req.Partitions {
			if result := &reply.Partitions[i]; result.Code == event.CodeNone {
				r.ends.source[event.PartitionNamed{Name: item.Name, Partition: item.Partition}] = result.Offset
			}
		}
	})
}

// completeEnds returns the ends of the copies if the round has found everything in them, or else what is missing.
func (r *round) completeEnds() (ends map[event.TP]int64, obstacle string) {
	if len(r.problems) > 0 || r.def.copiesAccess() && !r.hasCopiedAccess() {
		return nil, "a problem, or an unfinished copy of users, ACLs, quotas or schemas"
	}
	if r.mayLackGroup() {
		return nil, "the source may not have listed every group"
	}
	ends = map[event.TP]int64{}
	for _, t := range r.selected {
		own := r.ends.copies[t.Name]
		for _, p := range t.Partitions {
			end, known := r.ends.source[event.PartitionNamed{Name: t.Name, Partition: p.Partition}]
			if own == nil || !known {
				return nil, fmt.Sprintf("the ends of %s-%d have not been compared", t.Name, p.Partition)
			}
			if c := r.checkpoints[own.TP(p.Partition)]; !c.Drained || c.Revision != r.def.revision || c.End != end {
				return nil, fmt.Sprintf("%s-%d ends at offset %d, but its copy is %+v", t.Name, p.Partition, end, c)
			}
			ends[event.TP{Topic: t.ID, Partition: p.Partition}] = end
		}
	}
	return ends, ""
}

// advancePromotion returns why the round must not promote the mirror, or "" if it must.
func (r *round) advancePromotion() (obstacle string) {
	c := &r.coordinator
	ends, obstacle := r.completeEnds()
	period := event.Time(r.def.number(metadata.MirrorQuietPeriod, 3000)) * event.Millisecond
	if obstacle != "" {
		c.quiet = false
		return obstacle
	}
	if !c.quiet || r.groups.moved || !maps.Equal(ends, c.quietEnds) {
		c.quiet, c.quietAt, c.quietEnds = true, r.now, ends
	}
	if r.now < c.quietAt+period {
		return fmt.Sprintf("the source has been quiet for %d ms", (r.now-c.quietAt)/event.Millisecond)
	}
	return ""
}
