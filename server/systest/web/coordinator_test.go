package web

import (
	"cmp"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
	"github.com/highwater-log/highwater/server/systest/torture"
)

// A coordinator that is cut off does not know that it was replaced. It must neither return an old offset as stable nor
// fence the current producer or static member, over HTTP or the Kafka protocol.
func TestNightly_ReplacedCoordinator(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits for a broker's session and for write timeouts")
	t.Parallel()
	for name, test := range map[string]func(*replacedCoordinator){
		"OffsetFetch": func(c *replacedCoordinator) {
			if offset, err := c.fetch(false); offset != 1 {
				c.t.Errorf("got offset %d and error %v, want the old offset: the broker is not cut off", offset, err)
			}
			if offset, err := c.fetch(true); !kerr.IsRetriable(err) {
				c.t.Errorf("with RequireStable: got offset %d and error %v, want a retriable error", offset, err)
			}
		},
		"AddOffsetsToTxn": func(c *replacedCoordinator) {
			txn := target.Value(c.successor.DescribeTransactions(c.t.Context(), c.id))[c.id]
			req := &kmsg.AddOffsetsToTxnRequest{
				TransactionalID: c.id, ProducerID: txn.ProducerID, ProducerEpoch: txn.ProducerEpoch, Group: c.id,
			}
			resp := target.Value(req.RequestWith(c.t.Context(), c.old))
			if err := kerr.ErrorForCode(resp.ErrorCode); !kerr.IsRetriable(err) {
				c.t.Errorf("got %v, want a retriable error", err)
			}
		},
		"Heartbeat": func(c *replacedCoordinator) {
			resp := target.Value(c.member.RequestWith(c.t.Context(), c.old))
			if err := kerr.ErrorForCode(resp.ErrorCode); !kerr.IsRetriable(err) {
				c.t.Errorf("got %v, want a retriable error", err)
			}
		},
		"HTTP": func(c *replacedCoordinator) {
			time.AfterFunc(time.Second, c.network.Restore)
			var reading sync.WaitGroup
			reading.Go(func() { c.http.want(200, `"offset":2`, "GET /consumers/"+c.id+"/offsets") })
			c.http.want(200, "", "POST /transactions/abort {"+c.producer+"}")
			reading.Wait()
		},
		"HTTP offsets in a transaction": func(c *replacedCoordinator) {
			time.AfterFunc(time.Second, c.network.Restore)
			c.commit(c.http, 3)
			c.http.want(200, `"offset":3`, "GET /consumers/"+c.id+"/offsets")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(replaceCoordinator(t)) // each has its own, because one failed write makes the coordinator reject all
		})
	}
}

// replacedCoordinator is broker 1, which has offset 1 for a group. Its successor has offset 2, and newer clients.
type replacedCoordinator struct {
	t         *testing.T
	network   *torture.Network
	id        string                // of the group, and the transactional ID
	producer  string                // the newest token
	member    kmsg.HeartbeatRequest // of the newest process of a static member
	http      caller
	old       *kgo.Broker
	successor *kadm.Client
}

func replaceCoordinator(t *testing.T) *replacedCoordinator {
	c, port := &replacedCoordinator{t: t, network: torture.NewNetwork(t)}, process.FreeAddress(t)[len("127.0.0.1"):]
	cluster := target.Start(t, highwater, target.Options{
		Data: process.DataDirs(t, 3), Route: c.network.Route, Properties: []string{
			"http.listener=127.0.0.{id}" + port, "offsets.topic.num.partitions=9",
			"transaction.state.log.num.partitions=8", "group.initial.rebalance.delay.ms=0",
		},
	})
	at := func(id int) caller {
		return caller{t, fmt.Sprint("http://127.0.0.", id, port), http.Header{}, &http.Client{}}
	}
	connect := func(id int) *kgo.Client {
		cl := target.Value(kgo.NewClient(kgo.SeedBrokers(cluster.Nodes[id-1].Address),
			kgo.RequestTimeoutOverhead(time.Minute)))
		t.Cleanup(cl.Close)
		return cl
	}
	// coordinators returns the group's and the transaction's coordinator, as one broker knows them.
	coordinators := func(asked *kgo.Broker) (nodes [2]int32) {
		for kind := range nodes {
			req := &kmsg.FindCoordinatorRequest{CoordinatorType: int8(kind), CoordinatorKeys: []string{c.id}}
			nodes[kind] = target.Value(req.RequestWith(t.Context(), asked)).Coordinators[0].NodeID
		}
		return nodes
	}
	c.http, c.old = at(1), connect(1).SeedBrokers()[0]
	c.http.createTopic("t", 1)
	for i := 0; i == 0 || coordinators(c.old) != [2]int32{1, 1}; i++ {
		c.id = fmt.Sprint("app", i)
	}
	for _, topic := range []string{"t", "__consumer_offsets", "__transaction_state"} {
		target.Must(t, ledger.AwaitReplicas(t.Context(), topic, cluster.Addresses()...))
	}
	advance := func(id, offset int) {
		c.producer = token(at(id).await(200, "", fmt.Sprintf(`POST /transactions/init {"transactional_id":%q}`, c.id)))
		c.commit(at(id), offset)
		at(id).await(200, fmt.Sprint(`"offset":`, offset), "GET /consumers/"+c.id+"/offsets")
		c.restartMember(connect(id))
	}
	advance(1, 1)
	time.Sleep(time.Second) // for the transaction's last record, so that no write is in flight

	c.network.Cut(1, 2)
	c.network.Cut(1, 3)
	for _, id := range []int{2, 3} {
		asked := connect(id).SeedBrokers()[0]
		target.Until(t, 2*time.Minute, "new coordinators", func() bool {
			nodes := coordinators(asked)
			return min(nodes[0], nodes[1]) > 1
		})
	}
	advance(2, 2)
	c.successor = kadm.NewClient(connect(2))
	return c
}

// commit commits an offset in a transaction.
func (c *replacedCoordinator) commit(via caller, offset int) {
	via.want(200, "", fmt.Sprintf(`POST /transactions/offsets {%s,"group":%q,"offsets":[`+
		`{"topic":"t","partition":0,"offset":%d}]}`, c.producer, c.id, offset))
	c.producer = token(via.want(200, "", "POST /transactions/commit {"+c.producer+"}"))
}

// restartMember joins the group as a new process of its static member.
func (c *replacedCoordinator) restartMember(cl *kgo.Client) {
	joined := target.Value((&kmsg.JoinGroupRequest{
		Group: c.id, InstanceID: new("static"), SessionTimeoutMillis: 300_000, RebalanceTimeoutMillis: 300_000,
		ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "test"}},
	}).RequestWith(c.t.Context(), cl))
	c.member = kmsg.HeartbeatRequest{
		Group: c.id, InstanceID: new("static"), MemberID: joined.MemberID, Generation: joined.Generation,
	}
	synced := target.Value((&kmsg.SyncGroupRequest{
		Group: c.id, InstanceID: new("static"), MemberID: joined.MemberID, Generation: joined.Generation,
	}).RequestWith(c.t.Context(), cl))
	target.Must(c.t, kerr.ErrorForCode(cmp.Or(joined.ErrorCode, synced.ErrorCode)))
}

// fetch returns the group's offset at the old coordinator.
func (c *replacedCoordinator) fetch(stable bool) (int64, error) {
	req := &kmsg.OffsetFetchRequest{
		RequireStable: stable, Groups: []kmsg.OffsetFetchRequestGroup{{Group: c.id, MemberEpoch: -1}},
	}
	group := target.Value(req.RequestWith(c.t.Context(), c.old)).Groups[0]
	if group.ErrorCode != 0 {
		return -1, kerr.ErrorForCode(group.ErrorCode)
	}
	p := group.Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}
