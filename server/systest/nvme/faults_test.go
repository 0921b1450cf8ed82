package nvme

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// A standalone broker has five disks. While no client writes, two are unplugged and two get media errors.
func TestFailedDisks(t *testing.T) { forEachKernel(t, failDisks) }

func failDisks(t *testing.T, series string) {
	kinds := []string{"ext4", "ext4", "xfs", "ext4", "xfs"}
	g := boot(t, series, 4096, 512, 4096, 4096, 512)
	var dirs []string
	for i, kind := range kinds {
		g.format(t, kind, fmt.Sprint("$D", i), fmt.Sprint("/mnt/", i))
		dirs = append(dirs, fmt.Sprintf("/mnt/%d/data", i))
	}
	g.serve(t, "--shards 5 --data "+strings.Join(dirs, ","))
	l := newLedger(t, g.address, ledger.Config{Topic: "t", Partitions: 5, Clients: 1, Window: 1, Filler: 1200})
	target.Must(t, l.Send(target.Deadline(t, timeout), 3, 0, 1, 2, 3, 4))
	status := func() process.Result { return process.Run(t, timeout, highwater, "cluster", "status", "-b", g.address) }
	target.Eventually(t, timeout, func() error { // A slow guest can exceed the command's own deadlines.
		r := status()
		return target.Expect(r.Code == 0, "before the faults: %+v", r)
	})

	working := partitionIn(t, g, dirs[0])
	g.unplug(t, 1)
	g.unplug(t, 2)
	g.failMedia(t, 3)
	g.failMedia(t, 4)
	target.Eventually(t, timeout, func() error {
		r := status()
		for _, dir := range dirs[1:] {
			if r.Code != 10 || !strings.Contains(r.Stdout, dir) {
				return fmt.Errorf("cluster status does not report %s: %+v", dir, r)
			}
		}
		return nil
	})
	for _, dir := range dirs[1:] {
		checkDoctorBlamesDisk(t, g, dir)
	}

	target.Must(t, l.Send(target.Deadline(t, timeout), 3, working))

	g.run(t, "wget -qO- http://127.0.0.1:9644/readyz")
	g.failMedia(t, 0)
	g.run(t, "while wget -qO /dev/null http://127.0.0.1:9644/readyz; do sleep 0.5; done; kill -0 $broker")
	g.stop()

	// The disks work again on the host, and must have every acknowledged record.
	for i := range dirs {
		dirs[i] = filepath.Join(g.dir, dirs[i])
		t.Cleanup(target.Value(mount(t, g.image(i), filepath.Dir(dirs[i]))))
	}
	b := process.New(t, highwater, strings.Join(dirs, ","), "--shards", "5",
		"--config", process.ConfigFile(t, settings...))
	acked := target.Value(l.Fork(b.Address, 1))
	defer acked.Close()
	target.Must(t, checkRecovery(t, b, acked))
}

// partitionIn returns a partition in a data directory. It asks the broker, because a partition has no files of its own
// while its records are only in the journal.
func partitionIn(t *testing.T, g *guest, dir string) int {
	t.Helper()
	cl := target.Value(kgo.NewClient(kgo.SeedBrokers(g.address), kgo.RequestTimeoutOverhead(10*time.Minute)))
	defer cl.Close()
	dirs, err := kadm.NewClient(cl).DescribeBrokerLogDirs(target.Deadline(t, timeout), 1, nil)
	target.Must(t, err)
	partitions := dirs[dir].Topics.Sorted()
	if len(partitions) == 0 {
		t.Fatalf("%s has no partition: %+v", dir, dirs)
	}
	return int(partitions[0].Partition)
}

func checkDoctorBlamesDisk(t *testing.T, g *guest, dir string) {
	t.Helper()
	out := g.run(t, "highwater doctor --data %s --output json 2>/dev/null; [ $? = 10 ]", dir)
	var report struct {
		Checks []struct{ Subject, Verdict, Detail, Remedy string }
	}
	target.Must(t, json.Unmarshal([]byte(out), &report))
	for _, c := range report.Checks {
		if c.Subject != dir || c.Verdict != "failure" {
			continue
		}
		t.Logf("doctor: %s. %s", c.Detail, c.Remedy)
		if !strings.Contains(c.Remedy, "replace it") {
			t.Errorf("%s: the remedy does not point to the disk", dir)
		}
		return
	}
	t.Errorf("doctor finds no failure of %s:\n%s", dir, out)
}
