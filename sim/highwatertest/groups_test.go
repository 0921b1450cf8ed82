//go:build synctests

package highwatertest_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// protocols has the options of a consumer for each way of rebalancing.
var protocols = map[string][]kgo.Opt{
	"eager":       {kgo.Balancers(kgo.RangeBalancer())},
	"cooperative": nil,
	"KIP-848":     {kgo.ServerSideBalancer()},
}

func TestForceRebalance_RevokesAndReturnsPartitions(t *testing.T) {
	for name, opts := range protocols {
		bubble(t, name, func(t *testing.T) {
			c := ht.New(t, ht.Config{Topics: map[string]int{"orders": 2}})
			var owned atomic.Int64
			count := func(sign int) func(context.Context, *kgo.Client, map[string][]int32) {
				return func(_ context.Context, _ *kgo.Client, m map[string][]int32) {
					owned.Add(int64(sign * len(m["orders"])))
				}
			}
			newClient(t, c, append(opts, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"),
				kgo.OnPartitionsAssigned(count(1)), kgo.OnPartitionsRevoked(count(-1)))...)
			time.Sleep(10 * time.Second)
			c.Inject(ht.ForceRebalance("g"), ht.MoveLeader(leader).On(ht.Rebalance("g")).Nth(2))
			var seen []int64
			for range 200 {
				seen = append(seen, owned.Load())
				time.Sleep(100 * time.Millisecond)
			}
			seen = slices.Compact(seen)
			if len(seen) < 3 || seen[0] != 2 || seen[len(seen)-1] != 2 {
				t.Errorf("the consumer owned %v partitions, want 2, fewer, and 2 again", seen)
			}
		})
	}
}

// A transactional processor copies each record once, whatever error it gets. Close fails if one was not injected.
func TestReturnError_KeepsTransactionsExact(t *testing.T) {
	old := kversion.V3_8_0() // has the requests that transaction version 2 no longer needs
	for api := range kmsg.Key(kmsg.MaxKey + 1) {
		if len(ht.ErrorCodes(api)) == 0 || api == kmsg.ShareGroupHeartbeat || api == kmsg.StreamsGroupHeartbeat {
			continue
		}
		bubble(t, api.Name(), func(t *testing.T) {
			c := ht.New(t, ht.Config{Brokers: 1, Topics: map[string]int{"orders": 1, "copies": 1}})
			client := newClient(t, c)
			var opts []kgo.Opt
			switch api {
			case kmsg.AddPartitionsToTxn, kmsg.AddOffsetsToTxn:
				opts = append(opts, kgo.MaxVersions(old))
			case kmsg.ConsumerGroupHeartbeat:
				opts = protocols["KIP-848"]
			}
			for i, code := range ht.ErrorCodes(api) {
				must(client.ProduceSync(t.Context(), kgo.StringRecord(code.Name)).First())
				c.Inject(ht.ReturnError(api, code.Name).From("copier"))
				copier := c.Run("copier", func(ctx context.Context, p *ht.Process) error {
					return copyRecords(ctx, p, func() kgo.TransactionEndTry { return true }, opts...)
				})
				c.Require(t, 5*time.Minute, ht.ExactlyOnce("orders", "copies"), ht.NoOpenTransactions(),
					ht.CaughtUp("copiers", "orders"))
				time.Sleep(4 * time.Second) // for a heartbeat
				copier.Stop()
				if c.Faults()[i].State == ht.Pending { // the processor needs the API only once, or never
					sendUnused(t, c, api)
				}
			}
		})
	}
}

func sendUnused(t *testing.T, c *ht.Cluster, api kmsg.Key) {
	client := newClient(t, c, kgo.ClientID("copier"), kgo.RequestRetries(0))
	req := map[kmsg.Key]kmsg.Request{
		kmsg.OffsetCommit: &kmsg.OffsetCommitRequest{
			Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
				Topic: "orders", TopicID: topicID(t, client),
				Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1),
			}},
		},
		kmsg.ListOffsets: &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
			{Topic: "orders", Partitions: make([]kmsg.ListOffsetsRequestTopicPartition, 1)},
		}},
	}[api]
	if req != nil {
		must(client.Broker(0).Request(t.Context(), req))
	}
}

func topicID(t *testing.T, client *kgo.Client) [16]byte {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}
	return must(req.RequestWith(t.Context(), client)).Topics[0].TopicID
}

func TestRecords_ExcludeOpenAndAbortedTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, orders)
		client := newClient(t, c, kgo.TransactionalID("t"))
		for want, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			must(0, client.BeginTransaction())
			produce(client, 1)
			err := c.Check(ht.NoOpenTransactions())
			if !strings.Contains(fmt.Sprint(err), "open transaction in orders-0") || stored(c) != 0 {
				t.Errorf("with an open transaction, got %d records and %v", stored(c), err)
			}
			must(0, client.EndTransaction(t.Context(), end))
			c.Require(t, time.Second, ht.NoOpenTransactions())
			if stored(c) != want {
				t.Errorf("got %d records, want %d", stored(c), want)
			}
		}
	})
}

// requireLines fails unless the timeline matches the patterns in this order.
func requireLines(t *testing.T, c *ht.Cluster, patterns ...string) {
	t.Helper()
	if text := c.Timeline().Text(0); !regexp.MustCompile(strings.Join(patterns, "(?s:.*)")).MatchString(text) {
		t.Errorf("the timeline does not match %q:\n%s", patterns, text)
	}
}

func TestShareGroup_RebalancesAndSurvivesErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{Brokers: 1, Topics: map[string]int{"orders": 2}})
		for _, code := range ht.ErrorCodes(kmsg.ShareGroupHeartbeat) {
			c.Inject(ht.ReturnError(kmsg.ShareGroupHeartbeat, code.Name))
		}
		c.Run("worker", func(ctx context.Context, p *ht.Process) error {
			client := must(kgo.NewClient(kgo.SeedBrokers(p.Addrs()...), kgo.Dialer(p.Dial), kgo.ShareGroup("g"),
				kgo.ConsumeTopics("orders")))
			defer client.Close()
			for {
				if err := client.PollFetches(ctx).Err(); err != nil {
					return err
				}
			}
		})
		time.Sleep(30 * time.Second)
		produce(newClient(t, c), 1)
		time.Sleep(5 * time.Second)
		c.Inject(ht.ForceRebalance("g"))
		time.Sleep(20 * time.Second)
		requireLines(t, c, "injected error NOT_COORDINATOR", `\[orders-0 orders-1]`, "at 0, in delivery 1",
			"asks to accept orders-", "force-rebalance", `is assigned \[orders-.]`, `\[orders-0 orders-1]`)
	})
}

// runStreamsMember keeps a member in the streams group g. It reports the tasks that it was last assigned.
func runStreamsMember(ctx context.Context, p *ht.Process) error {
	client := must(kgo.NewClient(kgo.SeedBrokers(p.Addrs()...), kgo.Dialer(p.Dial)))
	defer client.Close()
	none := []kmsg.TaskIDs{}
	req := &kmsg.StreamsGroupHeartbeatRequest{
		Group: "g", MemberID: "m", ProcessID: new("p"), RebalanceTimeoutMillis: 30_000, ActiveTasks: none,
		StandbyTasks: none, WarmupTasks: none, Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
				SubtopologyID: "0", SourceTopics: []string{"orders"},
				StateChangelogTopics: []kmsg.TopicInfo{{
					Topic: "changelog", ReplicationFactor: 1,
					Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}},
				}},
				CopartitionGroups: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{
					{SourceTopics: []int16{0}},
				},
			}},
		},
	}
	must((&kmsg.FindCoordinatorRequest{CoordinatorKey: "g"}).RequestWith(ctx, client)) // creates the offsets topic
	for {
		resp, err := req.RequestWith(ctx, client.Broker(0)) // franz-go cannot route this API
		if err != nil {
			return err
		}
		if resp.ErrorCode == 0 {
			req.MemberEpoch, req.Topology = resp.MemberEpoch, nil
		}
		if resp.ActiveTasks != nil {
			req.ActiveTasks = resp.ActiveTasks
		}
		time.Sleep(500 * time.Millisecond)
	}
}

func TestStreamsGroup_RebalancesAndSurvivesErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := ht.New(t, ht.Config{Brokers: 1, Topics: map[string]int{"orders": 2}})
		for _, code := range ht.ErrorCodes(kmsg.StreamsGroupHeartbeat) {
			c.Inject(ht.ReturnError(kmsg.StreamsGroupHeartbeat, code.Name))
		}
		c.Run("counter", runStreamsMember)
		time.Sleep(20 * time.Second)
		c.Inject(ht.ForceRebalance("g"), ht.Latency(leader, time.Millisecond).On(ht.Rebalance("g")))
		time.Sleep(15 * time.Second)
		requireLines(t, c, "injected error NOT_COORDINATOR", `active tasks \[0_0 0_1]`, "force-rebalance",
			`active tasks \[0_.]`, `active tasks \[0_0 0_1]`)
	})
}
