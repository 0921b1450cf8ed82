package disks

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// writeWithLeaderAcks writes 5,000 numbered records a second to topic with acks=1. The returned function ends that,
// and fails the test if an acknowledged record is missing.
func (c *cluster) writeWithLeaderAcks(topic string) (check func()) {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...), kgo.RequiredAcks(kgo.LeaderAck()),
		kgo.DisableIdempotentWrite(), kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.MaxBufferedRecords(1<<20))
	target.Must(c, err)
	c.Cleanup(cl.Close)
	writing, stop := context.WithCancel(c.Context())
	var writer sync.WaitGroup
	unread, began := map[string]bool{}, time.Now()
	onResult := func(r *kgo.Record, err error) { // The client calls it for one record at a time.
		if err == nil {
			unread[string(r.Value)] = true
		}
	}
	sent := 0
	writer.Go(func() {
		for ; writing.Err() == nil; sent++ {
			time.Sleep(time.Until(began.Add(time.Duration(sent) * time.Second / 5000)))
			cl.Produce(c.Context(), &kgo.Record{Topic: topic, Value: []byte(strconv.Itoa(sent))}, onResult)
		}
	})
	return func() {
		c.Helper()
		stop()
		writer.Wait()
		target.Must(c, cl.Flush(target.Deadline(c, timeout)))
		if len(unread) != sent {
			c.Errorf("got %d acknowledgements, want %d", len(unread), sent)
		}
		c.Logf("%d records were acknowledged in %s", len(unread), time.Since(began))
		reader, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...), kgo.ConsumeTopics(topic))
		target.Must(c, err)
		defer reader.Close()
		for ctx := target.Deadline(c, timeout); len(unread) > 0 && ctx.Err() == nil; {
			reader.PollFetches(ctx).EachRecord(func(r *kgo.Record) { delete(unread, string(r.Value)) })
		}
		if len(unread) > 0 {
			c.Errorf("%d of %d acknowledged records are lost, want none", len(unread), sent)
		}
	}
}

// A rolling restart, preferred elections, 32 moves of a leader between disks and a reassignment lose no record that was
// acknowledged with acks=1.
func TestPlannedChanges_KeepLeaderAcks(t *testing.T) {
	t.Parallel()
	dirs := process.DataDirs(t, 6)
	c := startOnPairs(t, dirs)
	reassign := func(to string) {
		c.await(fmt.Sprintf("cluster reassign a:0=%s a:1=%[1]s a:2=%[1]s a:3=%[1]s --wait 1m", to), 0, "")
	}
	emptyDisk := func(dir string) {
		target.Must(c, c.cordon(dir))
		target.Eventually(c, timeout, func() error {
			c.await("cluster log-dirs balance --broker 1 --execute", 0, "")
			if counts := c.replicasByDir(); counts[slices.Index(dirs, dir)] > 0 {
				return fmt.Errorf("the directories have %v replicas, want none in %s", counts, dir)
			}
			return nil
		})
	}
	c.await("topic create a --partitions 4", 0, "")
	reassign("1,2,3")
	emptyDisk(dirs[1])

	check := c.writeWithLeaderAcks("a")
	for _, b := range c.Brokers {
		c.verify()
		b.Stop(t)
		b.Start(t)
		c.awaitHealthy()
	}
	c.await("cluster elect", 0, "")
	for i := range 8 {
		emptyDisk(dirs[i%2])
	}
	reassign("2,3")
	check()
}

// A leader below its minimum ISR stops, and the follower that lacks its records returns first. Each broker leads
// once, because the active controller learns of its own writes without a heartbeat.
func TestPlannedChanges_AwaitAStoppedLeader(t *testing.T) {
	t.Parallel()
	c := &cluster{T: t, Cluster: target.Start(t, highwater, target.Options{
		Data: process.DataDirs(t, 3), Args: []string{"--shards", "1"},
		Properties: []string{"journal.bytes=67108864", "log.reserve.bytes=0"},
	})}
	for i, leader := range c.Brokers {
		topic, follower, third := fmt.Sprint("t", i), c.Brokers[(i+1)%3], c.Brokers[(i+2)%3]
		c.await("cluster status", 0, "")
		c.await("topic create "+topic+" --partitions 1 --replication-factor 2", 0, "")
		c.await(fmt.Sprintf("cluster reassign %s:0=%d,%d --wait 1m", topic, i+1, (i+1)%3+1), 0, "")
		follower.Stop(t)
		cl := c.Client(t, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		record := &kgo.Record{Topic: topic, Value: []byte("kept")}
		target.Must(c, cl.ProduceSync(target.Deadline(c, timeout), record).FirstErr())
		leader.Stop(t)
		follower.Start(t)
		c.await("cluster elect "+topic, 1, fmt.Sprintf("Start broker %d:", i+1))
		leader.Start(t)
		c.await("consume "+topic+" -b "+third.Address, 0, "kept")
	}
}

// Commands whose moves have all ended still fail if their goal does not hold.
func TestCommands_CheckTheirGoals(t *testing.T) {
	t.Parallel()
	dirs := process.DataDirs(t, 6)
	c := &cluster{T: t, Cluster: target.Start(t, highwater, target.Options{
		Data: []string{dirs[0] + "," + dirs[1], dirs[2] + "," + dirs[3], dirs[4] + "," + dirs[5]},
		Args: []string{"--shards", "2"}, Properties: []string{"journal.bytes=67108864", "log.reserve.bytes=0"},
	})}
	c.await("cluster status", 0, "")
	plan := filepath.Join(t.TempDir(), "plan.json")
	target.Must(c, os.WriteFile(plan, []byte(c.await("cluster rebalance --exclude 3 --output json", 0, "")), 0o600))
	c.await("topic create later --partitions 12 --replication-factor 1", 0, "")
	c.await("cluster rebalance --execute --plan "+plan, 1, "brokers [3] still have replicas of 4 partition(s)")

	full := slices.IndexFunc(c.replicasByDir(), func(n int) bool { return n > 0 })
	target.Must(c, c.cordon(dirs[full]))
	c.await("cluster log-dirs balance --broker 1 --execute", 10, "remain in cordoned directories")

	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...))
	target.Must(c, err)
	defer cl.Close()
	canceled := []admin.Assignment{{Topic: "later", Replicas: []int32{1, 2}}}
	err = admin.CheckReassigned(target.Deadline(c, timeout), cl, canceled)
	if err == nil || !strings.Contains(err.Error(), "later-0") {
		t.Errorf("got error %v for a move that has not happened, want one that names later-0", err)
	}
}
