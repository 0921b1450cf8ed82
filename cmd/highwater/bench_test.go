package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/load"
)

// runBench runs a bench command in a temporary directory and checks that it leaves no files.
func runBench(t *testing.T, args string) (code int, report load.Report, stderr string) {
	t.Helper()
	dir := t.TempDir()
	line := append([]string{"bench"}, strings.Fields(args)...)
	code, stdout, stderr := runCommand(append(line, "--data", dir, "--output", "json")...)
	if stdout != "" {
		if err := json.Unmarshal([]byte(stdout), &report); err != nil {
			t.Errorf("%s: %v\n%s", args, err, stdout)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%s left files %v (error %v)", args, left, err)
	}
	return code, report, stderr
}

// shortRun keeps a benchmark brief. On a busy machine the measurement window may see no responses, so tests rely on
// whole-run totals and check rates only if they are nonzero.
const shortRun = " --duration 300ms --warmup 50ms"

func TestBench_EachModeRunsAndVerifies(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs every benchmark")
	t.Parallel()
	modes := []string{
		"produce --verify --limits-for 20ms",
		"consume --fill 8MiB --partitions 2 -z snappy --limits-for 20ms",
		"e2e --verify --rate 1MB --limits-for 20ms",
		"everyday --rate 1MB --limits-for 20ms",
	}
	variations := []string{
		"produce --verify --partitions 7 --batch-size 16KiB --idempotent",
		"produce --verify --batch-size 1KiB --connections 2 --acks 1",
		"produce --verify --acks 0",
		"produce --verify -z zstd --batch-size 64KiB",
		"produce --verify --rate 2MB --batch-size 4KiB",
		"produce --verify --client kgo --partitions 3 -z lz4",
		"produce --verify --record-size 2MiB --connections 1", // above the default max.message.bytes
		"consume --fill 2MiB --client kgo",
		"consume --from memory --fill 2MiB --consumers 2 --limits-for 20ms",
		"consume --from memory --fill 2MiB --client kgo --consumers 2",
		"e2e --verify --rate 1MB --client kgo --partitions 2 --consumers 2",
	}
	modes = append(modes, variations...)
	for _, args := range modes {
		t.Run(args, func(t *testing.T) {
			limits := strings.Contains(args, "--limits-for")
			line := args + shortRun
			if !limits {
				line += " --limits-for 0"
			}
			code, f, stderr := runBench(t, line)
			if code != cli.ExitOK {
				t.Fatalf("exit %d: %s", code, stderr)
			}
			if v := f.Verified; v == nil || v.Records == 0 || v.Chains == 0 ||
				v.Lost+v.Duplicated+v.Reordered+v.Altered+v.Unexpected != 0 {
				t.Errorf("verified: %+v", v)
			}
			if f.Command != "consume" && (f.Acknowledged == 0 || f.Verified.Records < f.Acknowledged) {
				t.Errorf("acknowledged %d, read back %d", f.Acknowledged, f.Verified.Records)
			}
			if f.Seconds <= 0 || f.RSS == nil || f.PeakRSS == nil || *f.RSS <= 0 || *f.PeakRSS < *f.RSS ||
				f.Startup == nil || f.IdleRSS == nil || *f.IdleRSS <= 0 {
				t.Errorf("report lacks duration or process stats: %+v", f)
			}
			if limits && (f.Limit == nil || f.Ratio == nil || f.Disk == nil || f.Loopback == nil ||
				len(f.Limits) != 2 || *f.Limit <= 0 || *f.Limit > max(*f.Disk, *f.Loopback) ||
				f.LimitName != "disk" && f.LimitName != "loopback") {
				t.Errorf("limits: %+v", f)
			}
			if f.BytesPerS > 0 && (f.RecordsPerS <= 0 || f.Requests <= 0 && f.Client == "raw" || f.Batches <= 0 ||
				f.ServerCPU == nil || f.DiskWrites == nil) {
				t.Errorf("report lacks rates or resource usage: %+v", f)
			}
			if l := f.Latency; l != nil && (l.P50 <= 0 || l.P90 < l.P50 || l.P99 < l.P90 || l.P999 < l.P99 ||
				l.Max < l.P999) {
				t.Errorf("latency: %+v", l)
			}
		})
	}
}

func TestBench_OneInFlightReportsLatencyFloor(t *testing.T) {
	testsize.Require(t, testsize.CI, "runs a benchmark")
	t.Parallel()
	code, f, stderr := runBench(t,
		"produce --connections 1 --in-flight 1 --record-size 1024 --batch-size 1KiB --limits-for 20ms"+shortRun)
	if code != cli.ExitOK || f.Floor == nil || f.SmallWrite == nil || f.RoundTrip == nil || f.FloorRatio == nil {
		t.Fatalf("exit %d, %+v: %s", code, f, stderr)
	}
	if *f.SmallWrite <= 0 || *f.RoundTrip <= 0 || *f.Floor != *f.SmallWrite+*f.RoundTrip {
		t.Errorf("floor %g, durable write %g, round trip %g", *f.Floor, *f.SmallWrite, *f.RoundTrip)
	}
}

func TestBench_RejectsInvalidFlags(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"produce --client kcat", `raw or kgo, not "kcat"`},
		{"produce --client rwa", `did you mean "raw"`},
		{"produce --record-size 39", "--record-size must be between 40 B"},
		{"produce --record-size 1GiB", "--record-size must be between"},
		{"produce --record-size big", "number of bytes"},
		{"produce --batch-size 0", "--batch-size"},
		{"produce --partitions 0", "--partitions must be between 1"},
		{"produce --connections 0", "--connections must be between 1"},
		{"produce --in-flight -1", "--in-flight"},
		{"produce --acks 2", "all, 1 or 0"},
		{"produce --acks 1 --idempotent", "--idempotent needs --acks all"},
		{"produce --client kgo --in-flight 3", "--idempotent=false"},
		{"produce -z brotli", "gzip"},
		{"produce --duration 0s", "--duration"},
		{"produce --rate fast", "--rate"},
		{"produce -b nowhere", "HOST:PORT"},
		{"produce --server-pid 1", "--server-pid requires -b"},
		{"produce --nope", "unknown flag --nope"},
		{"produce topic", "takes 0 argument"},
		{"consume --from tape", "memory or disk"},
		{"consume --consumers 0", "--consumers"},
		{"consume --existing", "-b and --topic"},
		{"e2e -z zstd", "--client kgo"},
		{"e2e --consumers 0", "--consumers"},
		{"everyday --groups -1", "--groups must be between 0"},
		{"everyday --poll -1s", "--poll"},
		{"everyday --rate=", "--rate must not be empty"},
		{"everyday --client raw", "unknown flag --client"},
		{"everyday -b 127.0.0.1:1 --server-pid 0", "usage of process 0"},
	} {
		code, _, stderr := runCommand(append([]string{"bench"}, strings.Fields(c.args)...)...)
		if code != cli.ExitUsage || !strings.Contains(stderr, c.want) {
			t.Errorf("%s: exit %d, %q; want exit %d and %q", c.args, code, stderr, cli.ExitUsage, c.want)
		}
	}
}

func TestBench_ReportsUnreachableServer(t *testing.T) {
	t.Parallel()
	for _, args := range []string{"produce", "consume", "e2e", "produce --client kgo"} {
		code, _, stderr := runBench(t, args+" -b 127.0.0.1:1 --timeout 1s --limits-for 0"+shortRun)
		if code != cli.ExitError && code != cli.ExitTimeout || !strings.Contains(stderr, "127.0.0.1:1") {
			t.Errorf("%s: exit %d, %q", args, code, stderr)
		}
	}
	code, _, stderr := runCommand("bench", "produce", "--data", "/nonexistent")
	if code != cli.ExitError || !strings.Contains(stderr, "/nonexistent") {
		t.Errorf("missing directory: exit %d, %q", code, stderr)
	}
}

// /proc has no free space, and no directory can be created in it. The run is long enough for a check of the free space.
func TestBench_NeedsNoLocalDiskForARunningCluster(t *testing.T) {
	s := startServer(t)
	t.Chdir("/proc")
	code, _, stderr := runCommand("bench", "produce", "-b", s.Address, "--rate", "1MB", "--batch-size", "16KiB",
		"--warmup", "0", "--duration", "1200ms")
	if code != cli.ExitOK {
		t.Errorf("exit %d, %q", code, stderr)
	}
}

// The record size exceeds the largest max.message.bytes that the broker accepts.
func TestBench_ReportsBrokerErrorMessage(t *testing.T) {
	t.Parallel()
	code, _, stderr := runBench(t, "produce --record-size 64MiB --limits-for 0"+shortRun)
	if code != cli.ExitError || !strings.Contains(stderr, "max.message.bytes") {
		t.Errorf("exit %d, %q", code, stderr)
	}
}

// A later run can verify a topic left by `produce --keep`, and detects records added in between.
func TestBench_ConsumeDetectsTampering(t *testing.T) {
	t.Parallel()
	s := sharedServer(t)
	at := fmt.Sprintf(" -b %s --server-pid %d --limits-for 0", s.Address, s.PID())
	code, f, stderr := runBench(t,
		"produce --keep --topic kept --partitions 2 --batch-size 8KiB --duration 200ms --warmup 0s"+at)
	if code != cli.ExitOK || f.RSS == nil || f.BytesPerS > 0 && f.ServerCPU == nil || f.Limit != nil {
		t.Fatalf("produce: exit %d: %s", code, stderr)
	}
	consume := "consume --existing --topic kept" + at
	code, f, stderr = runBench(t, consume)
	if code != cli.ExitOK || f.Verified == nil || f.Verified.Chains != 4 {
		t.Fatalf("consume: exit %d, %+v: %s", code, f.Verified, stderr)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.Address), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"kept": {1: kgo.NewOffset().At(3)}}))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	again := cl.PollRecords(t.Context(), 1).Records()[0]
	err = cl.ProduceSync(t.Context(), &kgo.Record{Topic: "kept", Partition: 1, Value: again.Value}).FirstErr()
	if err != nil {
		t.Fatal(err)
	}
	for _, client := range []string{"raw", "kgo"} {
		code, f, stderr = runBench(t, consume+" --client "+client)
		if code != cli.ExitIncorrect || f.Verified == nil || f.Verified.Lost+f.Verified.Duplicated == 0 ||
			!strings.Contains(stderr, "partition 1") {
			t.Errorf("%s, with a duplicated record: exit %d, %+v: %s", client, code, f.Verified, stderr)
		}
	}
	altered := slices.Clone(again.Value)
	altered[len(altered)-1] ^= 1
	err = cl.ProduceSync(t.Context(), &kgo.Record{Topic: "kept", Partition: 0, Value: altered}).FirstErr()
	if err != nil {
		t.Fatal(err)
	}
	err = cl.ProduceSync(t.Context(), &kgo.Record{Topic: "kept", Partition: 0, Value: []byte("hello")}).FirstErr()
	if err != nil {
		t.Fatal(err)
	}
	code, f, stderr = runBench(t, consume)
	if code != cli.ExitIncorrect || f.Verified == nil || f.Verified.Altered == 0 ||
		!strings.Contains(stderr, "partition 0") {
		t.Errorf("with foreign records: exit %d, %+v: %s", code, f.Verified, stderr)
	}
}

func TestBench_RejectsExistingTopic(t *testing.T) {
	t.Parallel()
	s := sharedServer(t)
	if code, _, stderr := runCommand("topic", "create", "taken", "-b", s.Address); code != cli.ExitOK {
		t.Fatal(stderr)
	}
	code, _, stderr := runBench(t, "produce --topic taken --limits-for 0 -b "+s.Address)
	if code != cli.ExitError || !strings.Contains(stderr, "taken") {
		t.Errorf("exit %d, %q", code, stderr)
	}
	if code, stdout, stderr := runCommand("topic", "list", "-b", s.Address); code != cli.ExitOK ||
		!strings.Contains(stdout, "taken") {
		t.Errorf("existing topic was deleted: exit %d, %q, %q", code, stdout, stderr)
	}
}

// A broker crash fails the benchmark with an error; a hang fails it with a timeout.
func TestBench_ReportsServerFailure(t *testing.T) {
	testsize.Require(t, testsize.CI, "writes at full speed for seconds")
	t.Parallel()
	for _, c := range []struct {
		name   string
		signal syscall.Signal
		code   int
	}{{"dies", syscall.SIGKILL, cli.ExitError}, {"hangs", syscall.SIGSTOP, cli.ExitTimeout}} {
		t.Run(c.name, func(t *testing.T) {
			s := startServer(t)
			timer := time.AfterFunc(time.Second, func() { _ = syscall.Kill(s.PID(), c.signal) }) // may have exited
			defer timer.Stop()
			defer func() {
				if c.signal == syscall.SIGSTOP {
					_ = syscall.Kill(s.PID(), syscall.SIGCONT) // so that it can be stopped
				}
			}()
			code, _, stderr := runBench(t, "produce --duration 60s --timeout 2s --limits-for 0 -b "+s.Address)
			if code != c.code || !strings.Contains(stderr, "highwater: ") {
				t.Errorf("exit %d, want %d: %s", code, c.code, stderr)
			}
			for c.signal == syscall.SIGKILL && s.ExitErr() == nil {
				time.Sleep(time.Millisecond) // its sockets close before Wait returns
			}
		})
	}
}

// killer watches a benchmark's output and kills its broker at the first progress line.
type killer struct {
	strings.Builder
	pid int
}

func (k *killer) Write(p []byte) (int, error) {
	if k.pid == 0 {
		_, _ = fmt.Sscanf(string(p), "server: process %d at", &k.pid) // other lines do not match
	} else if strings.Contains(string(p), "records acknowledged") {
		_ = syscall.Kill(k.pid, syscall.SIGKILL) // may already be dead
	}
	return k.Builder.Write(p)
}

func TestBench_ReportsChildServerExit(t *testing.T) {
	testsize.Require(t, testsize.CI, "writes at full speed for seconds")
	t.Parallel()
	root := newRoot()
	dir := t.TempDir()
	root.SetArgs([]string{"bench", "produce", "--data", dir, "--duration", "60s", "--limits-for", "0", "--timeout",
		"20s"})
	out := &killer{}
	root.SetOut(out)
	root.SetErr(out)
	if code := cli.ReportError(out, root.ExecuteContext(t.Context())); code != cli.ExitError ||
		!strings.Contains(out.String(), "server exited: signal: killed") {
		t.Errorf("exit %d: %s", code, out.String())
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("benchmark left files %v (error %v)", left, err)
	}
}

func TestBench_PrintsProgress(t *testing.T) {
	testsize.Require(t, testsize.CI, "waits for progress lines")
	t.Parallel()
	code, _, stderr := runBench(t, "produce --duration 1500ms --warmup 1s --limits-for 0 --rate 1MB --batch-size 1KiB")
	if code != cli.ExitOK {
		t.Fatal(stderr)
	}
	lines := 0
	for s := bufio.NewScanner(strings.NewReader(stderr)); s.Scan(); {
		if strings.Contains(s.Text(), "records acknowledged") {
			lines++
		}
	}
	if lines < 1 {
		t.Errorf("got %d progress lines, want at least 1: %q", lines, stderr)
	}
}

func TestBench_StopsOnCancel(t *testing.T) {
	testsize.Require(t, testsize.CI, "writes at full speed for seconds")
	t.Parallel()
	root := newRoot()
	dir := t.TempDir()
	root.SetArgs([]string{"bench", "produce", "--data", dir, "--duration", "60s", "--limits-for", "0"})
	var out strings.Builder
	root.SetOut(&out)
	root.SetErr(&out)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	if code := cli.ReportError(&out, root.ExecuteContext(ctx)); code == cli.ExitOK {
		t.Errorf("exit %d: %s", code, out.String())
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("benchmark left files %v (error %v)", left, err)
	}
}

func TestBenchTable_HasARowForEachRun(t *testing.T) {
	name := filepath.Join(t.TempDir(), "figures.json")
	ratio := 0.5
	report := []load.Report{
		{
			Command: "produce", Label: "mine", BytesPerS: 250e6, Ratio: &ratio, PerBatch: 4, RecordSize: 1024,
			Latency: &load.Quantiles{P50: 17, P99: 42},
		},
		{Command: "consume", Verified: &load.Verification{Lost: 3}},
	}
	var text strings.Builder
	for _, f := range report {
		if err := json.NewEncoder(&text).Encode(f); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(name, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	code, stdout, stderr := runCommand("bench", "table", name)
	lines := strings.Split(strings.TrimSpace(stdout), "\n")
	if code != cli.ExitOK || len(lines) != 4 {
		t.Fatalf("exit %d, %q, %q", code, stdout, stderr)
	}
	for i, want := range map[int]string{2: "| mine |", 3: "NO: lost 3"} {
		if !strings.Contains(lines[i], want) {
			t.Errorf("row %q has no %q", lines[i], want)
		}
	}
	for _, want := range []string{"250.0", "0.500", "17", "42", "4 x 1.0 KiB"} {
		if !strings.Contains(lines[2], want) {
			t.Errorf("row %q has no %q", lines[2], want)
		}
	}
	if err := os.WriteFile(name, []byte(`{"seeds":1}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := runCommand("bench", "table", name); code != cli.ExitError ||
		!strings.Contains(stderr, "not a benchmark report") {
		t.Errorf("unrelated JSON: exit %d, %q", code, stderr)
	}
	if code, _, _ := runCommand("bench", "table"); code != cli.ExitUsage {
		t.Errorf("no file: exit %d", code)
	}
}
