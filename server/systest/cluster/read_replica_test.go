package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/metadata"
)

// fetchCounter counts a client's Fetch response bytes per broker.
type fetchCounter [members + 1]atomic.Int64

func (f *fetchCounter) OnBrokerRead(b kgo.BrokerMetadata, key int16, n int, _, _ time.Duration, _ error) {
	if key == int16(kmsg.Fetch) && b.NodeID > 0 && int(b.NodeID) < len(f) {
		f[b.NodeID].Add(int64(n))
	}
}

var _ kgo.HookBrokerRead = (*fetchCounter)(nil)

func (f *fetchCounter) take() (bytes [members + 1]int64) {
	for i := range f {
		bytes[i] = f[i].Swap(0)
	}
	return bytes
}

// A consumer fetches from the follower in its rack (KIP-392), even while the leader is down and after a leader
// change. It falls back to the leader while that follower is down.
func TestReadReplica_ConsumersReadInTheirRack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for id := 1; id <= members; id++ {
		text := fmt.Appendf(nil, "broker.rack=rack-%d\n%s=%s\n", id, metadata.ReplicaSelector,
			metadata.RackAwareSelector)
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(id)), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	brokers := start(t, "--config", filepath.Join(dir, "{id}"))
	var addresses []string
	for _, b := range brokers {
		addresses = append(addresses, b.Address)
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if _, err := admin(t, brokers[0]).CreateTopic(ctx, 1, members, nil, "near"); err != nil {
		t.Fatal(err)
	}
	moveLeader(t, brokers, "near", 1)
	client := func(more ...kgo.Opt) *kgo.Client {
		cl, err := kgo.NewClient(append(append(more, requestTimeoutOpts(250*time.Millisecond)...),
			kgo.SeedBrokers(addresses...), kgo.MetadataMinAge(50*time.Millisecond))...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		return cl
	}
	var from fetchCounter
	producer := client(kgo.DefaultProduceTopic("near"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	consumer := client(kgo.ConsumeTopics("near"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.Rack("rack-2"),
		kgo.WithHooks(&from), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.RecheckPreferredReplicaInterval(time.Second)) // by default it retries a dead replica for 30 minutes
	const records, size = 200, 1000
	sent, got := 0, 0
	produce := func() {
		t.Helper()
		var list []*kgo.Record
		for range records {
			list = append(list, kgo.StringRecord(fmt.Sprintf("%08d%s", sent, strings.Repeat("x", size-8))))
			sent++
		}
		if err := producer.ProduceSync(ctx, list...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	consume := func(when string, place int) { // place is the expected broker, or 0 for any
		t.Helper()
		for begun := time.Now(); got < sent; {
			for _, r := range consumer.PollFetches(ctx).Records() {
				if want := fmt.Sprintf("%08d", got); string(r.Value[:8]) != want {
					t.Fatalf("%s: got record %s, want %s", when, r.Value[:8], want)
				}
				got++
			}
			if ctx.Err() != nil {
				t.Fatalf("%s: %d of %d records", when, got, sent)
			}
			if got == sent {
				bytes := from.take()
				t.Logf("%s: %d records within %s; bytes by broker: %v",
					when, records, time.Since(begun).Round(time.Millisecond), bytes[1:])
				if place > 0 &&
					(bytes[place] < records*size || bytes[1]+bytes[2]+bytes[3]-bytes[place] > records*size/10) {
					t.Errorf("%s: the consumer should read from broker %d", when, place)
				}
			}
		}
	}
	produce()
	consume("broker 1 leads", 2)
	produce()
	brokers[0].Kill(t)
	consume("broker 1 is dead", 2)
	produce()
	consume("new leader elected", 2)
	brokers[0].Start(t)
	moveLeader(t, brokers, "near", 1)
	produce()
	consume("broker 1 leads again", 2)
	brokers[1].Kill(t)
	produce()
	consume("no live broker in the rack", 1)
	brokers[1].Start(t)
	moveLeader(t, brokers, "near", 1)
	produce()
	consume("leader redirects the consumer", 0)
	produce()
	consume("broker 2 is back", 2)
}
