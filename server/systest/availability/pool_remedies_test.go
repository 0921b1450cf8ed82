package availability

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// remedyUser is the only user, so it can fill a whole pool.
const remedyUser = "admin"

// poolCase is a pool, with a load that fills it and the advice that the broker gives.
type poolCase struct {
	pool, property string
	fill           func(ctx context.Context, t testing.TB, c *securedCluster)
	advice         string
	follow         func(t *testing.T, c *securedCluster) // nil if it is enough to stop the client
	// use does what a new client needs from the pool.
	use func(ctx context.Context, c *securedCluster, client *kgo.Client) error
}

func (c *securedCluster) mustRun(t *testing.T, line string) {
	t.Helper()
	if output, code := c.command(t, line); code != 0 {
		t.Fatalf("%s: got the exit code %d, want 0:\n%s", line, code, output)
	}
}

func storedPoolCases() []poolCase {
	groups := poolCase{
		fill: func(ctx context.Context, t testing.TB, c *securedCluster) {
			groupsLoad(ctx, t, c.Cluster, remedyUser)
		},
		advice: "highwater group delete --regex",
		follow: func(t *testing.T, c *securedCluster) { c.mustRun(t, "group delete --regex admin.*") },
		use: func(ctx context.Context, _ *securedCluster, client *kgo.Client) error {
			offsets := kadm.Offsets{remedyUser: {0: {Topic: remedyUser, LeaderEpoch: -1}}}
			return kadm.NewClient(client).CommitAllOffsets(ctx, "next", offsets)
		},
	}
	ids := poolCase{
		fill: func(ctx context.Context, t testing.TB, c *securedCluster) {
			transactionalIDsLoad(ctx, t, c.Cluster, remedyUser)
		},
		advice: "idle for 30 s make room by themselves",
		use: func(ctx context.Context, _ *securedCluster, client *kgo.Client) error {
			return initTransactionalID(ctx, client, "next")
		},
	}
	producers := poolCase{
		fill: func(ctx context.Context, t testing.TB, c *securedCluster) {
			producerIDsLoad(ctx, t, c.Cluster, remedyUser)
		},
		advice: "highwater cluster config set producer.id.expiration.ms=MS",
		follow: func(t *testing.T, c *securedCluster) {
			c.mustRun(t, "cluster config set producer.id.expiration.ms=1")
		},
		use: func(ctx context.Context, _ *securedCluster, client *kgo.Client) error {
			return produceWithID(ctx, client, remedyUser, 1, -1)
		},
	}
	with := func(p poolCase, pool, property string) poolCase {
		p.pool, p.property = pool, property
		return p
	}
	return []poolCase{
		with(groups, "bytes of groups and offsets", ""),
		with(groups, "groups in a partition", "group.max.count.per.partition=2"),
		with(ids, "bytes of transactional IDs", ""),
		with(ids, "transactional IDs in a partition", "transactional.id.max.count.per.partition=2"),
		with(producers, "producer IDs in a shard", ""),
		with(producers, "producer IDs in a partition", "max.producer.ids.per.partition=2"),
		{
			pool: "bytes of schemas",
			fill: func(ctx context.Context, t testing.TB, c *securedCluster) {
				schemasLoad(ctx, t, c.http, remedyUser)
			},
			advice: "'highwater schema delete SUBJECT', and then again with --permanent",
			follow: func(t *testing.T, c *securedCluster) {
				for _, flag := range []string{"", "--permanent"} {
					c.mustRun(t, "schema delete admin0-value --registry http://"+c.http+" "+flag)
				}
			},
			use: func(ctx context.Context, c *securedCluster, _ *kgo.Client) error {
				return registerSchema(ctx, c.http, remedyUser, 1_000_000, 10)
			},
		},
	}
}

func openShareSession(member string) *kmsg.ShareFetchRequest {
	return &kmsg.ShareFetchRequest{GroupID: new("queue"), MemberID: &member, MaxBytes: 1, MaxRecords: 1, BatchSize: 1}
}

func connectionPoolCases() []poolCase {
	const advice = "Stop the client"
	return []poolCase{
		{
			pool: "connections", property: "max.connections=40", advice: advice,
			fill: func(ctx context.Context, t testing.TB, c *securedCluster) {
				idleConnectionsLoad(ctx, t, c.Cluster, remedyUser, 50)
			},
			use: func(ctx context.Context, c *securedCluster, _ *kgo.Client) error {
				conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 3)}}).DialContext(
					ctx, "tcp", c.Nodes[0].Address)
				if err != nil {
					return err
				}
				defer conn.Close()
				return poolLogin(conn, remedyUser)
			},
		},
		{
			pool: "bytes of requests being received", advice: advice,
			fill: func(ctx context.Context, t testing.TB, c *securedCluster) {
				slowUploadLoad(ctx, t, c.Cluster, remedyUser, 4)
			},
			use: func(ctx context.Context, _ *securedCluster, client *kgo.Client) error {
				return client.ProduceSync(ctx, &kgo.Record{Topic: remedyUser, Value: make([]byte, 500_000)}).FirstErr()
			},
		},
		{
			pool: "HTTP requests", advice: advice,
			fill: func(ctx context.Context, t testing.TB, c *securedCluster) {
				stalledBodiesLoad(ctx, t, c.http, remedyUser, remedyUser)
			},
			use: func(ctx context.Context, c *securedCluster, _ *kgo.Client) error {
				return callHTTP(ctx, c.http, remedyUser, "GET", "/subjects", "")
			},
		},
		{
			pool: "share sessions", property: "group.share.max.share.sessions=2", advice: advice,
			fill: func(ctx context.Context, _ testing.TB, c *securedCluster) {
				holdConnections(ctx, c.Nodes[0].Address, 3, time.Second, func(conn net.Conn) error {
					if err := poolLogin(conn, remedyUser); err != nil {
						return err
					}
					_, err := conn.Write(poolFrame(openShareSession(conn.LocalAddr().String()), 1))
					return err
				})
			},
			use: func(ctx context.Context, _ *securedCluster, client *kgo.Client) error {
				resp, err := openShareSession("next").RequestWith(ctx, client.Broker(1))
				if err != nil {
					return err
				}
				return kerr.ErrorForCode(resp.ErrorCode)
			},
		},
	}
}

// Each pool is filled, its client is stopped, and an operator does what the log and the status advise.
func TestFullPools_RemediesWork(t *testing.T) {
	testsize.Require(t, testsize.CI, "starts a broker for each pool, and waits 30 s for idle transactional IDs")
	for _, p := range append(storedPoolCases(), connectionPoolCases()...) {
		t.Run(p.pool, func(t *testing.T) {
			t.Parallel()
			c := startSecured(t, highwater, "memory.max.bytes=256MiB", p.property)
			c.addTenant(t, remedyUser, 100, "compression.type=uncompressed")
			filling, stop := context.WithCancel(t.Context())
			stopped := make(chan struct{})
			go func() {
				defer close(stopped)
				p.fill(filling, t, c)
			}()
			logged := c.Brokers[0].AwaitOutput(2*time.Minute, fmt.Sprintf("pool=%q", p.pool), "pool="+p.pool)
			stop()
			<-stopped
			if log := c.Brokers[0].Output(); logged == "" || !strings.Contains(log, p.advice) {
				t.Fatalf("got this log, want the pool and the advice %q in it:\n%s", p.advice, log)
			}
			target.Eventually(t, 20*time.Second, func() error {
				status, _ := c.command(t, "cluster status")
				status = strings.Join(strings.Fields(status), " ")
				return target.Expect(strings.Contains(status, p.advice), "got %s, want %q in it", status, p.advice)
			})

			client := c.Client(t, asUser(remedyUser), kgo.ProducerBatchCompression(kgo.NoCompression()))
			use := func() error { return p.use(target.Deadline(t, 20*time.Second), c, client) }
			if p.follow != nil {
				t.Log("before the remedy, a new client gets:", use())
				p.follow(t, c)
			}
			target.Eventually(t, time.Minute, use)
		})
	}
}
