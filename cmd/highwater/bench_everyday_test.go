package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/load"
)

const smallEveryday = "everyday --rate 1MB --partitions 6 --groups 3 --warmup 0 --duration 500ms --limits-for 0 "

func everydayClient(t *testing.T, address string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(address))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

func TestBenchEveryday_GroupsReadAndCommitEveryRecord(t *testing.T) {
	t.Parallel()
	s := sharedServer(t)
	code, f, stderr := runBench(t, smallEveryday+
		fmt.Sprintf("--topic everyday --keep --poll 5ms -b %s --server-pid %d", s.Address, s.PID()))
	if code != cli.ExitOK || f.Ack == nil || f.Latency == nil || f.Verified == nil || f.RSS == nil {
		t.Fatalf("exit %d, %+v: %s", code, f, stderr)
	}
	// Without a warm-up all records are due in the window, although the last ones arrive after it.
	const markers = 2 * 6
	if f.Ack.Count != f.Acknowledged || f.Latency.Count != 3*f.Acknowledged ||
		f.Verified.Records != 3*(f.Acknowledged+markers) {
		t.Errorf("got %d ack latencies, %d latencies and %d verified records for %d records and 3 groups",
			f.Ack.Count, f.Latency.Count, f.Verified.Records, f.Acknowledged)
	}

	cl := everydayClient(t, s.Address, kgo.ConsumeTopics("everyday"))
	for i := range 3 {
		offsets, err := kadm.NewClient(cl).FetchOffsets(t.Context(), fmt.Sprint("highwater-bench-everyday-", i+1))
		var sum int64
		offsets.Each(func(o kadm.OffsetResponse) { sum += o.At })
		if err != nil || sum != f.Acknowledged+markers {
			t.Errorf("group %d has committed %d offsets (error %v), want %d", i+1, sum, err, f.Acknowledged+markers)
		}
	}
	byKey, keys := kgo.StickyKeyPartitioner(nil).ForTopic("everyday"), map[string]bool{}
	for read := int64(0); read < f.Acknowledged+markers; {
		for _, r := range cl.PollFetches(t.Context()).Records() {
			read++
			if len(r.Value) == 1000 && r.Key != nil && byKey.Partition(r, 6) == int(r.Partition) {
				keys[string(r.Key)] = true
			}
		}
	}
	if int64(len(keys)) != f.Acknowledged {
		t.Errorf("got %d records of 1 KB with a distinct key in its partition, want %d", len(keys), f.Acknowledged)
	}
}

// onJoin is the standard error of `bench everyday`. It calls do between the joining of the groups and the load.
type onJoin struct {
	strings.Builder
	do func()
}

func (o *onJoin) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("have joined")) {
		o.do()
	}
	return o.Builder.Write(p)
}

func TestBenchEveryday_DetectsAForeignRecordAndCleansUp(t *testing.T) {
	t.Parallel()
	s := sharedServer(t)
	cl := everydayClient(t, s.Address, kgo.DefaultProduceTopic("tampered"))
	var stdout bytes.Buffer
	stderr := &onJoin{do: func() {
		if err := cl.ProduceSync(t.Context(), kgo.StringRecord("foreign")).FirstErr(); err != nil {
			t.Error(err)
		}
	}}
	root := newRoot()
	root.SetArgs(strings.Fields("bench " + smallEveryday + "--output json --topic tampered -b " + s.Address))
	root.SetOut(&stdout)
	root.SetErr(stderr)
	code := cli.ReportError(stderr, root.ExecuteContext(t.Context()))
	var f load.Report
	if err := json.Unmarshal(stdout.Bytes(), &f); err != nil || code != cli.ExitIncorrect || f.Verified.Altered != 3 {
		t.Errorf("exit %d, want %d and one altered record for each group: %s%s",
			code, cli.ExitIncorrect, &stdout, stderr.String())
	}
	for _, kind := range []string{"topic", "group"} {
		if code, left, _ := runCommand(kind, "list", "-b", s.Address); code != 0 || strings.Contains(left, "tampered") {
			t.Errorf("%s list: exit %d, %q; want nothing of the benchmark", kind, code, left)
		}
	}
}

func TestBenchEveryday_FailsIfAGroupMissesRecords(t *testing.T) {
	testsize.Require(t, testsize.CI, "waits for a timeout")
	t.Parallel()
	config := filepath.Join(t.TempDir(), "broker.properties")
	if err := os.WriteFile(config, []byte("group.initial.rebalance.delay.ms=0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	code, f, stderr := runBench(t, smallEveryday+"--poll 1h --timeout 10s --server-config "+config)
	if code != cli.ExitPartial || !strings.Contains(stderr, "3 of 3 groups did not reach the end") {
		t.Fatalf("exit %d, want %d: %s", code, cli.ExitPartial, stderr)
	}
	if len(f.UnfinishedGroups) != 3 || f.Latency != nil || f.Ack == nil || f.Verified.Lost != 0 {
		t.Errorf("got %+v, want 3 unfinished groups, only the ack latency, and nothing lost", f)
	}
}
