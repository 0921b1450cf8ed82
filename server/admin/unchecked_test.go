package admin

import (
	"context"
	"errors"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/server/retry"
)

// slowBrokers responds to every request with an empty response, after a delay.
type slowBrokers struct {
	Router
	delay time.Duration
}

func (s slowBrokers) To(int32) BrokerClient { return s }

func (s slowBrokers) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return req.ResponseKind(), retry.Sleep(ctx, s.delay)
}

func (s slowBrokers) RetriableRequest(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return s.Request(ctx, req)
}

func TestCluster_AsksAllBrokersAtOnce(t *testing.T) {
	for name, check := range map[string]func(*Cluster, context.Context, Client){
		"shards":       func(c *Cluster, ctx context.Context, cl Client) { c.checkShards(ctx, cl, nil) },
		"dead letters": (*Cluster).checkDeadLetters,
		"drained":      (*Cluster).checkDrained,
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &Cluster{}
			for node := range int32(30) {
				c.Brokers = append(c.Brokers, Broker{Node: node, mayDescribe: true})
			}
			check(c, t.Context(), slowBrokers{delay: replicaLogTimeout / 2})
			c.addUnchecked()
			if len(c.Warnings) > 0 {
				t.Errorf("%s: 30 brokers that each respond in time cause %+v", name, c.Warnings)
			}
			check(c, t.Context(), slowBrokers{delay: time.Hour})
			c.addUnchecked()
			if !c.IsIncomplete() {
				t.Errorf("%s: brokers that do not respond cause %+v", name, c.Warnings)
			}
		})
	}
}

// failingCoordinators sends a request of its own for each share group, and fails those in errs.
type failingCoordinators struct {
	Client
	errs map[string]error
}

func (f failingCoordinators) RequestSharded(_ context.Context, req kmsg.Request) (shards []kgo.ResponseShard) {
	for _, g := range req.(*kmsg.DescribeShareGroupOffsetsRequest).Groups {
		part := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		part.Groups = append(part.Groups, g)
		shard := kgo.ResponseShard{Req: part, Err: f.errs[g.GroupID]}
		if shard.Err == nil {
			shard.Resp = &kmsg.DescribeShareGroupOffsetsResponse{
				Groups: []kmsg.DescribeShareGroupOffsetsResponseGroup{{GroupID: g.GroupID}},
			}
		}
		shards = append(shards, shard)
	}
	return shards
}

// oneSilentBroker is a cluster in which broker 0 never responds, and the others list a share group whose dead letters
// are blocked.
type oneSilentBroker struct{ slowBrokers }

func (s oneSilentBroker) To(node int32) BrokerClient {
	if node == 0 {
		return slowBrokers{delay: time.Hour}
	}
	return s
}

func (oneSilentBroker) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return &kmsg.ListGroupsResponse{Groups: []kmsg.ListGroupsResponseGroup{{Group: "g", GroupType: "share"}}}, nil
}

func (oneSilentBroker) RequestSharded(ctx context.Context, req kmsg.Request) []kgo.ResponseShard {
	blocked := kmsg.DescribeShareGroupOffsetsResponseGroupTopic{
		Partitions: []kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{{ErrorMessage: new("blocked")}},
	}
	resp := &kmsg.DescribeShareGroupOffsetsResponse{Groups: []kmsg.DescribeShareGroupOffsetsResponseGroup{
		{GroupID: "g", Topics: []kmsg.DescribeShareGroupOffsetsResponseGroupTopic{blocked}},
	}}
	return []kgo.ResponseShard{{Req: req, Resp: resp, Err: retry.Sleep(ctx, time.Second)}}
}

func TestCluster_FindsDeadLettersDespiteASilentBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Cluster{Brokers: []Broker{{Node: 0}, {Node: 1}, {Node: 2}}}
		c.checkDeadLetters(t.Context(), oneSilentBroker{})
		if len(c.Findings) != 1 || c.Findings[0].Count != 1 {
			t.Errorf("got %+v, want one blocked partition", c.Findings)
		}
	})
}

func TestShareOffsets_GivesEachGroupItsOwnError(t *testing.T) {
	cl := failingCoordinators{errs: map[string]error{"a": errors.New("refused"), "c": errors.New("timed out")}}
	found, failed := ShareOffsets(t.Context(), cl, []string{"a", "b", "c"})
	if len(found) != 1 || found["b"].GroupID != "b" || !maps.Equal(failed, cl.errs) {
		t.Errorf("got %+v and %v, want group b and %v", found, failed, cl.errs)
	}
}
