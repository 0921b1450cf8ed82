package disks

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func startIdle(t *testing.T, properties ...string) *cluster {
	return &cluster{T: t, Cluster: target.Start(t, highwater, target.Options{
		Data: process.DataDirs(t, 3), Args: []string{"--shards", "2"},
		Properties: append(properties, "journal.bytes=67108864", "log.reserve.bytes=0"),
	})}
}

func (c *cluster) writeOne(topic, value string) {
	c.Helper()
	c.await("topic create "+topic+" --partitions 1 --replication-factor 3", 0, "")
	cl := c.Client(c.T, kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer cl.Close()
	record := &kgo.Record{Topic: topic, Value: []byte(value)}
	target.Must(c, cl.ProduceSync(target.Deadline(c, timeout), record).FirstErr())
	c.await("cluster status", 0, "")
}

func TestAllDisksUnmounted(t *testing.T) {
	t.Parallel()
	c := startIdle(t, "cluster.id.dir="+t.TempDir())
	c.writeOne("orders", "old")
	for _, b := range c.Brokers {
		b.Kill(t)
		target.Must(t, os.Rename(b.Data, b.Data+".unmounted"))
	}
	for _, b := range c.Brokers {
		b.Launch(t)
	}
	for _, b := range c.Brokers {
		target.Until(t, timeout, "the reason", func() bool { return strings.Contains(b.Output(), "not ready yet") })
	}
	time.Sleep(2 * time.Second) // A cluster would have formed by now.
	for _, b := range c.Brokers {
		if out := b.Output(); !strings.Contains(out, "mount it and restart") || strings.Contains(out, "msg=ready") {
			t.Fatalf("the broker does not wait for its disk:\n%s", out)
		}
		b.Kill(t)
	}

	for _, b := range c.Brokers[:2] { // The third disk is lost for good.
		target.Must(t, os.RemoveAll(b.Data))
		target.Must(t, os.Rename(b.Data+".unmounted", b.Data))
	}
	for _, b := range c.Brokers {
		b.Launch(t)
	}
	c.await("cluster status", 0, "")
	c.await("consume orders -b "+c.Bootstrap(), 0, "old")
}

// The two voters that know of a topic lose their metadata, but keep their shards.
func TestQuorumRecovery_SetsUnknownReplicasAside(t *testing.T) {
	t.Parallel()
	c := startIdle(t)
	c.writeOne("purged", "erased record")
	behind := c.Brokers[0]
	c.await("topic delete purged --purge", 0, "")
	c.writeOne("kept", "kept record")
	behind.Stop(t)
	c.await("topic create late --partitions 1 --replication-factor 2", 0, "")
	cl := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	late := &kgo.Record{Topic: "late", Value: []byte("late record")}
	target.Must(t, cl.ProduceSync(target.Deadline(t, timeout), late).FirstErr())
	cl.Close()
	for _, b := range c.Brokers[1:] {
		b.SendKill()
	}
	for _, b := range c.Brokers[1:] {
		b.EnsureKilled()
		target.Must(t, os.RemoveAll(filepath.Join(b.Data, "home")))
	}

	c.await("storage recover-quorum --force "+behind.Data, 0, "only voter")
	for _, b := range c.Brokers {
		b.Start(t)
	}
	c.await("cluster status", 0, "")
	c.await("consume kept -b "+c.Bootstrap(), 0, "kept record")
	for _, b := range c.Brokers[1:] {
		saved := target.Value(fs.Glob(os.DirFS(b.Data), "set-aside/*/*.log"))
		if len(saved) != 1 {
			t.Fatalf("got the segments %q, want one", saved)
		}
		path := filepath.Join(b.Data, saved[0])
		if !bytes.Contains(target.Value(os.ReadFile(path)), late.Value) {
			t.Errorf("%s lacks the record", path)
		}
		c.await("log verify "+filepath.Dir(path), 0, "")
	}
}
