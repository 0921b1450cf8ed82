package availability

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// memoryStart starts a broker with a small budget, and fails the test if the broker ever exceeds that by a tenth.
func memoryStart(t *testing.T, properties ...string) *target.Cluster {
	const budget = 256 << 20
	c := target.Highwater(t, highwater, 1, append(properties, "memory.max.bytes=256MiB", "num.shards=1")...)
	t.Cleanup(func() {
		_, peak := process.Memory(t, c.Nodes[0].PID())
		t.Logf("peak resident memory: %d MiB", peak>>20)
		if peak > budget*11/10 {
			t.Errorf("the broker exceeded its budget of %d MiB", budget>>20)
		}
	})
	return c
}

// memoryConsumeOne reads the first record of topic with a new client.
func memoryConsumeOne(t *testing.T, c *target.Cluster, topic string) {
	t.Helper()
	began := time.Now()
	client := c.Client(t, kgo.ConsumeTopics(topic))
	defer client.Close()
	target.Must(t, client.PollRecords(target.Deadline(t, 2*time.Minute), 1).Err())
	t.Logf("a consumer of %s got a record after %v", topic, time.Since(began).Round(time.Millisecond))
}

func TestStalledReaders_StayWithinBudgetAndOthersProgress(t *testing.T) {
	t.Parallel()
	c := memoryStart(t, "queued.max.response.bytes=8MiB") // less than one record
	c.CreateTopic(t, "large", 1, memoryLargeTopicConfig)
	c.CreateTopic(t, "small", 1)
	memoryProduce(t.Context(), t, c.Client(t), "small", []byte("value"))

	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	load.Go(func() { stalledReadersLoad(ctx, t, c, "large", 40) })
	target.Until(t, 2*time.Minute, "a stalled reader to be disconnected", func() bool {
		return strings.Contains(c.Brokers[0].Output(), "the client is not reading responses")
	})
	memoryConsumeOne(t, c, "small")
	memoryConsumeOne(t, c, "large")
}

func TestConsole_DecodesWithinBudget(t *testing.T) {
	t.Parallel()
	address := process.FreeAddress(t)
	c := memoryStart(t, "http.listener="+address)
	c.CreateTopic(t, "own", 1)
	user := memoryHTTPUser{URL: "http://" + address}
	target.Until(t, time.Minute, "the console to show the topic", func() bool {
		return expandingRecordLoad(target.Deadline(t, 5*time.Second), t, c, "own", user) > 0
	})
}
