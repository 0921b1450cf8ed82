package disks

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Each way of removing data ends with no copy in any file of a quiet cluster, also on a broker that crashes meanwhile.
func TestErasure(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits for the deadline of erasure")
	c := target.Start(t, highwater, target.Options{
		Data: process.DataDirs(t, 3), Args: []string{"--shards", "2"},
		Properties: []string{"journal.retain.ms=0", "log.cleaner.backoff.ms=500", "log.reserve.bytes=0"},
	})
	client := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	write := func(topic string, value []byte) {
		record := &kgo.Record{Topic: topic, Key: []byte("k"), Value: value}
		target.Must(t, client.ProduceSync(t.Context(), record).FirstErr())
	}
	c.CreateTopic(t, "purged", 1)
	c.CreateTopic(t, "trimmed", 1)
	c.CreateTopic(t, "compacted", 1, "cleanup.policy=compact", "max.compaction.lag.ms=1000")
	c.CreateTopic(t, "SECRET-metadata", 1)
	for _, topic := range []string{"purged", "trimmed", "compacted"} {
		write(topic, []byte("SECRET-"+topic))
	}
	write("trimmed", []byte("kept"))
	for _, text := range []string{"purged", "trimmed", "compacted", "metadata"} {
		if len(filesWith(c, "SECRET-"+text)) == 0 {
			t.Fatalf("no file has the %s secret before its removal", text)
		}
	}

	c.Run(t, 0, "topic delete purged --purge")
	c.Run(t, 0, "topic delete SECRET-metadata --purge")
	write("compacted", nil)
	var start kadm.Offsets
	start.AddOffset("trimmed", 0, 1, -1)
	target.Must(t, target.Value(c.Admin(t).DeleteRecords(t.Context(), start)).Error())
	c.Brokers[2].Kill(t)
	c.Brokers[2].Start(t)
	target.Eventually(t, 3*time.Minute, func() error {
		time.Sleep(5 * time.Second) // Each search reads hundreds of megabytes.
		found := filesWith(c, "SECRET-")
		return target.Expect(len(found) == 0, "removed data is in %v", found)
	})

	for _, b := range c.Brokers {
		b.Kill(t)
		b.Start(t)
	}
	c.Run(t, 0, "consume trimmed", "kept")
}

// The offsets of a deleted group have the deadline, although the commits that a coordinator supersedes do not.
func TestErasure_DeletedGroup(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "waits for the deadline of erasure")
	c := target.Start(t, highwater, target.Options{
		Data: process.DataDirs(t, 3), Args: []string{"--shards", "2"},
		Properties: []string{"journal.retain.ms=0", "log.cleaner.backoff.ms=500", "log.reserve.bytes=0"},
	})
	c.CreateTopic(t, "orders", 1)
	admin := c.Admin(t)
	commit := func(group, metadata string) {
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: "orders", LeaderEpoch: -1, Metadata: metadata})
		target.Must(t, admin.CommitAllOffsets(t.Context(), group, offsets))
	}
	commit("deleted", "SECRET-superseded")
	commit("deleted", "SECRET-current")
	commit("kept", "kept")
	if len(filesWith(c, "SECRET-")) == 0 {
		t.Fatal("no file has the offsets before their deletion")
	}

	target.Must(t, target.Value(admin.DeleteGroup(t.Context(), "deleted")).Err)
	c.Brokers[2].Kill(t)
	c.Brokers[2].Start(t)
	c.Run(t, 0, "topic alter __consumer_offsets --config segment.ms=1000 --config min.cleanable.dirty.ratio=0")
	target.Eventually(t, 3*time.Minute, func() error {
		commit("deleted", "recreated") // A segment ends at an append, and only then is it compacted.
		time.Sleep(5 * time.Second)
		found := filesWith(c, "SECRET-")
		return target.Expect(len(found) == 0, "deleted offsets are in %v", found)
	})
	kept, _ := target.Value(admin.FetchOffsets(t.Context(), "kept")).Lookup("orders", 0)
	if kept.Metadata != "kept" {
		t.Errorf("the other group has the offset %+v, want the metadata \"kept\"", kept)
	}
}

// filesWith returns the files of the brokers that contain text.
func filesWith(c *target.Cluster, text string) (paths []string) {
	for _, b := range c.Brokers {
		filepath.WalkDir(b.Data, func(path string, _ fs.DirEntry, _ error) error {
			content, _ := os.ReadFile(path) // It may be a directory, or have just been deleted.
			if bytes.Contains(content, []byte(text)) {
				paths = append(paths, path)
			}
			return nil
		})
	}
	return paths
}
