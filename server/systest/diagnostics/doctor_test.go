package diagnostics

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/server/diagnostics/doctor"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// runDoctor returns the results by check. It verifies that problems have remedies, and determine the exit code.
func runDoctor(t *testing.T, args ...string) map[string]doctor.Result {
	t.Helper()
	r := process.Run(t, timeout, highwater, append([]string{"doctor", "--output", "json"}, args...)...)
	results, code := map[string]doctor.Result{}, 0
	for _, check := range decode[struct{ Checks []doctor.Result }](t, r.Stdout).Checks {
		results[check.Check] = check
		problem := check.Verdict == doctor.Failure || check.Verdict == doctor.Warning
		if problem != (check.Remedy != "") || check.Detail == "" {
			t.Errorf("%+v: want a detail, and a remedy exactly for a problem", check)
		}
		if check.Verdict == doctor.Failure || problem && args[len(args)-1] == "--strict" {
			code = 10
		}
	}
	if r.Code != code || len(results) != 12 {
		t.Errorf("exit code %d with %d checks, want %d and 12:\n%s%s", r.Code, len(results), code, r.Stdout, r.Stderr)
	}
	return results
}

func wantResult(t *testing.T, r doctor.Result, verdict doctor.Verdict, detail string) {
	t.Helper()
	if r.Verdict != verdict || !strings.Contains(r.Detail, detail) {
		t.Errorf("got %+v, want %s with %q", r, verdict, detail)
	}
}

func TestDoctor_Directories(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	results := runDoctor(t, "--data", filepath.Join(dir, "new", "data"), "--timeout", "1m", "--strict")
	wantResult(t, results["directory"], doctor.OK, "would be created in "+dir)
	if r := results["flush-latency"]; !strings.Contains(r.Detail, "median") {
		t.Errorf("got %+v, want a measurement", r)
	}
	if entries := target.Value(os.ReadDir(dir)); len(entries) > 0 {
		t.Errorf("the command has left %v behind", entries)
	}

	results = runDoctor(t, "--data", filepath.Dir(writeFile(t, "not broker data")))
	wantResult(t, results["directory"], doctor.Failure, "no broker data")
	wantResult(t, results["flush-latency"], doctor.Skipped, "directory")
	var memory unix.Statfs_t
	if unix.Statfs("/dev/shm", &memory) == nil && memory.Type == unix.TMPFS_MAGIC {
		wantResult(t, runDoctor(t, "--data", "/dev/shm/highwater-doctor")["file-system"], doctor.Failure, "in memory")
	}
	results = runDoctor(t, "--config", writeFile(t, "log.dirs="+dir, "memory.max.bytes=100TiB"))
	wantResult(t, results["memory"], doctor.Failure, "exceeds")
	if r := process.Run(t, timeout, highwater, "doctor", "--config", writeFile(t, "num.shards=many")); r.Code != 2 {
		t.Errorf("exit code %d for an invalid configuration, want 2: %s", r.Code, r.Stderr)
	}
}

func TestDoctor_BesideBroker(t *testing.T) {
	t.Parallel()
	c := target.Highwater(t, highwater, 1, small...)
	b, client := c.Brokers[0], c.Client(t, kgo.AllowAutoTopicCreation())
	produce := func() {
		target.Must(t, client.ProduceSync(target.Deadline(t, timeout), &kgo.Record{Topic: "t"}).FirstErr())
	}
	snapshot := func() string {
		return fmt.Sprintf("%v %x %x", target.Value(os.ReadDir(b.Data)),
			target.Value(os.ReadFile(filepath.Join(b.Data, "probe"))),
			target.Value(os.ReadFile(filepath.Join(b.Data, "lock"))))
	}
	produce()
	before := snapshot()
	target.Must(t, unix.Prlimit(b.PID(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 900, Max: 900}, nil))
	results := runDoctor(t, "--data", b.Data, "--timeout", "1m")
	wantResult(t, results["directory"], doctor.OK, fmt.Sprint("in use by process ", b.PID()))
	wantResult(t, results["open-files"], doctor.Failure, "the limit of 900")
	usesRing := strings.Contains(b.Output(), "via io_uring")
	if usesRing != (results["io-uring"].Verdict == doctor.OK) {
		t.Errorf("got %+v, and the broker's use of io_uring is %t", results["io-uring"], usesRing)
	}
	if snapshot() != before {
		t.Error("the command has changed the data directory")
	}
	produce()
	b.Stop(t)
	wantResult(t, runDoctor(t, "--data", b.Data, "--timeout", "1m")["directory"], doctor.OK, "exists")
}
