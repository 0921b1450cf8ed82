package compare

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

const smallBudget = 512 << 20

func startWithSmallBudget(t *testing.T, nodes int) *target.Cluster {
	return target.Highwater(t, highwater, nodes, fmt.Sprint("memory.max.bytes=", smallBudget))
}

// checkMemory prints a size in bytes, and fails the test if it is above limit.
func checkMemory(t *testing.T, name string, bytes, limit int64) {
	t.Helper()
	fmt.Printf("compare: %s: %d MiB resident, limit %d MiB\n", name, bytes>>20, limit>>20)
	if bytes > limit {
		t.Errorf("%s: the limit is exceeded", name)
	}
}

// The loads share a cluster, so each starts with the cache that the previous ones have filled.
func TestMemoryBudget(t *testing.T) {
	const limit = smallBudget * 11 / 10
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			c := startWithSmallBudget(t, nodes)
			idle, _ := process.Memory(t, c.Nodes[0].PID())
			checkMemory(t, "idle", idle, 100<<20)
			loads := []string{
				"consume --fill 600MiB --batch-size 128KiB --partitions 6 --consumers 12",
				e2eArgs, smallArgs, typicalArgs,
				"produce --batch-size 1000KiB --partitions 150 --connections 150 --in-flight 4 --topic wide",
				"consume --topic wide --existing --consumers 150 --verify=false",
				"produce --batch-size 200 --record-size 100 --partitions 1000 --connections 600 --in-flight 5",
			}
			if nodes > 1 {
				loads = loads[:4]
			}
			for _, args := range loads {
				var r benchReport
				peak := peakMemory(t, c, func() { r = runBench(t, c, args, *peerWindow) })
				checkMemory(t, fmt.Sprintf("factor %d, %s (%.0f MB/s)", nodes, args, r.Rate/1e6), peak, limit)
			}
			c.Nodes[0].Kill(t)
			c.Nodes[0].Start(t)
			_, peak := process.Memory(t, c.Nodes[0].PID())
			checkMemory(t, "recovery", peak, limit)
		})
	}
}

// Each consumer rereads its own partition. Together they have several times as much data as the cache can hold.
func TestRewind(t *testing.T) {
	const produce = "produce --batch-size 16KiB --partitions 12 --connections 3 --rate 20MB"
	c := startWithSmallBudget(t, 1)
	runBench(t, c, "consume --fill 1500MiB --batch-size 128KiB --partitions 50 --topic old --verify=false", time.Second)
	var alone, during, rates []float64
	for range *peerRuns {
		alone = append(alone, runBench(t, c, produce, *peerWindow).Latency.P99/1e3)
		ctx, cancel := context.WithCancel(t.Context())
		consumers := process.Command(ctx, highwater, strings.Fields("bench consume --topic old --existing "+
			"--from memory --consumers 50 --verify=false --limits-for 0 --duration 10m --data "+t.TempDir()+
			" -b "+c.Bootstrap())...)
		if err := consumers.Start(); err != nil {
			t.Fatal(err)
		}
		began, before := time.Now(), diskBytesRead(t, c.Nodes[0].PID())
		during = append(during, runBench(t, c, produce, *peerWindow).Latency.P99/1e3)
		rates = append(rates, (diskBytesRead(t, c.Nodes[0].PID())-before)/1e6/time.Since(began).Seconds())
		cancel()
		if err := consumers.Wait(); consumers.ProcessState.Exited() {
			t.Fatalf("the consumers ended early: %v", err)
		}
	}
	slices.Sort(alone)
	slices.Sort(during)
	fmt.Printf("compare: producer p99, ms: alone %.2f, with 50 rewinding consumers %.2f, ratio of medians %.2f; "+
		"disk reads %.0f MB/s\n", alone, during, during[len(during)/2]/alone[len(alone)/2], rates)
	_, peak := process.Memory(t, c.Nodes[0].PID())
	checkMemory(t, "rewinding", peak, smallBudget*11/10)
}

func diskBytesRead(t *testing.T, pid int) (bytes float64) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	_, rest, _ := strings.Cut(string(text), "read_bytes:")
	if _, scanErr := fmt.Sscan(rest, &bytes); scanErr != nil {
		t.Fatalf("I/O counters of process %d: %v, %v", pid, err, scanErr)
	}
	return bytes
}

// Every partition has one record of 1 KB from an idempotent producer.
func TestManyPartitions(t *testing.T) {
	const topics, partitions = 100, 1000
	c := target.Highwater(t, highwater, 1)
	node, cl := c.Nodes[0], c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	timed := func(name string, f func(topic string)) {
		began := time.Now()
		for i := range topics {
			f(fmt.Sprint("t", i))
		}
		fmt.Printf("compare: 100,000 partitions, %s: %.1f s\n", name, time.Since(began).Seconds())
	}
	timed("creating", func(topic string) {
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), partitions, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
	})
	timed("writing to each", func(topic string) {
		records := make([]*kgo.Record, partitions)
		for p := range records {
			records[p] = &kgo.Record{Topic: topic, Partition: int32(p), Value: make([]byte, 1000)}
		}
		if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		cl.PurgeTopicsFromProducing(topic)
	})
	measureIdle(t, "100,000 partitions", node.PID())
	node.Kill(t)
	fmt.Printf("compare: 100,000 partitions, restart after SIGKILL: %.1f s\n", node.Start(t).Seconds())
	timed("listing offsets", func(topic string) {
		ends, err := kadm.NewClient(cl).ListEndOffsets(t.Context(), topic)
		for p := range int32(partitions) {
			if end, _ := ends.Lookup(topic, p); end.Offset != 1 {
				t.Fatalf("%s-%d: end offset %+v, %v", topic, p, end, err)
			}
		}
	})
	measureIdle(t, "100,000 partitions after the restart", node.PID())
}

// measureIdle reports the first period in which the broker has finished its checkpoints.
func measureIdle(t *testing.T, name string, pid int) {
	const period = 11 * time.Second // longer than the age at which a checkpoint begins
	used := period
	for tries := 0; used > period/50 && tries < 12; tries++ {
		before := cpuTime(t, pid)
		time.Sleep(period)
		used = cpuTime(t, pid) - before
	}
	resident, peak := process.Memory(t, pid)
	checkMemory(t, fmt.Sprintf("%s, idle at %.1f%% of a core, after a peak of %d MiB", name,
		100*used.Seconds()/period.Seconds(), peak>>20), resident, 1<<30)
}

// cpuTime returns the user and system time that a running process has used.
func cpuTime(t testing.TB, pid int) time.Duration {
	t.Helper()
	var used unix.Timespec
	// The clock ID is what clock_getcpuclockid(3) returns on Linux.
	if err := unix.ClockGettime(int32(^pid<<3|2), &used); err != nil {
		t.Fatalf("CPU time of process %d: %v", pid, err)
	}
	return time.Duration(used.Nano())
}
