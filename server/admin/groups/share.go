package groups

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin"
)

// TypeShare is the Listing.Type of a share group (KIP-932). Its start offsets take the place of committed offsets.
const TypeShare = "share"

// describeShareMembers replaces the descriptions of missing groups that are share groups.
func describeShareMembers(ctx context.Context, cl *kgo.Client, described []Description) {
	req, missing := kmsg.NewPtrShareGroupDescribeRequest(), map[string]*Description{}
	for i := range described {
		if d := &described[i]; errors.Is(d.Err, ErrNotFound) {
			req.GroupIDs, missing[d.Group] = append(req.GroupIDs, d.Group), d
		}
	}
	if len(missing) == 0 {
		return
	}
	for _, shard := range cl.RequestSharded(ctx, req) {
		resp, _ := shard.Resp.(*kmsg.ShareGroupDescribeResponse)
		for i := 0; resp != nil && i < len(resp.Groups); i++ {
			if g := &resp.Groups[i]; missing[g.GroupID] != nil && g.ErrorCode == 0 {
				missing[g.GroupID].setShare(g, shard.Meta.NodeID)
			}
		}
	}
}

func (d *Description) setShare(g *kmsg.ShareGroupDescribeResponseGroup, coordinator int32) {
	d.Listing = Listing{g.GroupID, TypeShare, TypeShare, g.GroupState, coordinator}
	d.Assignor, d.Failure = g.Assignor, Failure{}
	for _, m := range g.Members {
		var assigned kadm.TopicsSet
		for _, t := range m.Assignment.TopicPartitions {
			assigned.Add(t.Topic, t.Partitions...)
		}
		d.Members = append(d.Members, Member{m.MemberID, nil, m.ClientID, m.ClientHost, sorted(assigned), nil})
	}
}

// fetchShareOffsets is fetchOffsets for the share groups.
func fetchShareOffsets(ctx context.Context, cl *kgo.Client, described []Description) {
	var names []string
	for i := range described {
		if described[i].Type == TypeShare {
			names = append(names, described[i].Group)
		}
	}
	found, failed := admin.ShareOffsets(ctx, cl, names)
	for i := range described {
		d := &described[i]
		if g, ok := found[d.Group]; ok {
			d.setSharePartitions(&g)
		} else if d.Type == TypeShare {
			d.fail(cmp.Or(ctx.Err(), failed[d.Group], errNoResponse))
		}
	}
}

func (d *Description) setSharePartitions(g *kmsg.DescribeShareGroupOffsetsResponseGroup) {
	var starts kadm.OffsetResponses
	all := map[TopicPartition]kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{}
	d.fail(kerr.ErrorForCode(g.ErrorCode))
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			d.fail(kerr.ErrorForCode(p.ErrorCode))
			all[TopicPartition{t.Topic, p.Partition}] = p
			start := kadm.Offset{Topic: t.Topic, Partition: p.Partition, At: p.StartOffset}
			starts.Add(kadm.OffsetResponse{Offset: start})
		}
	}
	d.setPartitions(starts)
	for i := range d.Partitions {
		p := &d.Partitions[i]
		reported := all[p.TopicPartition]
		p.Member = ""
		if p.Committed != nil && reported.Lag >= 0 {
			p.Offsets = &reported.Lag
		}
		if reported.ErrorMessage != nil {
			p.Blocked = *reported.ErrorMessage
		}
	}
}

// alterShareOffsets is commit for a share group. The changes are sorted.
func alterShareOffsets(ctx context.Context, cl *kgo.Client, group string, changes []Change) error {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	for i, c := range changes {
		if i == 0 || c.Topic != changes[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: c.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions,
			kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: c.Partition, StartOffset: c.To})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	code := resp.ErrorCode
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			code = cmp.Or(code, p.ErrorCode)
		}
	}
	return kerr.ErrorForCode(code)
}
