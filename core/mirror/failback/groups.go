package failback

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Rewind moves a group's offset back to the point of divergence, or to its offset at the source if that is lower.
// Otherwise the group would skip the records that replace those that it has read, or those whose results are discarded,
// because a mirror never lowers an offset that was committed locally.
//
// It also removes the offset's metadata, in which a consumer can list the later records that it has finished. To equals
// From if only that is needed, because the metadata may describe discarded records.
type Rewind struct {
	Group string `json:"group"`
	// Share is set for a share group. Its offset is the start offset, and it also forgets the acknowledgements and
	// delivery counts of later records, so To may equal From.
	Share     bool   `json:"share"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`

	metadata string // only a recommit keeps it
}

// findRewinds adds the local groups whose progress depends on discarded records to the plan.
func (x *examination) findRewinds() error {
	if len(x.plan.Topics) == 0 {
		return nil
	}
	groups, isShare, err := x.listGroups()
	if err != nil {
		return err
	}
	x.topics = map[string]*Topic{}
	for _, t := range x.plan.Topics {
		x.topics[t.Name] = t
	}
	for _, id := range groups {
		examine := x.examineGroup
		if isShare[id] {
			examine = x.examineShareGroup
		}
		if err := examine(id); err != nil {
			return fmt.Errorf("cannot read the offsets of group %s: %w", id, err)
		}
	}
	return nil
}

// listGroups returns the local groups, except for those of mirrors.
//
// A broker lists only the groups that it coordinates at that moment, so a group whose coordinator moves can be missing
// from every list. Each coordinator must therefore report the same leader epoch before and after the listing. That does
// not detect a deposed leader that has yet to learn of its successor.
func (x *examination) listGroups() (groups []string, isShare map[string]bool, _ error) {
	cluster, err := x.findCoordinators()
	if err != nil {
		return nil, nil, fmt.Errorf("cannot find the group coordinators: %w", err)
	}
	if err := x.confirmCoordinators(&cluster.Topics[0]); err != nil {
		return nil, nil, err
	}

	isShare = map[string]bool{}
	for _, broker := range cluster.Brokers {
		reply, err := call[*event.ListGroupsReply](x.request.Local, broker.Node, &event.ListGroups{})
		if err == nil {
			err = errorOf(reply.Code, "")
		}
		if err != nil {
			return nil, nil, fmt.Errorf("cannot list the groups of broker %d: %w", broker.Node, err)
		}
		for _, g := range reply.Groups {
			if !strings.HasPrefix(g.ID, metadata.MirrorGroupPrefix) {
				groups = append(groups, g.ID)
				isShare[g.ID] = strings.EqualFold(g.Type, "share")
			}
		}
	}

	if err := x.confirmCoordinators(&cluster.Topics[0]); err != nil {
		return nil, nil, err
	}
	slices.Sort(groups)
	return slices.Compact(groups), isShare, nil
}

// findCoordinators returns the local brokers and one topic, that of the groups. The topic has no partitions if no
// group has ever existed.
func (x *examination) findCoordinators() (*event.MetadataReply, error) {
	cluster, err := call[*event.MetadataReply](x.request.Local, event.NoNode,
		&event.Metadata{Topics: []event.MetadataTopic{{Name: metadata.OffsetsTopic}}})
	if err != nil {
		return nil, err
	}
	if len(cluster.Topics) != 1 {
		return nil, fmt.Errorf("the broker has described %d topics instead of one", len(cluster.Topics))
	}
	switch code := cluster.Topics[0].Code; code {
	case event.CodeNone, event.CodeUnknownTopicOrPartition:
		return cluster, nil
	case event.CodeTopicAuthorizationFailed:
		return nil, errorOf(code, "the user may not describe topic "+metadata.OffsetsTopic+": add an ACL for that")
	default:
		return nil, errorOf(code, "")
	}
}

// confirmCoordinators asks the leader of each partition of offsets whether it leads in the epoch that offsets shows.
func (x *examination) confirmCoordinators(offsets *event.MetadataTopicReply) error {
	for i := range offsets.Partitions {
		log := remoteLog{cluster: x.request.Local, topic: offsets, partition: int32(i)}
		if _, err := log.listOffset(event.TimestampEarliest); err != nil {
			return fmt.Errorf("a group coordinator has moved or is unavailable, so repeat the command: %w", err)
		}
	}
	return nil
}

// partition returns a partition of the plan, or nil.
func (x *examination) partition(topic string, number int32) *Partition {
	t := x.topics[topic]
	if t == nil || number < 0 || int(number) >= len(t.Partitions) {
		return nil
	}
	return &t.Partitions[number]
}

// fetchOffsets returns all offsets of a group. With stable, a deposed coordinator does not respond, and an offset that
// an open transaction may change has an error code (KIP-447).
func fetchOffsets(c Cluster, group string, stable bool) ([]event.TopicOffsets, error) {
	reply, err := call[*event.OffsetFetchReply](c, event.NoNode,
		&event.OffsetFetch{GroupID: event.GroupID(group), All: true, RequireStable: stable})
	if err != nil {
		return nil, err
	}
	return reply.Topics, errorOf(reply.Code, "")
}

// sourceOffsets returns a group's offsets at the source, if the mirror copies them. The map is never iterated.
func (x *examination) sourceOffsets(group string) (map[*Partition]int64, error) {
	found := map[*Partition]int64{}
	if !x.request.SelectsGroup(group) {
		return found, nil
	}
	topics, err := fetchOffsets(x.request.Source, group, false)
	if refusal, ok := errors.AsType[*CodeError](err); ok {
		if refusal.Code == event.CodeGroupIDNotFound || refusal.Code == event.CodeGroupAuthorizationFailed {
			return found, nil // The mirror does not see the group either.
		}
	}
	for _, t := range topics {
		for _, o := range t.Partitions {
			if p := x.partition(t.Name, o.Partition); p != nil && o.Offset >= 0 {
				found[p] = o.Offset
			}
		}
	}
	return found, err
}

func (x *examination) examineGroup(id string) error {
	if mutant.Enabled(mutant.FailbackKeepsOffsets) {
		return nil
	}
	// An outdated offset could be below the point of divergence although the current one is beyond it. Before the
	// fence, the offsets are only shown, and open transactions must not prevent that.
	topics, err := fetchOffsets(x.request.Local, id, x.plan.fenced)
	if err != nil || !slices.ContainsFunc(topics, func(t event.TopicOffsets) bool { return x.topics[t.Name] != nil }) {
		return err
	}
	atSource, err := x.sourceOffsets(id)
	if err != nil {
		return fmt.Errorf("at the source: %w", err)
	}
	for _, t := range topics {
		for _, o := range t.Partitions {
			p := x.partition(t.Name, o.Partition)
			if p == nil {
				continue
			}
			if err := errorOf(o.Code, ""); err != nil {
				return fmt.Errorf("the offset of %s-%d is unavailable, so stop the group's application and let its "+
					"transactions end: %w", t.Name, o.Partition, err)
			}
			to := min(o.Offset, p.Divergence)
			offset, found := atSource[p]
			if found {
				to = min(to, offset)
			}
			r := Rewind{Group: id, Topic: t.Name, Partition: o.Partition, From: o.Offset, To: to}
			if to < o.Offset || o.Metadata != "" && p.End > p.Divergence {
				x.plan.Rewinds = append(x.plan.Rewinds, r)
			} else if !found && to > 0 && x.request.SelectsGroup(id) {
				r.metadata = o.Metadata
				x.plan.recommits = append(x.plan.recommits, r)
			}
		}
	}
	return nil
}

// examineShareGroup rewinds a share group in every partition that loses records, because the group can have
// acknowledged some of them whatever its start offset is.
func (x *examination) examineShareGroup(id string) error {
	reply, err := call[*event.ShareOffsetsReply](x.request.Local, event.NoNode,
		&event.ShareOffsets{GroupID: event.GroupID(id), Action: event.DescribeOffsets})
	if err != nil {
		return err
	}
	for _, t := range reply.Topics {
		for _, o := range t.Partitions {
			p := x.partition(t.Name, o.Partition)
			if p != nil && o.Start >= 0 && max(o.Start, p.End) > p.Divergence {
				x.plan.Rewinds = append(x.plan.Rewinds, Rewind{
					Group: id, Share: true, Topic: t.Name, Partition: o.Partition,
					From: o.Start, To: min(o.Start, p.Divergence),
				})
			}
		}
	}
	return errorOf(reply.Code, "")
}

func (r *Rewind) apply(local Cluster) error {
	send := r.commit
	if r.Share {
		send = r.alterStart
	}
	switch code, err := send(local); {
	case err != nil:
		return err
	case code == event.CodeUnknownMemberID, code == event.CodeNonEmptyGroup:
		return errorOf(code, "it has members in this cluster: stop them")
	default:
		return errorOf(code, "")
	}
}

// recommit commits an unchanged offset. A group that has members here keeps its own offsets, so that is no error.
func (r *Rewind) recommit(local Cluster) error {
	code, err := r.commit(local)
	if err != nil || code == event.CodeUnknownMemberID {
		return err
	}
	return errorOf(code, "")
}

func (r *Rewind) commit(local Cluster) (event.Code, error) {
	reply, err := call[*event.GroupReply](local, event.NoNode, &event.OffsetCommit{
		GroupID: event.GroupID(r.Group), Generation: -1, Topics: []event.TopicOffsets{{
			MetadataTopic: event.MetadataTopic{Name: r.Topic},
			Partitions:    []event.PartitionOffset{{Partition: r.Partition, Offset: r.To, Metadata: r.metadata}},
		}},
	})
	if err != nil {
		return event.CodeNone, err
	}
	return cmp.Or(reply.Code, reply.Items[0]), nil
}

func (r *Rewind) alterStart(local Cluster) (event.Code, error) {
	reply, err := call[*event.ShareOffsetsReply](local, event.NoNode, &event.ShareOffsets{
		GroupID: event.GroupID(r.Group), Action: event.AlterOffsets, Topics: []event.ShareTopicOffsets{{
			MetadataTopic: event.MetadataTopic{Name: r.Topic},
			Partitions:    []event.ShareOffset{{Partition: r.Partition, Start: r.To}},
		}},
	})
	if err != nil {
		return event.CodeNone, err
	}
	return reply.Code, nil
}
