package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Description is a group's members, offsets and lag.
type Description struct {
	Listing
	Assignor string   `json:"assignor"`
	Members  []Member `json:"members"`
	// Subtopologies is nil unless it is a streams group.
	Subtopologies []Subtopology `json:"subtopologies,omitempty"`
	// Partitions has those that are assigned or have a committed offset, in order.
	Partitions []Partition `json:"partitions"`
	Lag                    // of the whole group; see Total
	// Uncommitted has the partitions of the group's topics in which it has no offset, with their length as the lag.
	// Unread is the sum of that. Whether the group will read those records depends on its auto.offset.reset.
	Uncommitted []Partition `json:"uncommitted_partitions,omitempty"`
	Unread      int64       `json:"unread"`
	Failure
}

// Member is a member of a group.
type Member struct {
	ID         string           `json:"id"`
	InstanceID *string          `json:"instance_id"` // nil unless the member is static
	ClientID   string           `json:"client_id"`
	Host       string           `json:"host"`
	Assignment []TopicPartition `json:"assignment"`
	Streams    *StreamsMember   `json:"streams,omitempty"` // nil unless it belongs to a streams group
}

// Describe returns one description per name, in the same order.
func Describe(ctx context.Context, cl *kgo.Client, names []string) []Description {
	return DescribeWithin(ctx, cl, names, unlimited)
}

// DescribeWithin is Describe with a limit on the bytes of records that it reads. Beyond it, time lag is unknown.
func DescribeWithin(ctx context.Context, cl *kgo.Client, names []string, maxRead int64) []Description {
	described := describeMembers(ctx, cl, names)
	fetchOffsets(ctx, cl, described)
	Measure(ctx, cl, described, maxRead)
	return described
}

// describeMembers is Describe without offsets and lag.
func describeMembers(ctx context.Context, cl *kgo.Client, names []string) []Description {
	adm, described := kadm.NewClient(cl), make([]Description, 0, len(names))
	for names := range slices.Chunk(names, groupsPerRequest) {
		// Each API reports a group of the other type as missing. Older brokers have only the classic one.
		consumer, _ := adm.DescribeConsumerGroups(ctx, names...)
		classic, err := adm.DescribeGroups(ctx, names...)
		for _, name := range names {
			d := Description{Listing: Listing{Group: name}, Members: []Member{}, Partitions: []Partition{}}
			if g, ok := consumer[name]; ok && g.Err == nil {
				d.setConsumer(g)
			} else if g, ok := classic[name]; ok {
				d.setClassic(g)
			} else {
				d.fail(cmp.Or(ctx.Err(), err, errNoResponse))
			}
			described = append(described, d)
		}
		describeShareMembers(ctx, cl, described[len(described)-len(names):])
		describeStreamsMembers(ctx, cl, described[len(described)-len(names):])
	}
	return described
}

func (d *Description) setConsumer(g kadm.DescribedConsumerGroup) {
	d.Listing, d.Assignor = Listing{g.Group, "consumer", "consumer", g.State, g.Coordinator.NodeID}, g.AssignorName
	for _, m := range g.Members {
		d.Members = append(d.Members,
			Member{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, sorted(m.Assignment), nil})
	}
}

func (d *Description) setClassic(g kadm.DescribedGroup) {
	if errors.Is(g.Err, kerr.GroupIDNotFound) || g.Err == nil && g.State == "Dead" {
		g.Err = ErrNotFound
	}
	d.fail(g.Err)
	if d.Err != nil {
		return
	}
	d.Listing, d.Assignor = Listing{g.Group, "classic", g.ProtocolType, g.State, g.Coordinator.NodeID}, g.Protocol
	for _, m := range g.Members {
		var assigned kadm.TopicsSet
		if a, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range a.Topics {
				assigned.Add(t.Topic, t.Partitions...)
			}
		}
		d.Members = append(d.Members, Member{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, sorted(assigned), nil})
	}
}

// requireEmpty fails d if it has members.
func (d *Description) requireEmpty() {
	if len(d.Members) > 0 {
		d.fail(fmt.Errorf("%w (%d, including client %q at %s): stop them first",
			ErrActive, len(d.Members), d.Members[0].ClientID, d.Members[0].Host))
	}
}

// fetchOffsets sets the partitions of the groups that have not failed, with their owners and committed offsets.
func fetchOffsets(ctx context.Context, cl *kgo.Client, described []Description) {
	fetchShareOffsets(ctx, cl, described)
	for described := range slices.Chunk(described, groupsPerRequest) {
		var names []string
		for i := range described {
			if described[i].Err == nil && described[i].Type != TypeShare {
				names = append(names, described[i].Group)
			}
		}
		fetched := kadm.NewClient(cl).FetchManyOffsets(ctx, names...)
		for i := range described {
			d := &described[i]
			if d.Type == TypeShare {
				continue
			}
			r, ok := fetched[d.Group]
			if !ok {
				r.Err = errNoResponse
			}
			d.fail(cmp.Or(r.Err, r.Fetched.Error()))
			if d.Err == nil {
				d.setPartitions(r.Fetched)
			}
		}
	}
}

func (d *Description) setPartitions(committed kadm.OffsetResponses) {
	all, owners := committed.Partitions(), map[TopicPartition]string{}
	for _, m := range d.Members {
		for _, tp := range m.Assignment {
			all.Add(tp.Topic, tp.Partition)
			owners[tp] = m.ID
		}
	}
	for _, tp := range sorted(all) {
		p := Partition{TopicPartition: tp, Member: owners[tp]}
		if o, ok := committed.Lookup(tp.Topic, tp.Partition); ok && o.At >= 0 {
			p.Committed = new(o.At)
		}
		d.Partitions = append(d.Partitions, p)
	}
}
