package availability

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var hostileDuration = flag.Duration("duration", 5*time.Minute, "how long TestHostileLoads runs its loads")

// The default budget is 60% of the cgroup's limit.
const (
	cgroupLimit   = 850 << 20
	hostileBudget = cgroupLimit / 100 * 60
)

// memoryCgroup makes a cgroup of version 1 or 2 with a memory limit and no swap, and removes it when the test ends. It
// returns "" if the host does not allow that.
func memoryCgroup(t *testing.T, limit int64) (dir string) {
	own, _ := os.ReadFile("/proc/self/cgroup") // without it, there are no cgroups
	write := func(file string, value int64) error {
		f, err := os.OpenFile(filepath.Join(dir, file), os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = f.WriteString(strconv.FormatInt(value, 10))
		return err
	}
	for line := range strings.Lines(string(own)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // see cgroups(7)
		if len(fields) < 3 || fields[1] != "" && fields[1] != "memory" {
			continue
		}
		// In version 2, a cgroup with processes cannot give its children a controller, so a sibling is tried too.
		for _, parent := range []string{fields[2], filepath.Dir(fields[2])} {
			var err error
			//nolint:usetesting // A directory in this file system is a cgroup.
			dir, err = os.MkdirTemp(filepath.Join("/sys/fs/cgroup", fields[1], parent), "highwater-test-")
			if err != nil {
				continue
			}
			if write("memory.limit_in_bytes", limit) != nil && write("memory.max", limit) != nil {
				target.Must(t, os.Remove(dir))
				continue
			}
			_ = write("memory.memsw.limit_in_bytes", limit) // these two exist only with swap accounting
			_ = write("memory.swap.max", 0)
			t.Cleanup(func() { target.Eventually(t, time.Minute, func() error { return os.Remove(dir) }) })
			return dir
		}
	}
	return ""
}

// startLimited starts a broker with the default budget in a cgroup, or else with the same budget and no hard limit.
func startLimited(t *testing.T) *securedCluster {
	cgroup := memoryCgroup(t, cgroupLimit)
	if cgroup == "" {
		t.Log("cannot make a memory cgroup, which needs root: only resident memory is measured")
		return startSecured(t, highwater, fmt.Sprint("memory.max.bytes=", hostileBudget))
	}
	t.Logf("the broker runs in %s, with a limit of %d MiB", cgroup, cgroupLimit>>20)
	wrapper := filepath.Join(t.TempDir(), "highwater")
	script := fmt.Sprintf("#!/bin/sh\necho $$ >'%s/cgroup.procs' && exec '%s' \"$@\"\n", cgroup, highwater)
	target.Must(t, os.WriteFile(wrapper, []byte(script), 0o700))
	return startSecured(t, wrapper)
}

// Under every hostile load at once, the broker stays within a tenth of its budget and serves a well-behaved tenant.
func TestHostileLoads(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "runs for minutes")
	c := startLimited(t)
	wellBehaved := newTenant(t, c)
	loads, pools := poolLoads(t, c, 800)
	c.addTenant(t, "reader", 1, memoryLargeTopicConfig)
	c.addTenant(t, "browser", 1)
	browser := memoryHTTPUser{URL: "http://" + c.http, Name: "browser", Password: poolPassword}
	startLoads(t, append(loads,
		func(ctx context.Context) { stalledReadersLoad(ctx, t, c.Cluster, "reader", 60, asUser("reader")) },
		func(ctx context.Context) {
			expandingRecordLoad(ctx, t, c.Cluster, "browser", browser, asUser("browser"))
		},
	)...)

	for end := time.Now().Add(*hostileDuration); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		if err := wellBehaved.round(t.Context()); err != nil {
			t.Errorf("round %d: %v", wellBehaved.rounds, err)
		}
		if c.Brokers[0].Exited() {
			t.Fatal("the broker has exited")
		}
	}
	c.awaitFullPools(t, pools...)
	_, peak := process.Memory(t, c.Nodes[0].PID())
	t.Logf("peak resident memory: %d of %d MiB; slowest of %d rounds: %v", peak>>20, hostileBudget>>20,
		wellBehaved.rounds, wellBehaved.slowest)
	if peak > hostileBudget*11/10 {
		t.Error("the broker exceeded its budget by more than a tenth")
	}
}
