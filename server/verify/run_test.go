package verify

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/internal/embedded"
	"github.com/highwater-log/highwater/server/retry"
)

const testRound = 100 * time.Millisecond

func testConfig(t *testing.T, b *server.Broker) Config {
	options := []kgo.Opt{kgo.SeedBrokers(b.Addresses()...)}
	return Config{Name: NewName(), Options: options, Dir: t.TempDir(), Round: testRound}
}

func start(t *testing.T, c Config) *Run {
	t.Helper()
	r, err := Start(embedded.Context(t), c)
	embedded.Must(t, err)
	t.Cleanup(func() { r.Finish(t.Context()) })
	if !r.AwaitReady(embedded.Context(t)) {
		t.Fatalf("not ready: %+v", r.Status())
	}
	return r
}

func await(t *testing.T, r *Run, holds func(Totals) bool) {
	t.Helper()
	for ctx := embedded.Context(t); !holds(r.Status().Totals); {
		if retry.Sleep(ctx, 10*time.Millisecond) != nil {
			t.Fatalf("timed out: %+v", r.Status())
		}
	}
}

// awaitRounds waits until every partition without transactions has closed a round that began after the call.
func awaitRounds(t *testing.T, r *Run) {
	t.Helper()
	called := int(time.Since(r.began)/testRound) + 1
	await(t, r, func(Totals) bool {
		closed := map[int32]bool{}
		files, _ := filepath.Glob(filepath.Join(r.config.Dir, "*"))
		for _, file := range files {
			text, _ := os.ReadFile(file)
			ops, _ := history.Read(strings.NewReader(string(text)))
			for _, op := range ops {
				if op.Final && op.Kind == history.Fetch && filepath.Base(file) > historyFile(called) {
					closed[op.Partition] = true
				}
			}
		}
		return len(closed) == 2
	})
}

func expectAnomaly(t *testing.T, r *Report, name property.Name, detail string) {
	t.Helper()
	if r.Verdict != Anomalous || !slices.ContainsFunc(r.Anomalies, func(a Anomaly) bool {
		return a.Property == name && strings.Contains(a.Detail, detail)
	}) {
		t.Errorf("want %s with %q, got %s: %+v %s", name, detail, r.Verdict, r.Anomalies, r.Unknown)
	}
}

func TestRun_PassesAndDeletesOnlyItsOwn(t *testing.T) {
	t.Parallel()
	b, ctx := embedded.Start(t, embedded.Config(t, nil)), embedded.Context(t)
	adm, c := kadm.NewClient(embedded.Client(t, b)), testConfig(t, b)
	c.Retain = testRound
	r := start(t, c)
	if !r.highwater {
		t.Error("the broker was taken for another product")
	}
	if _, err := Start(ctx, c); !errors.Is(err, kerr.TopicAlreadyExists) {
		t.Errorf("a second run with the same name: %v", err)
	}
	await(t, r, func(n Totals) bool { return n.Rechecked > 0 && n.Transactions > 0 })
	report := r.Finish(ctx)
	if n := report.Totals; report.Verdict != Pass || n.Commits == 0 || n.Rechecked < n.Records {
		t.Errorf("%+v", report)
	}
	report.MaxStall, report.LongestWait = 1, 2
	report.decide()
	var page strings.Builder
	if err := report.WritePage(&page); err != nil || !strings.Contains(page.String(), "<h1>stalled") {
		t.Errorf("page of a stalled run: %v\n%s", err, &page)
	}

	// Another client replaces one of the topics, and the cleanup must leave the new one.
	replaced := c.Name + "-txn"
	embedded.Must(t, admin.DeleteTopic(ctx, embedded.Client(t, b), replaced))
	_, err := adm.CreateTopic(ctx, 2, -1, nil, replaced)
	embedded.Must(t, errors.Join(err, errors.Join(r.Cleanup(ctx)...)))
	topics, err := kadm.NewClient(embedded.Client(t, b)).ListTopics(ctx)
	embedded.Must(t, err)
	groups, err := adm.ListGroups(ctx)
	if err != nil || len(groups) > 0 || !slices.Equal(topics.Names(), []string{replaced}) {
		t.Errorf("after the cleanup: topics %v, groups %v, %v", topics.Names(), groups.Groups(), err)
	}
}

func TestRun_FindsLossOfReleasedRounds(t *testing.T) {
	t.Parallel()
	b, ctx := embedded.Start(t, embedded.Config(t, nil)), embedded.Context(t)
	c := testConfig(t, b)
	c.NoOffsets, c.NoTransactions = true, true
	r := start(t, c)
	awaitRounds(t, r)
	var offsets kadm.Offsets
	offsets.AddOffset(c.Name, 1, 1, -1)
	_, err := kadm.NewClient(embedded.Client(t, b)).DeleteRecords(ctx, offsets)
	embedded.Must(t, err)
	report := r.Finish(ctx)
	expectAnomaly(t, report, property.LostRecord, "and now have")
	if report.Totals.Lost != 1 {
		t.Errorf("%d records are lost, want 1", report.Totals.Lost)
	}
}

func TestRun_FindsTotalLoss(t *testing.T) {
	testsize.Require(t, testsize.CI, "starts a broker twice")
	t.Parallel()
	b := embedded.Start(t, embedded.Config(t, nil))
	address := b.Addresses()[0]
	r := start(t, testConfig(t, b))
	embedded.Must(t, b.Stop(embedded.Context(t)))
	await(t, r, func(n Totals) bool { return n.BrokerFaults > 0 })
	embedded.Start(t, embedded.Config(t, map[string]string{"listeners": address}))
	report := r.Finish(embedded.Context(t))
	expectAnomaly(t, report, property.LostRecord, "does not exist")
	if n := report.Totals; n.Lost == 0 || n.Lost != n.Records {
		t.Errorf("%d records are lost, want all %d", n.Lost, n.Records)
	}
}

// A broker that returns with an old copy of its directory has lost rounds that were checked and released.
func TestRun_FindsRollback(t *testing.T) {
	testsize.Require(t, testsize.CI, "restarts a broker twice")
	t.Parallel()
	ctx, data, old := embedded.Context(t), t.TempDir(), t.TempDir()
	b := embedded.Start(t, embedded.Config(t, map[string]string{"log.dirs": data}))
	address := b.Addresses()[0]
	r := start(t, testConfig(t, b))
	embedded.Must(t, b.Stop(ctx))
	embedded.Must(t, os.CopyFS(old, os.DirFS(data)))
	b = embedded.Start(t, embedded.Config(t, map[string]string{"log.dirs": data, "listeners": address}))
	for range 3 {
		awaitRounds(t, r)
	}
	before := r.Status().Totals
	await(t, r, func(n Totals) bool { return n.Commits > before.Commits+10 })
	if before.Anomalies > 0 {
		t.Errorf("anomalies after a clean restart: %+v", r.Status().Anomalies)
	}
	embedded.Must(t, b.Stop(ctx))
	embedded.Start(t, embedded.Config(t, map[string]string{"log.dirs": old, "listeners": address}))
	report := r.Finish(ctx)
	expectAnomaly(t, report, property.LostRecord, "in an earlier round")
	expectAnomaly(t, report, property.CommittedOffsets, "a read returned offset")
}

func TestRun_IsUnknownWithoutFinalReads(t *testing.T) {
	t.Parallel()
	b := embedded.Start(t, embedded.Config(t, nil))
	r := start(t, testConfig(t, b))
	embedded.Must(t, b.Stop(embedded.Context(t)))
	ctx, cancel := context.WithTimeout(t.Context(), testRound)
	defer cancel()
	if report := r.Finish(ctx); report.Verdict != Unknown {
		t.Errorf("%+v", report)
	}
	if left := r.Cleanup(ctx); len(left) != 4 || !strings.Contains(left[3].Error(), "highwater topic delete") {
		t.Errorf("want two groups and two topics with a remedy, got %v", left)
	}
}

func TestRun_IsUnknownWithoutAcknowledgements(t *testing.T) {
	t.Parallel()
	c := testConfig(t, embedded.Start(t, embedded.Config(t, nil)))
	c.NoOffsets, c.NoTransactions, c.TopicConfigs = true, true, map[string]string{"max.message.bytes": "1"}
	r, err := Start(embedded.Context(t), c)
	embedded.Must(t, err)
	await(t, r, func(Totals) bool { return len(r.Status().ClientErrors) == 2 })
	ctx, cancel := context.WithTimeout(t.Context(), testRound)
	defer cancel()
	if report := r.Finish(ctx); report.Verdict != Unknown || !strings.Contains(report.Unknown[0], "MESSAGE_TOO_LARGE") {
		t.Errorf("%+v", report)
	}
}

// Ten times as many records must not need more memory, files or room on the cluster.
func TestRun_SizesAreBounded(t *testing.T) {
	testsize.Require(t, testsize.Nightly, "measures the heap of the process over many rounds")
	ctx := context.WithoutCancel(t.Context())
	b := embedded.Start(t, embedded.Config(t, nil))
	adm, c := kadm.NewClient(embedded.Client(t, b)), testConfig(t, b)
	c.Rate, c.Retain = 3000, 3*testRound
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = 4096
	r := start(t, c)
	const first, last = 5_000, 50_000
	await(t, r, func(n Totals) bool { return n.Records >= first })
	early := heldBytes()
	for records := int64(2 * first); records <= last; records += first {
		await(t, r, func(n Totals) bool { return n.Records >= records })
	}
	late := heldBytes()
	report := r.Finish(embedded.Context(t))
	files, err := os.ReadDir(c.Dir)
	embedded.Must(t, err)
	starts, err := adm.ListStartOffsets(ctx, c.Name)
	embedded.Must(t, err)
	ends, err := adm.ListEndOffsets(ctx, c.Name)
	embedded.Must(t, err)
	start, end := starts[c.Name][0].Offset, ends[c.Name][0].Offset
	t.Logf("%d KiB after %d records, %d KiB after %d; %d files of %d rounds; offsets [%d, %d) are retained",
		early>>10, first, late>>10, last, len(files), report.Totals.Rounds, start, end)
	// The operations of the additional records would take more than 20 MiB.
	if late > early+2<<20 || len(files) > report.Totals.Rounds/4 || start < end*3/4 || report.Verdict != Pass {
		t.Errorf("something has grown with the run, or it has failed: %+v", report.Totals)
	}
}

// heldBytes returns the live memory that the code of this package has allocated. That leaves out the broker's.
func heldBytes() (n int64) {
	runtime.GC()
	runtime.GC() // The profile lags by one cycle.
	records := make([]runtime.MemProfileRecord, 1<<15)
	count, _ := runtime.MemProfile(records, false)
	for _, r := range records[:count] {
		if r.InUseObjects() == 0 || !slices.ContainsFunc(r.Stack(), isOurs) {
			continue
		}
		size := r.InUseBytes() / r.InUseObjects()
		n += r.InUseObjects() * max(size, int64(runtime.MemProfileRate)) // Each small sample stands for that much.
	}
	return n
}

func isOurs(pc uintptr) bool {
	f := runtime.FuncForPC(pc)
	file, _ := f.FileLine(pc)
	return strings.Contains(file, "/server/verify/") && !strings.HasSuffix(file, "_test.go")
}
