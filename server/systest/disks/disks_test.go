package disks

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// startOnPairs starts three brokers on two of dirs each.
func startOnPairs(t *testing.T, dirs []string) *cluster {
	return start(t, []string{dirs[0] + "," + dirs[1], dirs[2] + "," + dirs[3], dirs[4] + "," + dirs[5]})
}

// awaitHalfOffline waits until broker 1 is offline for three partitions of topic and in sync for the other three.
func (c *cluster) awaitHalfOffline(topic string) {
	c.Helper()
	target.Eventually(c, timeout, func() error {
		parts, err := ledger.Replicas(target.Deadline(c, timeout), topic, c.Brokers[1].Address)
		offline, inSync := 0, 0
		for _, p := range parts {
			if slices.Contains(p.ISR, 1) {
				inSync++
			} else if slices.Contains(p.OfflineReplicas, 1) && p.Leader > 1 {
				offline++
			}
		}
		if offline != 3 || inSync != 3 {
			return errors.Join(err, fmt.Errorf("want broker 1 in 3 ISRs and offline for the rest, got %+v", parts))
		}
		return nil
	})
	c.await("cluster log-dirs", 10, "offline")
	c.await("cluster status", 10, "broker 1 has replicas on a failed or missing disk")
	c.verify()
}

// A block device starts to return errors under a running broker, and is then replaced.
func TestFailedDisk(t *testing.T) {
	t.Parallel()
	for failing, name := range []string{"with the metadata log", "with a shard only"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			disk, dirs := device.New(t, "ext4"), process.DataDirs(t, 6)
			dirs[failing] = filepath.Join(disk.Dir, "data")
			c := startOnPairs(t, dirs)
			b := c.Brokers[0]
			disk.LosePower(device.RandomLoss(rand.New(rand.NewPCG(1, 1))))
			disk.Release()
			c.awaitHalfOffline("load")
			c.await("topic create later --partitions 6", 0, "")
			// The new replicas avoid the failed disk, so all of them are in sync.
			target.Must(c, ledger.AwaitReplicas(target.Deadline(c, timeout), "later", c.Addresses()...))

			b.Stop(t)
			dirs[failing] = t.TempDir()
			b.Data = dirs[0] + "," + dirs[1]
			c.await("storage replace "+dirs[failing], 0, "")
			b.Start(t)
			c.awaitHealthy()
			c.await("cluster log-dirs", 0, dirs[failing])
			c.await("cluster reassign load=1 --wait 1m", 0, "") // only the refilled replicas remain
			c.verify()
		})
	}
}

func TestMissingAndSwappedDisks(t *testing.T) {
	t.Parallel()
	dirs := process.DataDirs(t, 6)
	c := startOnPairs(t, dirs)
	b := c.Brokers[0]
	c.await("topic create single --partitions 6 --replication-factor 1", 0, "")
	c.await("cluster reassign single=1 --wait 1m", 0, "")
	for _, dir := range []string{dirs[1], dirs[0]} {
		b.Kill(t)
		target.Must(c, os.Rename(dir, dir+".unmounted"))
		b.Start(t)
		c.expectOutput(b, "Mount its disk")
		c.awaitHalfOffline("load")
		c.await("cluster status", 10, "3 of 12 partitions have no leader")
		b.Stop(t)
		target.Must(c, os.RemoveAll(dir))
		target.Must(c, os.Rename(dir+".unmounted", dir))
		b.Start(t)
		c.awaitHealthy() // the sole replicas lead again
	}

	b.Kill(t)
	c.Brokers[1].Kill(t)
	c.await("log verify "+dirs[3], 0, "")
	b.Data = dirs[1] + "," + dirs[3]
	c.expectRefusal(b, "belongs to broker 2, but this is broker 1")
	b.Data = dirs[1] + "," + dirs[0] // its own disks may change places
	b.Start(t)
	c.Brokers[1].Start(t)
	c.awaitHealthy()
}

// A broker starts while its only disk is not mounted, and then with the disk again.
func TestOnlyDiskNotMounted(t *testing.T) {
	t.Parallel()
	c := start(t, process.DataDirs(t, 3))
	b := c.Brokers[0]
	c.await("topic create single --partitions 1 --replication-factor 1", 0, "")
	c.await("cluster reassign single=1 --wait 1m", 0, "")
	single, err := ledger.New(ledger.Config{
		Address: c.Bootstrap(), Topic: "single", Partitions: 1, Clients: 1, Window: 1,
	})
	target.Must(c, err)
	defer single.Close()
	target.Must(c, single.Send(target.Deadline(c, timeout), 10, 0))

	b.Stop(t)
	target.Must(c, os.Rename(b.Data, b.Data+".unmounted"))
	b.Start(t)
	c.expectOutput(b, "mount the disk")
	target.Must(c, ledger.AwaitReplicas(target.Deadline(c, timeout), "load", b.Address))
	b.Stop(t)
	target.Must(c, os.RemoveAll(b.Data))
	target.Must(c, os.Rename(b.Data+".unmounted", b.Data))
	b.Start(t)
	c.expectOutput(b, "--unclean-leader")
	c.await("cluster status", 10, "1 of 7 partitions have no leader")
	c.await("cluster elect single --unclean-leader 1", 0, "")
	c.awaitHealthy()
	if v, err := single.Check(target.Deadline(c, timeout)); err != nil || !v.OK() || v.Read != 10 {
		t.Errorf("got %v and error %v, want the 10 records", v, err)
	}
	c.await("cluster reassign load=1 --wait 1m", 0, "")
	c.verify()
}

// The broker has the only replicas, so the load survives only if it keeps its shards and their leadership.
func TestCorruptMetadataLog(t *testing.T) {
	t.Parallel()
	c := start(t, process.DataDirs(t, 3))
	b := c.Brokers[0]
	c.await("cluster reassign load=1 --wait 1m", 0, "")
	for _, pattern := range []string{"topics/*/*.log", "hard-state", "journal/*"} {
		b.Stop(t)
		paths, err := filepath.Glob(filepath.Join(b.Data, "home", pattern))
		target.Must(c, err)
		for _, path := range paths {
			target.Must(c, os.WriteFile(path, slices.Repeat([]byte{0xa5}, 8192), 0o600))
		}
		b.Start(t)
		c.expectOutput(b, "set a copy of the metadata log aside")
		c.awaitHealthy()
	}
}
