package disks

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// A block device fails single writes of the metadata log and of a shard, again and again.
func TestPassingWriteErrors(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "the backoffs alone take 16 s")
	t.Parallel()
	for name, brokers := range map[string]int{"standalone": 1, "member": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disk, dirs := device.New(t, "ext4"), process.DataDirs(t, brokers)
			dirs[0] = filepath.Join(disk.Dir, "data")
			c := start(t, dirs)
			b := c.Brokers[0]
			c.await("topic create marked --partitions 1", 0, "")
			cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...),
				kgo.ProducerBatchCompression(kgo.NoCompression()))
			target.Must(c, err)
			defer cl.Close()
			for attempt := 1; attempt <= 6; attempt++ {
				marker := fmt.Sprint("failing-write-", attempt)
				disk.FailWrite(marker)
				if attempt == 1 {
					process.Run(c, timeout, highwater, "topic", "create", marker, "-b", c.Bootstrap())
				} else {
					cl.Produce(t.Context(), &kgo.Record{Topic: "marked", Value: []byte(marker)}, nil)
				}
				c.expectOutput(b, fmt.Sprint("attempt=", attempt))
				c.awaitHealthy()
			}
		})
	}
}
