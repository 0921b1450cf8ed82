package torture

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/damage"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
	"github.com/highwater-log/highwater/server/verify"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(device.Main(process.Tests{M: m, Path: &highwater})) }

const (
	members = 3
	topic   = "tortured"
	rate    = 400 // records per second and partition
	// limit is the timeout of every wait.
	limit = 2 * time.Minute
)

var rounds = flag.Int("rounds", testsize.Pick(2, 6, 20), "number of rounds of faults")

// harness is a cluster, its network and its clients.
type harness struct {
	*target.Cluster
	t       *testing.T
	disks   []*device.Disk // one per broker; empty if the test device is unavailable
	network *Network
	latency time.Duration // for this round's network and disk delays
	loss    device.Loss   // for this round's power loss
	load    *verify.Run
	out     string // report directory
}

// newHarness starts the brokers and their load. Reports go to the directory out.
func newHarness(t *testing.T, binary, out string, args ...string) *harness {
	t.Helper()
	r := &harness{t: t, network: NewNetwork(t), out: out, Cluster: new(target.Cluster)}
	data := r.createDataDirs()
	t.Cleanup(r.saveDataOnFailure) // runs after the brokers are killed and before their directories are removed
	r.Cluster = target.Start(t, binary, target.Options{Data: data, Route: r.network.Route, Args: args})
	t.Cleanup(r.logStatusOnFailure) // runs before the brokers are killed
	earlier := target.Value(filepath.Glob(filepath.Join(out, "round-*.ndjson")))
	for _, name := range earlier {
		target.Must(t, os.Remove(name))
	}
	target.Within(t, limit, func(ctx context.Context) (err error) {
		r.load, err = StartLoad(ctx, r.Addresses(), topic, members, rate, out)
		return err
	})
	t.Cleanup(func() { r.load.Finish(t.Context()) }) // The context is done by then, so this only stops the clients.
	r.awaitHealthy()
	return r
}

// createDataDirs returns a data directory per broker, each on its own test device if possible.
func (h *harness) createDataDirs() (data []string) {
	if reason := device.SkipReason("ext4"); reason != "" {
		h.t.Logf("disk faults skipped: %s", reason)
		return process.DataDirs(h.t, members)
	}
	for range members {
		d := device.New(h.t, "ext4")
		h.disks, data = append(h.disks, d), append(data, filepath.Join(d.Dir, "data"))
	}
	return data
}

// saveDataOnFailure copies the data directories to the report directory if the test failed.
func (h *harness) saveDataOnFailure() {
	for i, b := range h.Brokers {
		if to := filepath.Join(h.out, fmt.Sprintf("broker-%d", i+1)); h.t.Failed() {
			_ = os.RemoveAll(to) // left by an earlier run
			h.t.Logf("broker %d: data in %s, %v", i+1, to, damage.Copy(b.Data, to))
		}
	}
}

// logStatusOnFailure logs what each broker knows about the cluster if the test failed.
func (h *harness) logStatusOnFailure() {
	if !h.t.Failed() {
		return
	}
	for _, address := range h.Addresses() {
		status := process.Run(h.t, time.Minute, highwater, "cluster", "status", "-b", address)
		h.t.Logf("cluster status from %s:\n%s%s", address, status.Stdout, status.Stderr)
	}
}

// awaitVoters waits until every broker votes with its present disk. A wiped broker has its replicas back before its
// vote, and the quorum cannot survive the loss of another disk in between.
func (h *harness) awaitVoters() {
	h.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(h.Addresses()...))
	target.Must(h.t, err)
	defer cl.Close()
	ctx := target.Deadline(h.t, limit)
	for {
		reason := checkVoters(ctx, cl)
		if reason == nil {
			return
		}
		select {
		case <-ctx.Done():
			h.t.Fatalf("the metadata quorum has not recovered: %v", reason)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// checkVoters returns why the condition of awaitVoters does not hold yet, or nil.
func checkVoters(ctx context.Context, cl *kgo.Client) error {
	resp, err := (&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{
		Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}},
	}}}).RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return fmt.Errorf("got error %d, want a description of the quorum", resp.ErrorCode)
	}
	if q := resp.Topics[0].Partitions[0]; q.ErrorCode != 0 || len(q.CurrentVoters) != members || len(q.Observers) > 0 {
		return fmt.Errorf("got error %d, %d voters and %d observers, want only %d voters",
			q.ErrorCode, len(q.CurrentVoters), len(q.Observers), members)
	}
	return nil
}

// awaitHealthy waits until all brokers are ready and vote, all replicas are in sync, and every partition accepts
// writes.
func (h *harness) awaitHealthy() {
	h.t.Helper()
	for _, b := range h.Brokers {
		target.Must(h.t, b.AwaitReady())
	}
	h.awaitVoters()
	target.Must(h.t, ledger.AwaitReplicas(target.Deadline(h.t, limit), topic, h.Addresses()...))
	target.Must(h.t, AwaitAcks(target.Deadline(h.t, limit), h.load, 20))
}

// round injects random faults and waits for the cluster to recover.
func (h *harness) round(n int, rng *rand.Rand) *Round {
	round := &Round{Number: n, Begun: time.Now()}
	h.latency = time.Duration(5+rng.IntN(100)) * time.Millisecond
	h.loss = device.RandomLoss(rng)
	round.Faults = h.injectFaults(pickFaults(rng, len(h.disks) > 0))
	h.awaitHealthy()
	round.Settled, round.Gaps = time.Now(), gapsAfter(h.load.Status(), round.Begun)
	return round
}

// finish stops the load, checks the history, writes the report and compares the brokers' files.
func (h *harness) finish(report *Report) {
	report.Result = h.load.Finish(target.Deadline(h.t, limit))
	if err := report.Err(); err != nil {
		h.t.Error(err)
	}
	h.write("report.html", report.WritePage)
	for _, b := range h.Brokers {
		b.Stop(h.t)
	}
	h.t.Logf("each broker has the same %d bytes", process.SameLogs(h.t, h.Brokers...))
}

func (h *harness) write(name string, content func(io.Writer) error) {
	h.t.Helper()
	f, err := os.Create(filepath.Join(h.out, name))
	if err != nil {
		h.t.Fatal(err)
	}
	if err := content(f); err != nil {
		h.t.Errorf("%s: %v", name, err)
	}
	if err := f.Close(); err != nil {
		h.t.Errorf("%s: %v", name, err)
	}
}

func TestTorture(t *testing.T) {
	testsize.Require(t, testsize.CI, "injects faults into real brokers")
	report := &Report{Seed: testsize.Seed(t), Partitions: members}
	fmt.Printf("torture: TEST_SEED=%d\n", report.Seed)
	r := newHarness(t, highwater, process.OutputDir(t, "torture"))
	for n := range *rounds {
		round := r.round(n+1, rand.New(rand.NewPCG(report.Seed, uint64(n))))
		t.Log(round)
		report.Rounds = append(report.Rounds, round)
	}
	r.finish(report)
	if err := report.WriteText(os.Stdout); err != nil {
		t.Error(err)
	}
}

// The harness must detect the duplicates that result when brokers lose producer state during recovery.
func TestNightly_TortureDetectsDuplicates(t *testing.T) {
	r := newHarness(t, process.BuildMutants(t), t.TempDir(), "--mutant", "producers-forgotten")
	for kill := range 2 {
		r.killAll()
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		if err := AwaitAcks(ctx, r.load, 100); err != nil {
			t.Logf("detected after kill %d: %v", kill+1, err)
			return
		}
	}
	result := r.load.Finish(target.Deadline(t, limit))
	if result.Verdict != verify.Anomalous {
		t.Errorf("the mutant was not detected: the verdict is %s", result.Verdict)
	}
	t.Logf("detected by the final check: %v", Check(result))
}
