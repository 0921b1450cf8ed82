package diskfull

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Deleting a topic on a nearly full disk frees its space before any write fails.
func TestDiskFull_TrashGivesWay(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "writes hundreds of megabytes")
	if reason := device.SkipReason("ext4"); reason != "" {
		t.Skipf("test device unavailable: %s", reason)
	}
	disk := device.New(t, "ext4")
	c := target.Start(t, highwater, target.Options{Data: []string{filepath.Join(disk.Dir, "data")}})
	freePercent := func() uint64 {
		var s unix.Statfs_t
		target.Must(t, unix.Statfs(disk.Dir, &s))
		return 100 * s.Bavail / s.Blocks
	}
	c.CreateTopic(t, "large", 1)
	client := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	for freePercent() > 15 {
		record := &kgo.Record{Topic: "large", Value: make([]byte, 900_000)}
		target.Must(t, client.ProduceSync(target.Deadline(t, timeout), record).FirstErr())
	}
	target.Value(c.Admin(t).DeleteTopic(t.Context(), "large"))
	target.Until(t, time.Minute, "the disk has space", func() bool { return freePercent() > 40 })
}
