package disks

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// replicasByDir returns the number of replicas in each directory of broker 1.
func (c *cluster) replicasByDir() (counts []int) {
	c.Helper()
	var report struct {
		Dirs []struct{ Broker, Replicas int }
	}
	target.Must(c, json.Unmarshal([]byte(c.await("cluster log-dirs --output json", 0, "")), &report))
	for _, d := range report.Dirs {
		if d.Broker == 1 {
			counts = append(counts, d.Replicas)
		}
	}
	return counts
}

func (c *cluster) awaitReplicasByDir(want ...int) {
	c.Helper()
	target.Eventually(c, timeout, func() error {
		if got := c.replicasByDir(); !slices.Equal(got, want) {
			return fmt.Errorf("the directories of broker 1 have %v replicas, want %v", got, want)
		}
		return nil
	})
}

// awaitEvenReplicas waits until broker 1 has total replicas, and returns their numbers by directory. It fails if one of
// the given directories has more than a quarter and one above the least, within which the topic's ID decides.
func (c *cluster) awaitEvenReplicas(total int, dirs ...int) (counts []int) {
	c.Helper()
	target.Eventually(c, timeout, func() error {
		counts = c.replicasByDir()
		sum := 0
		for _, n := range counts {
			sum += n
		}
		if sum != total {
			return fmt.Errorf("the directories of broker 1 have %v replicas, want %d in all", counts, total)
		}
		return nil
	})
	least, most := total, 0
	for _, dir := range dirs {
		least, most = min(least, counts[dir]), max(most, counts[dir])
	}
	if most > least+least/4+1 {
		c.Errorf("the directories of broker 1 have %v replicas, want about as many in each of %v", counts, dirs)
	}
	return counts
}

// cordon sets cordoned.log.dirs of broker 1.
func (c *cluster) cordon(value string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addresses()...))
	target.Must(c, err)
	defer cl.Close()
	change := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: "cordoned.log.dirs", Value: &value}}
	results, err := kadm.NewClient(cl).AlterBrokerConfigs(target.Deadline(c, timeout), change, 1)
	target.Must(c, err)
	return results[0].Err
}

// fill writes ten records to each of the partitions of topic, and returns a function that checks them.
func (c *cluster) fill(topic string, partitions int) (check func()) {
	l, err := ledger.New(ledger.Config{
		Address: c.Bootstrap(), Topic: topic, Partitions: partitions, Clients: 1, Window: 1,
	})
	target.Must(c, err)
	c.Cleanup(l.Close)
	for p := range partitions {
		target.Must(c, l.Send(target.Deadline(c, timeout), 10, p))
	}
	return func() {
		c.Helper()
		if v, err := l.Check(target.Deadline(c, timeout)); err != nil || !v.OK() || v.Read != 10*partitions {
			c.Fatalf("topic %s: got %v and error %v, want %d records", topic, v, err, 10*partitions)
		}
	}
}

// A single broker spreads new partitions over an added disk as Kafka does, and refuses to give it up.
func TestAddedDisk_SingleBroker(t *testing.T) {
	t.Parallel()
	dirs := process.DataDirs(t, 3)
	c := &cluster{T: t, Cluster: target.Start(t, highwater, target.Options{
		Data: []string{dirs[0] + "," + dirs[1]}, Args: []string{"--shards", "2"},
		Properties: []string{"journal.bytes=67108864", "log.reserve.bytes=0"},
	})}
	b := c.Brokers[0]
	c.await("topic create old --partitions 4", 0, "")
	checkOld := c.fill("old", 4)
	b.Kill(t)
	b.Data = strings.Join(dirs, ",")
	b.Start(t)
	c.await("topic create new --partitions 12", 0, "")
	before := c.awaitEvenReplicas(16, 0, 1, 2)
	checkNew := c.fill("new", 12)

	b.Kill(t)
	b.Data = dirs[0] + "," + dirs[1]
	c.expectRefusal(b, "Start with num.shards=3 or more, and list all its directories")
	b.Data = strings.Join(dirs, ",")
	text := "journal.bytes=67108864\nlog.reserve.bytes=0\ncordoned.log.dirs=" + dirs[1] + "/"
	config := process.ConfigFile(t, text)
	b.AddArgs("--config", config)
	b.Start(t)
	checkOld()
	checkNew()
	c.await("topic create later --partitions 3", 0, "")
	if after := c.awaitEvenReplicas(19, 0, 2); after[1] != before[1] {
		t.Errorf("the cordoned directory has %d replicas, and had %d", after[1], before[1])
	}
}

// A member under load gains a disk and then cores, fills them, and empties a cordoned disk.
func TestAddedDisk_Member(t *testing.T) {
	t.Parallel()
	dirs := process.DataDirs(t, 7)
	c := startOnPairs(t, dirs)
	b := c.Brokers[0]
	b.Kill(t)
	b.Data += "," + dirs[6]
	b.Start(t)
	c.awaitHealthy()
	c.awaitReplicasByDir(3, 3, 0)
	c.await("cluster log-dirs balance --broker 1 --execute", 0, "2 of 2")
	c.awaitReplicasByDir(2, 2, 2)

	b.Stop(t)
	b.AddArgs("--shards", "6")
	b.Start(t)
	c.awaitHealthy()
	if c.cordon("/missing") == nil {
		t.Error("a directory that the broker does not have was cordoned")
	}
	target.Must(c, c.cordon(dirs[0]))
	c.await("cluster log-dirs", 0, "cordoned")
	c.await("topic create later --partitions 6", 0, "")
	if counts := c.awaitEvenReplicas(12, 1, 2); counts[0] != 2 {
		t.Errorf("the cordoned directory has %d replicas, and had 2", counts[0])
	}
	checkLater := c.fill("later", 6)
	c.await("cluster log-dirs balance --broker 1 --execute", 0, "")
	if counts := c.replicasByDir(); counts[0] != 0 {
		t.Errorf("the directories have %v replicas, want none in the cordoned one", counts)
	}

	c.await("cluster reassign load=1 --wait 1m", 0, "") // only the moved replicas remain
	c.await("cluster reassign later=1 --wait 1m", 0, "")
	target.Must(c, c.cordon("*"))
	c.await("topic create refused", 1, "cordoned")
	b.Kill(t)
	b.Start(t)
	c.verify()
	checkLater()
}

// A member rebuilds a shard whose journal was deleted, but not while that has the only copy of a partition.
func TestDeletedJournal(t *testing.T) {
	t.Parallel()
	c := start(t, process.DataDirs(t, 3))
	b := c.Brokers[0]
	journal := filepath.Join(b.Data, "shard-1", "journal")
	b.Kill(t)
	target.Must(c, os.Remove(filepath.Join(journal, "00000000")))
	b.Launch(t)
	c.expectOutput(b, "deleted the damaged store of a rebuilt shard")
	c.awaitHealthy()

	c.await("topic create single --partitions 2 --replication-factor 1", 0, "")
	c.await("cluster reassign single=1 --wait 1m", 0, "")
	checkSingle := c.fill("single", 2)
	b.Kill(t)
	target.Must(c, os.Rename(journal, b.Data+".journal"))
	b.Start(t)
	c.await("cluster status", 10, "storage replace DIR --shard N")
	c.verify()
	b.Stop(t)
	target.Must(c, os.Rename(b.Data+".journal", journal))
	b.Start(t)
	c.awaitHealthy()
	checkSingle()

	b.Kill(t)
	target.Must(c, os.RemoveAll(journal))
	c.await("storage replace "+b.Data+" --shard 1", 0, "shard-1.damaged")
	b.Start(t)
	c.await("cluster status", 10, "1 of 8 partitions have no leader")
	c.await("cluster reassign load=1 --wait 1m", 0, "") // only the rebuilt replicas remain
	c.verify()
}

// swap exchanges two files or directories.
func (c *cluster) swap(a, b string) {
	c.Helper()
	target.Must(c, errors.Join(os.Rename(a, a+".swap"), os.Rename(b, a), os.Rename(a+".swap", b)))
}

// A member refuses shards and partitions that are not in their places, and deletes none of them.
func TestMisplacedDirectories(t *testing.T) {
	t.Parallel()
	c := start(t, process.DataDirs(t, 3))
	c.await("topic create single --partitions 2 --replication-factor 1", 0, "")
	c.await("cluster reassign single=1 --wait 1m", 0, "")
	checkSingle := c.fill("single", 2)
	b, other := c.Brokers[0], c.Brokers[1]
	shard0, shard1 := filepath.Join(b.Data, "shard-0"), filepath.Join(b.Data, "shard-1")
	b.Stop(t)
	c.await("log verify "+b.Data, 0, "")

	partitions, err := filepath.Glob(filepath.Join(shard0, "topics", "*-*"))
	target.Must(c, err)
	moved := filepath.Join(shard1, "topics", filepath.Base(partitions[0]))
	target.Must(c, os.Rename(partitions[0], moved))
	c.await("log verify "+b.Data, 10, "Move its directory back")
	c.expectRefusal(b, "Move its directory back")
	target.Must(c, os.Rename(moved, partitions[0]))

	c.swap(filepath.Join(shard0, "topics"), filepath.Join(shard1, "topics"))
	c.expectRefusal(b, "its segments belong to directory")
	c.swap(filepath.Join(shard0, "topics"), filepath.Join(shard1, "topics"))

	other.Stop(t)
	foreign := filepath.Join(other.Data, "shard-1")
	c.swap(shard1, foreign)
	c.await("log verify "+b.Data, 10, "shard-1 belongs to another data directory")
	c.swap(shard1, foreign)
	other.Start(t)

	c.swap(shard0, shard1)
	c.await("log verify "+b.Data, 10, "shard directories were swapped")
	c.expectRefusal(b, "belongs to another data directory")
	c.swap(shard0, shard1)
	b.Start(t)
	c.awaitHealthy()
	checkSingle()
}

// A member does not rebuild a damaged shard that is another broker's, since that would delete its segments.
func TestDamagedForeignShard(t *testing.T) {
	t.Parallel()
	c := start(t, process.DataDirs(t, 3))
	b, other := c.Brokers[0], c.Brokers[1]
	shard := filepath.Join(b.Data, "shard-1")
	b.Kill(t)
	other.Stop(t)
	target.Must(c, os.Rename(shard, b.Data+".shard"))
	target.Must(c, os.Mkdir(shard, 0o700))
	source := filepath.Join(other.Data, "shard-1")
	hard, err := os.ReadFile(filepath.Join(source, "hard-state"))
	target.Must(c, err)
	target.Must(c, os.WriteFile(filepath.Join(shard, "hard-state"), hard, 0o600))
	target.Must(c, os.CopyFS(filepath.Join(shard, "topics"), os.DirFS(filepath.Join(source, "topics"))))
	other.Start(t)
	b.Launch(t)
	c.expectOutput(b, "belongs to another shard or broker")
	b.EnsureKilled()
	_, err = os.Stat(filepath.Join(shard, "topics", "identity"))
	target.Must(c, err)
}
