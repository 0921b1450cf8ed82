package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/process"
	"github.com/highwater-log/highwater/server/api/protocol"
	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/sim/actor"
	"github.com/highwater-log/highwater/sim/cluster"
)

const (
	responseTimeout = 2 * time.Second
	attempts        = 3 // of a request that gets no response
	retryPause      = 50 * time.Millisecond
)

// client is the admin.Router of a process. It routes requests as franz-go does, but caches no metadata.
type client struct {
	proc *proc
	// address returns the cluster that a new connection reaches.
	address func() *site
	// internal gives it the brokers' identity.
	internal bool
	// preferred gets the requests that any broker can serve, until it fails.
	preferred int32
}

// conn is a connection with at most one request in flight.
type conn struct {
	*cluster.Conn
	cluster *site
	node    int32
	busy    bool
}

// connect returns a client of c.
func (p *proc) connect(c *site) *client {
	return &client{proc: p, address: func() *site { return c }}
}

// connectSource returns a client of whichever cluster has the address of the plan's.
func (p *proc) connectSource() *client {
	o := p.operator
	return &client{proc: p, address: func() *site { return o.addressed }, preferred: int32(p.rand.Below(o.nodes()))}
}

// take returns an idle connection to a node, or nil if it refuses a new one.
func (c *client) take(node int32) *conn {
	p, to := c.proc, c.address()
	p.conns = slices.DeleteFunc(p.conns, (*conn).Ended)
	for _, idle := range p.conns {
		if !idle.busy && idle.cluster == to && idle.node == node {
			return idle
		}
	}
	if node < 0 || int(node) >= to.nodes() || to == p.operator.source && slices.Contains(p.blocked, node) {
		return nil
	}
	dial, opened := to.Dial, &conn{cluster: to, node: node}
	if c.internal {
		dial = to.DialInternal
	}
	opened.Conn = dial(int(node), p.operator.wake)
	if opened.Conn == nil {
		return nil
	}
	p.conns = append(p.conns, opened)
	return opened
}

// exchange sends req to a node once.
func (c *client) exchange(ctx context.Context, node int32, req kmsg.Request) (kmsg.Response, error) {
	c.proc.step()
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	api, _ := kafka.Lookup(kafka.Key(req.Key()))
	req.SetVersion(min(api.Max, protocol.MaxVersion(req.Key())))
	trip := actor.NewRoundTrip("operator", req)
	if to := c.take(node); to != nil {
		to.await(ctx, c.proc, trip)
	}
	c.proc.step()
	if !trip.Complete() {
		c.proc.command.Unanswered = append(c.proc.command.Unanswered, req)
		return nil, errors.Join(ctx.Err(), fmt.Errorf("broker %d: %w", node, actor.ErrNoResponse))
	}
	return trip.Response()
}

// await makes a round trip on c, and closes c unless the response arrives.
func (c *conn) await(ctx context.Context, p *proc, trip *actor.RoundTrip) {
	ctx, cancel := process.WithTimeout(ctx, responseTimeout)
	defer cancel()
	c.busy = true
	p.Await(func() bool { return trip.Poll(c.Conn) || ctx.Err() != nil })
	c.busy = false
	if !trip.Complete() {
		c.Close()
	}
}

// repeatRequest calls attempt until it gets a response, a few times.
func repeatRequest(ctx context.Context, attempt func() (kmsg.Response, error)) (resp kmsg.Response, err error) {
	n := 0
	err = retry.Do(ctx, retry.Every(retryPause), func() (bool, error) {
		n++
		resp, err = attempt()
		return errors.Is(err, actor.ErrNoResponse) && n < attempts, err
	})
	return resp, err
}

// broker is an admin.BrokerClient.
type broker struct {
	client *client
	node   int32
}

// Request implements kmsg.Requestor.
func (b broker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return b.client.exchange(ctx, b.node, req)
}

// RetriableRequest implements admin.BrokerClient.
func (b broker) RetriableRequest(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return repeatRequest(ctx, func() (kmsg.Response, error) { return b.Request(ctx, req) })
}

// To implements admin.Router.
func (c *client) To(node int32) admin.BrokerClient {
	if node == admin.Bootstrap {
		node = 0
	}
	return broker{c, node}
}

// ForceMetadataRefresh implements admin.Client.
func (*client) ForceMetadataRefresh() {}

// Request implements kmsg.Requestor. It merges the responses to a request that it has split.
func (c *client) Request(ctx context.Context, req kmsg.Request) (merged kmsg.Response, _ error) {
	for i, shard := range c.RequestSharded(ctx, req) {
		if shard.Err != nil {
			return nil, shard.Err
		}
		if i == 0 {
			merged = shard.Resp
			continue
		}
		switch all := merged.(type) {
		case *kmsg.DescribeConfigsResponse:
			all.Resources = append(all.Resources, shard.Resp.(*kmsg.DescribeConfigsResponse).Resources...)
		case *kmsg.IncrementalAlterConfigsResponse:
			all.Resources = append(all.Resources, shard.Resp.(*kmsg.IncrementalAlterConfigsResponse).Resources...)
		case *kmsg.DeleteRecordsResponse:
			all.Topics = append(all.Topics, shard.Resp.(*kmsg.DeleteRecordsResponse).Topics...)
		}
	}
	return merged, nil
}

// anyNode stands for the preferred broker.
const anyNode = -2

// part is a request, or a part of one, and its broker.
type part struct {
	node int32
	req  kmsg.Request
}

// RequestSharded implements admin.Client.
func (c *client) RequestSharded(ctx context.Context, req kmsg.Request) (shards []kgo.ResponseShard) {
	parts, err := c.split(ctx, req)
	if err != nil {
		return []kgo.ResponseShard{{Meta: kgo.BrokerMetadata{NodeID: -1}, Req: req, Err: err}}
	}
	if len(parts) == 0 {
		parts = []part{{anyNode, req}}
	}
	for _, p := range parts {
		s := kgo.ResponseShard{Meta: kgo.BrokerMetadata{NodeID: p.node}, Req: p.req}
		s.Resp, s.Err = repeatRequest(ctx, func() (kmsg.Response, error) {
			if p.node == anyNode {
				s.Meta.NodeID = c.preferred % int32(c.address().nodes())
			}
			resp, err := c.exchange(ctx, s.Meta.NodeID, p.req)
			if err != nil && p.node == anyNode {
				c.preferred = s.Meta.NodeID + 1
			}
			return resp, err
		})
		shards = append(shards, s)
	}
	return shards
}

// split returns the parts of a request that needs particular brokers.
func (c *client) split(ctx context.Context, req kmsg.Request) (parts []part, _ error) {
	switch r := req.(type) {
	case *kmsg.DescribeConfigsRequest:
		return splitResources(r.Resources,
			func(x kmsg.DescribeConfigsRequestResource) int32 { return ownerOf(x.ResourceType, x.ResourceName) },
			func(some []kmsg.DescribeConfigsRequestResource) kmsg.Request {
				return &kmsg.DescribeConfigsRequest{Resources: some, IncludeSynonyms: r.IncludeSynonyms}
			}), nil
	case *kmsg.IncrementalAlterConfigsRequest:
		type resource = kmsg.IncrementalAlterConfigsRequestResource
		return splitResources(r.Resources, func(x resource) int32 { return ownerOf(x.ResourceType, x.ResourceName) },
			func(some []resource) kmsg.Request {
				return &kmsg.IncrementalAlterConfigsRequest{Resources: some, ValidateOnly: r.ValidateOnly}
			}), nil
	case *kmsg.DescribeLogDirsRequest:
		nodes, err := admin.RunningBrokers(ctx, c)
		for _, node := range nodes {
			parts = append(parts, part{node, req})
		}
		return parts, err
	case *kmsg.DeleteRecordsRequest:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				leader, _, err := c.findLeader(ctx, t.Topic, p.Partition)
				if err != nil {
					return nil, err
				}
				one := kmsg.DeleteRecordsRequestTopic{Topic: t.Topic}
				one.Partitions = append(one.Partitions, p)
				parts = append(parts, part{leader, &kmsg.DeleteRecordsRequest{
					TimeoutMillis: r.TimeoutMillis, Topics: []kmsg.DeleteRecordsRequestTopic{one},
				}})
			}
		}
	case *kmsg.OffsetCommitRequest:
		return c.toCoordinator(ctx, r.Group, req)
	case *kmsg.OffsetFetchRequest:
		if len(r.Groups) > 0 {
			return c.toCoordinator(ctx, r.Groups[0].Group, req)
		}
	}
	return parts, nil
}

// ownerOf returns the broker that has the configs of a resource.
func ownerOf(kind kmsg.ConfigResourceType, name string) int32 {
	if node, err := strconv.Atoi(name); err == nil && kind == kmsg.ConfigResourceTypeBroker {
		return int32(node)
	}
	return anyNode
}

// splitResources returns one part for each run of resources with the same broker.
func splitResources[R any](all []R, nodeOf func(R) int32, build func([]R) kmsg.Request) (parts []part) {
	for len(all) > 0 {
		n := 1
		for n < len(all) && nodeOf(all[n]) == nodeOf(all[0]) {
			n++
		}
		parts = append(parts, part{nodeOf(all[0]), build(all[:n])})
		all = all[n:]
	}
	return parts
}

func (c *client) toCoordinator(ctx context.Context, group string, req kmsg.Request) ([]part, error) {
	resp, err := (&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{group}}).RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	found := resp.Coordinators[0]
	return []part{{found.NodeID, req}}, kerr.ErrorForCode(found.ErrorCode)
}

// findLeader returns the leader of a partition, and the ID of its topic.
func (c *client) findLeader(ctx context.Context, topic string, partition int32) (int32, [16]byte, error) {
	resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(ctx, c)
	if err != nil {
		return 0, [16]byte{}, err
	}
	t := resp.Topics[0]
	if int(partition) >= len(t.Partitions) {
		return 0, t.TopicID, kerr.UnknownTopicOrPartition
	}
	if leader := t.Partitions[partition].Leader; leader >= 0 {
		return leader, t.TopicID, nil
	}
	return 0, t.TopicID, kerr.LeaderNotAvailable
}
