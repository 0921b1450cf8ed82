package availability

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// tenant is a well-behaved user, which uses every pool a little.
type tenant struct {
	cluster          *securedCluster
	client, producer *kgo.Client
	rounds           int
	slowest          map[string]time.Duration
}

func newTenant(t testing.TB, c *securedCluster) *tenant {
	const user = "tenant"
	c.addTenant(t, user, 1)
	return &tenant{
		cluster: c, slowest: map[string]time.Duration{}, client: c.Client(t, asUser(user), kgo.ConsumeTopics(user)),
		producer: c.Client(t, asUser(user), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0),
			kgo.ProducerBatchCompression(kgo.NoCompression())),
	}
}

// round sends one request of each kind, and returns the errors.
func (u *tenant) round(ctx context.Context) error {
	const user = "tenant"
	u.rounds++
	name, address := fmt.Sprint(user, u.rounds), u.cluster.http
	var errs []error
	step := func(what string, do func(context.Context) error) {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		began := time.Now()
		if err := do(ctx); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", what, err))
		}
		u.slowest[what] = max(u.slowest[what], time.Since(began).Round(time.Millisecond))
	}
	step("produce", func(ctx context.Context) error {
		return u.producer.ProduceSync(ctx, &kgo.Record{Topic: user, Value: make([]byte, 100_000)}).FirstErr()
	})
	step("new producer ID", func(ctx context.Context) error { return produceWithID(ctx, u.client, user, 1, u.rounds) })
	step("fetch", func(ctx context.Context) error { return u.client.PollFetches(ctx).Err() })
	step("new group", func(ctx context.Context) error {
		var offsets kadm.Offsets
		offsets.AddOffset(user, 0, 0, -1)
		return kadm.NewClient(u.client).CommitAllOffsets(ctx, name, offsets)
	})
	step("new transactional ID", func(ctx context.Context) error { return initTransactionalID(ctx, u.client, name) })
	step("new schema", func(ctx context.Context) error { return registerSchema(ctx, address, user, u.rounds, 1) })
	step("HTTP publish", func(ctx context.Context) error {
		return callHTTP(ctx, address, user, "POST", "/topics/"+user+"/messages", `{"messages":[{"value":"dg=="}]}`)
	})
	for _, path := range []string{"/livez", "/readyz"} {
		step(path, func(ctx context.Context) error { return callHTTP(ctx, address, "", "GET", path, "") })
	}
	return errors.Join(errs...)
}

// startLoads runs loads until the test ends.
func startLoads(t testing.TB, loads ...func(context.Context)) {
	var running sync.WaitGroup
	for _, load := range loads {
		running.Go(func() { load(t.Context()) })
	}
	t.Cleanup(running.Wait)
}

// poolLoads creates the users of all loads that fill a pool. It returns the loads, and the pools that they fill.
func poolLoads(t testing.TB, c *securedCluster, connections int) (loads []func(context.Context), pools []string) {
	c.addUser(t, "stranger")
	c.addUser(t, "idler")
	c.addTenant(t, "staller", 1)
	c.addTenant(t, "hoarder", 100)
	loads = []func(context.Context){
		func(ctx context.Context) { slowUploadLoad(ctx, t, c.Cluster, "stranger", 4) },
		func(ctx context.Context) { idleConnectionsLoad(ctx, t, c.Cluster, "idler", connections) },
		func(ctx context.Context) { stalledBodiesLoad(ctx, t, c.http, "stranger", "tenant") },
		func(ctx context.Context) { stalledBodiesLoad(ctx, t, c.http, "staller", "staller") },
		func(ctx context.Context) { silentConnectionsLoad(ctx, t, c.http, 1500) },
		func(ctx context.Context) { groupsLoad(ctx, t, c.Cluster, "hoarder") },
		func(ctx context.Context) { transactionalIDsLoad(ctx, t, c.Cluster, "hoarder") },
		func(ctx context.Context) { producerIDsLoad(ctx, t, c.Cluster, "hoarder") },
		func(ctx context.Context) { schemasLoad(ctx, t, c.http, "hoarder") },
	}
	return loads, []string{
		"bytes of requests being received", "connections", "HTTP requests", "bytes of groups and offsets",
		"bytes of transactional IDs", "bytes of schemas", "producer IDs in a shard",
	}
}

func TestFullPools_AreReportedAndLeaveRoomForOthers(t *testing.T) {
	t.Parallel()
	c := startSecured(t, highwater, "memory.max.bytes=256MiB", "max.connections=200")
	wellBehaved := newTenant(t, c)
	loads, pools := poolLoads(t, c, 160)
	startLoads(t, loads...)
	c.awaitFullPools(t, pools...)
	for range 3 {
		target.Must(t, wellBehaved.round(t.Context()))
	}
	t.Log("slowest requests:", wellBehaved.slowest)
	target.Until(t, time.Minute, "a slow upload to be closed", func() bool {
		return strings.Contains(c.Brokers[0].Output(), "a large request arrives too slowly")
	})
}
