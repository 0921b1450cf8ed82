package healing

import (
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// measureP99 writes 200 records per second with acks=all to the partitions in turn, and returns the 99th percentile of
// their latencies.
func measureP99(t *testing.T, client *kgo.Client, partitions int, duration time.Duration) time.Duration {
	latencies := make([]time.Duration, duration/(5*time.Millisecond))
	var pending sync.WaitGroup
	began := time.Now()
	for i := range latencies {
		time.Sleep(time.Until(began.Add(time.Duration(i) * 5 * time.Millisecond)))
		sent := time.Now()
		pending.Add(1)
		record := &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: make([]byte, 1000)}
		client.Produce(t.Context(), record, func(_ *kgo.Record, err error) {
			defer pending.Done()
			latencies[i] = time.Since(sent)
			if err != nil {
				t.Error(err)
			}
		})
	}
	pending.Wait()
	slices.Sort(latencies)
	return latencies[len(latencies)*99/100]
}

// Each flush of one of three brokers takes 200 ms longer. At the nightly size, the cluster has the default timeouts.
func TestSlowDisk(t *testing.T) {
	const count = 6
	nightly := testsize.AtLeast(testsize.Nightly)
	var properties []string
	if !nightly {
		t.Parallel()
		properties = append(properties, "self.healing.slow.disk.timeout.ms=1000")
	}
	disk, data := device.New(t, "ext4"), process.DataDirs(t, 3)
	data[0] = filepath.Join(disk.Dir, "data")
	c := start(t, data, properties...)
	c.CreateTopic(t, topic, count)
	client := c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	window := testsize.Pick(time.Second, time.Second, 5*time.Second)
	measureP99(t, client, count, window)
	normal := measureP99(t, client, count, window)

	disk.SetDelay(t, 100*time.Millisecond) // a durable write is two requests to the device
	defer disk.SetDelay(t, 0)
	began := time.Now()
	for involved := true; involved; {
		p99 := measureP99(t, client, count, window)
		t.Logf("after %s: p99 is %s, normally %s", time.Since(began).Round(time.Second), p99, normal)
		// A broker that lags also leaves the ISR, but only a demoted one stays out.
		involved = !slices.ContainsFunc(c.Brokers, func(b *process.Broker) bool {
			return strings.Contains(b.Output(), "self-healing: demote-broker")
		})
		for _, p := range partitions(t, c) {
			involved = involved || slices.Contains(p.ISR, 1)
		}
		if time.Since(began) > maxWait {
			t.Fatal("broker 1 is still in an ISR")
		}
	}
	for range testsize.Pick(1, 1, 4) { // longer than it takes to elect preferred leaders
		p99 := measureP99(t, client, count, window)
		t.Logf("after %s: p99 is %s, normally %s", time.Since(began).Round(time.Second), p99, normal)
		if nightly && (p99 > 3*normal || time.Since(began) > time.Minute) {
			t.Error("want at most 3 times the normal p99 within a minute")
		}
	}
	c.Run(t, 10, "cluster status", "broker 1 is demoted until it has shown no symptom")

	disk.SetDelay(t, 0)
	awaitStatus(t, c, "the return of broker 1", func(s *admin.Cluster) bool {
		return isHealthy(s) && hasNote(s.Healing.Actions, "restore-broker", 1)
	})
}

// Other files fill the disk of one broker, whose replicas then go to a spare broker.
func TestFillingDisk(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "starts four more brokers")
	// Every broker has its own device, because the host's file system may be too full to be a target.
	var disks []*device.Disk
	var data []string
	for i := range 4 {
		disks = append(disks, device.New(t, "ext4"))
		data = append(data, filepath.Join(disks[i].Dir, "data"))
	}
	c := start(t, data, "log.segment.bytes=1048576")
	_, verify := startLoad(t, c, ledger.Config{
		Partitions: 8, Clients: 2, Window: 100, Size: 1000, Burst: 2, Pause: 20 * time.Millisecond,
	})
	awaitStatus(t, c, "a healthy cluster", isHealthy)

	target.Must(t, disks[0].Fill(100<<20)) // of 1 GiB, and half of that is reserved for root
	awaitStatus(t, c, "an empty broker 1", func(s *admin.Cluster) bool {
		return isHealthy(s) && s.Brokers[0].Replicas == 0 && hasNote(s.Healing.Waits, "nothing-to-move", 1)
	})
	verify()
}
