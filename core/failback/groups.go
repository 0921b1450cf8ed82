package failback

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// Rewind moves a group's offset back to the point of divergence. Otherwise the group would skip the records that
// replace those that it has read, because a mirror never lowers an offset that was committed locally.
type Rewind struct {
	Group     string `json:"group"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`

	metadata string
}

// findRewinds adds the local offsets that lie beyond a point of divergence to the plan.
func (x *examination) findRewinds() error {
	if len(x.plan.Topics) == 0 {
		return nil
	}
	groups, err := x.listGroups()
	if err != nil {
		return err
	}
	topics := map[string]*Topic{}
	for _, t := range x.plan.Topics {
		topics[t.Name] = t
	}
	for _, id := range groups {
		req := &event.OffsetFetch{GroupID: event.GroupID(id), All: true}
		reply, err := call[*event.OffsetFetchReply](x.request.Local, event.NoNode, req)
		if err == nil {
			err = errorOf(reply.Code, "")
		}
		if err != nil {
			return fmt.Errorf("cannot read the offsets of group %s: %w", id, err)
		}
		for _, offsets := range reply.Topics {
			if t := topics[offsets.Name]; t != nil {
				x.plan.Rewinds = append(x.plan.Rewinds, t.rewinds(id, offsets.Partitions)...)
			}
		}
	}
	return nil
}

// listGroups returns the local groups that commit offsets, and adds the share groups to the plan.
func (x *examination) listGroups() (groups []string, _ error) {
	for _, broker := range x.local.Brokers {
		reply, err := call[*event.ListGroupsReply](x.request.Local, broker.Node, &event.ListGroups{})
		if err == nil {
			err = errorOf(reply.Code, "")
		}
		if err != nil {
			return nil, fmt.Errorf("cannot list the groups of broker %d: %w", broker.Node, err)
		}
		for _, g := range reply.Groups {
			if strings.EqualFold(g.Type, "share") {
				x.plan.ShareGroups = append(x.plan.ShareGroups, g.ID)
			} else if !strings.HasPrefix(g.ID, metadata.MirrorGroupPrefix) {
				groups = append(groups, g.ID)
			}
		}
	}
	slices.Sort(groups)
	return slices.Compact(groups), nil
}

func (t *Topic) rewinds(group string, offsets []event.PartitionOffset) (list []Rewind) {
	if mutant.Enabled(mutant.FailbackKeepsOffsets) {
		return nil
	}
	for _, o := range offsets {
		if o.Partition < 0 || int(o.Partition) >= len(t.Partitions) {
			continue
		}
		if to := t.Partitions[o.Partition].Divergence; o.Offset > to {
			list = append(list, Rewind{group, t.Name, o.Partition, o.Offset, to, o.Metadata})
		}
	}
	return list
}

func (r *Rewind) apply(local Cluster) error {
	reply, err := call[*event.GroupReply](local, event.NoNode, &event.OffsetCommit{
		GroupID: event.GroupID(r.Group), Generation: -1, Topics: []event.TopicOffsets{{
			MetadataTopic: event.MetadataTopic{Name: r.Topic},
			Partitions:    []event.PartitionOffset{{Partition: r.Partition, Offset: r.To, Metadata: r.metadata}},
		}},
	})
	if err != nil {
		return err
	}
	code := cmp.Or(reply.Code, reply.Items[0])
	if code == event.CodeUnknownMemberID {
		return errorOf(code, "it has members in this cluster: stop them")
	}
	return errorOf(code, "")
}
