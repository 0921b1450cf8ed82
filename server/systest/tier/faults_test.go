package tier

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/tiered"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// checkLocalService checks that a cluster with an unusable store reports text, serves its records and deletes none.
func (c *cluster) checkLocalService(text string) {
	c.t.Helper()
	c.createTopic("t", 1, 1, allRemote...)
	target.Must(c.t, c.produce("t", 1, 0, 200))
	c.awaitFinding(text)
	c.consume("t", 0, 200)
	c.wantOffset("t", -4, 0)
}

// checkRecovery checks that uploads resume.
func (c *cluster) checkRecovery(end int64) {
	c.t.Helper()
	c.await("t", func(p admin.TieredPartition) bool { return offloaded(p) && p.RemoteEnd == end })
	c.consume("t", 0, end)
}

// awaitUnreadable waits until a fetch at offset gets KAFKA_STORAGE_ERROR. Until then it must return no records.
func (c *cluster) awaitUnreadable(offset int64) {
	c.t.Helper()
	cl := c.Client(c.t)
	topics, err := c.admin.ListTopics(c.t.Context(), "t")
	target.Must(c.t, err)
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	req.MaxWaitMillis, req.MinBytes, p.FetchOffset, p.PartitionMaxBytes = 500, 1, offset, 1<<20
	req.Topics = []kmsg.FetchRequestTopic{
		{Topic: "t", TopicID: topics["t"].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}},
	}
	target.Eventually(c.t, timeout, func() error {
		resp, err := req.RequestWith(c.t.Context(), cl.Broker(int(topics["t"].Partitions[0].Leader)))
		target.Must(c.t, err)
		got := resp.Topics[0].Partitions[0]
		if len(got.RecordBatches) > 0 {
			c.t.Fatalf("offset %d returned %d bytes", offset, len(got.RecordBatches))
		} else if got.ErrorCode != kerr.KafkaStorageError.Code {
			return fmt.Errorf("offset %d returned error %d", offset, got.ErrorCode)
		}
		return nil
	})
}

func TestUnusableStore(t *testing.T) {
	server := s3.New(t, s3.MinIO)
	at := func(location string) objectstore.Config {
		return objectstore.Config{URL: "s3://" + location, Endpoint: server.Endpoint()}
	}
	t.Run("wrong credentials", func(t *testing.T) { // not parallel: it changes the environment
		right := process.Environment
		process.Environment = append(slices.Clip(right), "AWS_SECRET_ACCESS_KEY=wrong")
		c := start(t, 1, at(s3.Bucket+"/credentials"))
		process.Environment = right
		c.checkLocalService("rejects the credentials")
		c.Nodes[0].Kill(t)
		c.Nodes[0].Start(t)
		c.checkRecovery(200)
	})
	t.Run("missing bucket", func(t *testing.T) {
		t.Parallel()
		c := start(t, 1, at("later"))
		c.checkLocalService("bucket later does not exist")
		target.Must(t, server.CreateBucket(t.Context(), "later"))
		c.checkRecovery(200)
	})
	t.Run("missing directory", func(t *testing.T) {
		t.Parallel()
		dir := filepath.Join(t.TempDir(), "mount")
		c := start(t, 1, objectstore.Config{URL: "file://" + dir})
		c.checkLocalService("create or mount it")
		target.Must(t, os.Mkdir(dir, 0o700))
		c.checkRecovery(200)
	})
	t.Run("empty mount point", func(t *testing.T) {
		t.Parallel()
		dir := filepath.Join(t.TempDir(), "mount")
		target.Must(t, os.Mkdir(dir, 0o700))
		c := start(t, 1, objectstore.Config{URL: "file://" + dir})
		c.createTopic("old", 1, 1, allRemote...)
		target.Must(t, c.produce("old", 1, 0, 10))
		c.await("old", func(p admin.TieredPartition) bool { return p.RemoteEnd == 10 })
		c.Nodes[0].Kill(t)
		target.Must(t, os.Rename(dir, dir+".unmounted"))
		target.Must(t, os.Mkdir(dir, 0o700))
		c.Nodes[0].Start(t)
		c.checkLocalService("has disappeared")
		if keys := c.keys(""); len(keys) > 0 {
			t.Errorf("the broker wrote to the empty directory: %q", keys)
		}
		c.Run(t, 0, "tier claim", "belongs to cluster")
		c.checkRecovery(200)
	})
	t.Run("another cluster's prefix", func(t *testing.T) {
		t.Parallel()
		owner := start(t, 1, at(s3.Bucket+"/shared"))
		owner.awaitKeys(func(n int) bool { return n == 1 })
		second := start(t, 1, at(s3.Bucket+"/shared"))
		second.checkLocalService("belongs to cluster")
		second.Run(t, 1, "tier claim", "not to this one")
		if keys := owner.keys(""); len(keys) != 1 {
			t.Errorf("the second cluster wrote to the prefix: %q", keys)
		}
	})
}

func TestOutage(t *testing.T) {
	t.Parallel()
	server := s3.New(t, s3.MinIO)
	c := start(t, 1, objectstore.Config{URL: "s3://" + s3.Bucket, Endpoint: server.Endpoint()})
	c.createTopic("t", 1, 1, allRemote...)
	target.Must(t, c.produce("t", 1, 0, 200))
	c.await("t", func(p admin.TieredPartition) bool { return offloaded(p) && p.RemoteEnd == 200 })
	server.Kill()
	target.Must(t, c.produce("t", 1, 200, 300))
	c.Nodes[0].Kill(t) // it starts without its manifest
	c.Nodes[0].Start(t)
	target.Must(t, c.produce("t", 1, 300, 400))
	c.awaitFinding("no response from " + server.Endpoint())
	c.awaitUnreadable(0)
	c.consume("t", 200, 400)
	c.wantOffset("t", -2, 0)
	c.wantOffset("t", -4, 200)
	server.Start(t)
	c.checkRecovery(400)
}

func TestVerify_FollowsLeaderChange(t *testing.T) {
	t.Parallel()
	c := start(t, 3, directory(t))
	c.createTopic("t", 1, 3, allRemote...)
	target.Must(t, c.produce("t", 1, 0, 200))
	c.await("t", func(p admin.TieredPartition) bool { return offloaded(p) && p.RemoteEnd == 200 })
	cl := c.Client(t)
	before, err := admin.FindTopic(t.Context(), cl, "t")
	target.Must(t, err)
	c.Nodes[before.Partitions[0].Leader-1].Kill(t)

	report, err := (&tiered.Verifier{Store: c.store}).VerifyLive(t.Context(), cl, before, 0)
	if err != nil || report.End != 200 || len(report.Problems) > 0 {
		t.Errorf("got %+v and the error %v, want 200 intact records", report, err)
	}
}

func TestBadObjects(t *testing.T) {
	t.Parallel()
	store := directory(t)
	c, other := start(t, 1, store), start(t, 1, directory(t))
	c.createTopic("t", 1, 1, allRemote...)
	target.Must(t, c.produce("t", 1, 0, 200))
	c.await("t", func(p admin.TieredPartition) bool { return offloaded(p) && p.RemoteEnd == 200 })
	for _, kind := range []string{".data", ".index", ".manifest"} {
		c.awaitKeys(func(int) bool { return strings.Count(strings.Join(c.keys(""), " "), ".manifest") == 1 })
		keys := c.keys("")
		key := keys[slices.IndexFunc(keys, func(k string) bool { return strings.HasSuffix(k, kind) })]
		file := filepath.Join(strings.TrimPrefix(store.URL, "file://"), key)
		intact, err := os.ReadFile(file)
		target.Must(t, err)
		corrupt := bytes.Clone(intact)
		corrupt[14] ^= 1 // in a data object, the leader epoch, which a batch's own checksum omits
		for condition, damage := range map[string]func() error{
			"is corrupt": func() error { return os.WriteFile(file, corrupt, 0o600) },
			"is missing": func() error { return os.Remove(file) },
		} {
			c.Nodes[0].Kill(t) // empties the cache
			target.Must(t, damage())
			c.Nodes[0].Start(t)
			c.awaitUnreadable(0)
			c.awaitFinding(key + " " + condition)
			c.Run(t, 10, "tier verify", key, condition)
			if kind != ".manifest" {
				other.Run(t, 10, "tier restore --from "+store.URL, key, condition, "--allow-missing")
				c.consume("t", 190, 200)
			}
			target.Must(t, os.WriteFile(file, intact, 0o600))
			c.checkRecoveryAfterRead()
		}
	}
	if keys := other.keys(""); len(keys) != 1 {
		t.Errorf("the failed restores left %q", keys)
	}
}

func (c *cluster) checkRecoveryAfterRead() {
	c.t.Helper()
	c.consume("t", 0, 200)
	c.await("t", offloaded)
}

// TestStores checks that all stores behave as core/log/tier expects.
func TestStores(t *testing.T) {
	t.Parallel()
	configs := map[string]objectstore.Config{"directory": directory(t)}
	for _, implementation := range implementations() {
		endpoint := s3.New(t, implementation).Endpoint()
		configs[implementation] = objectstore.Config{URL: "s3://" + s3.Bucket + "/a b/c", Endpoint: endpoint}
	}
	for name, config := range configs {
		store, err := objectstore.Open(config)
		target.Must(t, err)
		ctx, buf := t.Context(), make([]byte, 8)
		want := func(what string, got, want any, err error) {
			t.Helper()
			if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%s: %s: %v, %v; expected %v", name, what, got, err, want)
			}
		}
		for _, key := range []string{"t/1/c", "t/1/a", "t/1/b", "t/10/a"} {
			// SeaweedFS stalls some writes for about 15 s after it has started.
			target.Eventually(t, timeout, func() error {
				return store.Put(ctx, key, []byte("0123456789"), objectstore.PutOptions{})
			})
		}
		target.Must(t, store.Put(ctx, "t/1/a", []byte("other"), objectstore.PutOptions{IfAbsent: true}))
		for offset, text := range map[int64]string{0: "01234567", 7: "789", 10: ""} {
			n, err := store.Get(ctx, "t/1/a", offset, buf)
			want("get", string(buf[:n]), text, err)
		}
		_, err = store.Get(ctx, "t/1/d", 0, buf)
		want("get of a missing object", errors.Is(err, objectstore.ErrNotFound), true, nil)
		list, err := store.List(ctx, "t/1/", "", 2)
		want("first page", list, []event.ObjectInfo{{Key: "t/1/a", Size: 10}, {Key: "t/1/b", Size: 10}}, err)
		list, err = store.List(ctx, "t/1/", "t/1/b0", 2)
		want("second page", list, []event.ObjectInfo{{Key: "t/1/c", Size: 10}}, err)
		dirs, err := store.Directories(ctx, "t/")
		want("directories", dirs, []string{"1", "10"}, err)
		target.Must(t, store.Delete(ctx, []string{"t/1/a", "t/1/b", "t/1/c", "t/1/d"}))
		list, err = store.List(ctx, "t/", "", 1)
		want("after deletion", list, []event.ObjectInfo{{Key: "t/10/a", Size: 10}}, err)
	}
}
