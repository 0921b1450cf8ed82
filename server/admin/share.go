package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// ShareOffsets returns the start offsets of share groups by name. A group whose coordinator cannot be asked is in
// failed instead, with the error of its own request.
func ShareOffsets(
	ctx context.Context, cl Client, names []string,
) (found map[string]kmsg.DescribeShareGroupOffsetsResponseGroup, failed map[string]error) {
	found, failed = map[string]kmsg.DescribeShareGroupOffsetsResponseGroup{}, map[string]error{}
	for names := range slices.Chunk(names, 100) {
		req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		for _, name := range names {
			req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name})
		}
		for _, shard := range cl.RequestSharded(ctx, req) {
			if shard.Err != nil {
				for _, g := range shard.Req.(*kmsg.DescribeShareGroupOffsetsRequest).Groups {
					failed[g.GroupID] = shard.Err
				}
				continue
			}
			for _, g := range shard.Resp.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
				found[g.GroupID] = g
			}
		}
	}
	return found, failed
}

// listShareGroups returns the names of the share groups that a broker coordinates.
func listShareGroups(ctx context.Context, cl Client, node int32) (names []string, err error) {
	req := &kmsg.ListGroupsRequest{TypesFilter: []string{"share"}}
	resp, err := req.RequestWith(ctx, To(cl, node))
	if err == nil {
		err = ResponseError(resp.ErrorCode, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("list the share groups of broker %d: %w", node, err)
	}
	for _, g := range resp.Groups {
		if strings.EqualFold(g.GroupType, "share") {
			names = append(names, g.Group)
		}
	}
	return names, nil
}

// checkDeadLetters adds a finding for blocked dead-letter topics.
func (c *Cluster) checkDeadLetters(ctx context.Context, cl Client) {
	// A broker that does not list its groups must leave time to ask the other brokers for their offsets.
	listing, cancelListing := process.WithTimeout(ctx, replicaLogTimeout)
	defer cancelListing()
	nodes := c.nodesWhere(func(b *Broker) bool { return !b.Fenced && b.Error == "" })
	listed, err := askBrokers(ctx, nodes, func(node int32) ([]string, error) {
		return listShareGroups(listing, cl, node)
	})
	c.noteFailure(finding.DeadLettersBlocked.ID, err)
	var names, blocked []string
	for _, node := range nodes {
		names = append(names, listed[node]...)
	}
	slices.Sort(names)
	names = slices.Compact(names)

	ctx, cancel := process.WithTimeout(ctx, 2*replicaLogTimeout)
	defer cancel()
	offsets, failed := ShareOffsets(ctx, cl, names)
	for _, name := range names {
		g := offsets[name]
		if err := cmp.Or(failed[name], ResponseError(g.ErrorCode, g.ErrorMessage)); err != nil {
			c.noteFailure(finding.DeadLettersBlocked.ID,
				fmt.Errorf("read the offsets of share group %q: %w", name, err))
		}
		for _, t := range g.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.ErrorMessage != nil && *p.ErrorMessage != "" {
					blocked = append(blocked, fmt.Sprintf("group %q: %q", name, *p.ErrorMessage))
				}
			}
		}
	}
	n := len(blocked)
	slices.Sort(blocked)
	c.add(finding.DeadLettersBlocked, n, fmt.Sprintf(
		"share groups cannot finish records in %d partition(s): %s", n, summarize(slices.Compact(blocked))))
}

// GroupConfigs applies changes to a group's configs, if there are any, and returns the values of all its configs.
func GroupConfigs(
	ctx context.Context, cl *kgo.Client, group string, changes []kmsg.IncrementalAlterConfigsRequestResourceConfig,
) (map[string]string, error) {
	const kind = kmsg.ConfigResourceTypeGroupConfig
	broker := cl.SeedBrokers()[0] // the broker that makes a change also shows it at once
	if len(changes) > 0 {
		resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kind, ResourceName: group, Configs: changes},
		}}).RequestWith(ctx, broker)
		for i := 0; err == nil && i < len(resp.Resources); i++ {
			err = ResponseError(resp.Resources[i].ErrorCode, resp.Resources[i].ErrorMessage)
		}
		if err != nil {
			return nil, err
		}
	}
	resp, err := (&kmsg.DescribeConfigsRequest{
		Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: group}},
	}).RequestWith(ctx, broker)
	values := map[string]string{}
	for i := 0; err == nil && i < len(resp.Resources); i++ {
		err = ResponseError(resp.Resources[i].ErrorCode, resp.Resources[i].ErrorMessage)
		for _, c := range resp.Resources[i].Configs {
			if c.Value != nil {
				values[c.Name] = *c.Value
			}
		}
	}
	return values, err
}
