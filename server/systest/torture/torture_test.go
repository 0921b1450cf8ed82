package torture

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/viz"
	"github.com/highwater-log/highwater/server/systest/damage"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	brokers "github.com/highwater-log/highwater/server/systest/harness/process"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(device.Main(brokers.Tests{M: m, Path: &highwater})) }

const (
	members = 3
	topic   = "tortured"
	// limit is how long anything may take that must happen at all.
	limit = 2 * time.Minute
)

// number is a variable of the environment.
func number(t *testing.T, name string, unset uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return unset
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// rig is a cluster, its network and its clients.
type rig struct {
	t         *testing.T
	brokers   []*brokers.Broker
	disks     []*device.Disk // of each of them; none where this machine cannot have disks that fail
	addresses []string
	network   *Network
	late      time.Duration // what a delay adds to each way, and to each request of a disk
	loss      device.Loss   // of a power cut
	witness   *Witness
	stop      context.CancelFunc
	out       string // where the report goes
}

func newRig(t *testing.T, binary string, args ...string) *rig {
	t.Helper()
	r := &rig{t: t, network: NewNetwork(t), out: os.Getenv("HIGHWATER_TORTURE_OUT")}
	if temporary := t.TempDir(); r.out == "" {
		r.out = temporary
	}
	data := r.plug()
	t.Cleanup(r.keep) // behind the end of the brokers, and before their directories go
	r.brokers = brokers.Cluster(t, binary, data, r.network.Way, args...)
	for _, b := range r.brokers {
		r.addresses = append(r.addresses, b.Address)
	}
	r.must(func(ctx context.Context) (err error) {
		r.witness, err = NewWitness(ctx, strings.Join(r.addresses, ","), topic, members)
		return err
	})
	var writing context.Context
	writing, r.stop = context.WithCancel(t.Context())
	w := r.witness
	for _, start := range []func(context.Context) error{w.Produce, w.Produce, w.Consume} {
		r.must(func(context.Context) error { return start(writing) })
	}
	for p := range int32(members) {
		r.must(func(context.Context) error { return w.ProduceOnce(writing, p) })
	}
	r.settle()
	return r
}

// plug gives each broker a disk of its own, as far as it can be had, and tells where their directories are to be.
func (r *rig) plug() (data []string) {
	if why := device.Missing("ext4"); why != "" {
		r.t.Logf("no disk fails: %s", why)
		return brokers.Folders(r.t, members)
	}
	for range members {
		d := device.New(r.t, "ext4")
		r.disks, data = append(r.disks, d), append(data, filepath.Join(d.Dir, "data"))
	}
	return data
}

// keep copies the data directories to the report if the test has failed.
func (r *rig) keep() {
	for i, b := range r.brokers {
		if to := filepath.Join(r.out, fmt.Sprintf("broker-%d", i+1)); r.t.Failed() {
			_ = os.RemoveAll(to) // of an earlier run
			r.t.Logf("broker %d: data in %s, %v", i+1, to, damage.Copy(b.Data, to))
		}
	}
}

// must does what has to succeed within the limit.
func (r *rig) must(do func(context.Context) error) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), limit)
	defer cancel()
	if err := do(ctx); err != nil {
		for _, address := range r.addresses {
			status := brokers.Run(r.t, time.Minute, highwater, "cluster", "status", "-b", address)
			r.t.Logf("%s says:\n%s%s", address, status.Stdout, status.Stderr)
		}
		r.t.Fatal(err)
	}
}

// settle waits until all brokers answer, all replicas are in sync, and every partition acknowledges.
func (r *rig) settle() {
	r.t.Helper()
	for _, b := range r.brokers {
		r.must(func(context.Context) error { return b.Await() })
	}
	r.must(func(ctx context.Context) error { return ledger.AwaitReplicas(ctx, topic, r.addresses...) })
	r.must(func(ctx context.Context) error { return r.witness.AwaitAcks(ctx, 20) })
}

// round does what dice say, and waits until all is well again.
func (r *rig) round(n int, dice *rand.Rand) *Round {
	round := &Round{Number: n, Begun: time.Now()}
	r.late = time.Duration(5+dice.IntN(100)) * time.Millisecond
	r.loss = device.DrawLoss(dice)
	round.Deeds = r.do(draw(dice, len(r.disks) > 0))
	r.settle()
	round.Settled, round.Silences = time.Now(), r.witness.Silences(round.Begun)
	return round
}

// finish ends the load and judges all that was seen, and the files of all brokers.
func (r *rig) finish(report *Report) {
	r.stop()
	var ops []*history.Op
	r.must(func(ctx context.Context) (err error) {
		ops, err = r.witness.Finish(ctx)
		return err
	})
	r.write("history.ndjson", func(w io.Writer) error { return history.Write(w, ops) })
	report.Verdict = Judge(ops)
	if err := report.Verdict.Err(); err != nil {
		r.t.Error(err)
	}
	r.write("report.html", report.WritePage)
	r.write("windows.html", func(w io.Writer) error {
		return viz.Write(w, fmt.Sprintf("torture, seed %d", report.Seed), report.Verdict.Windows, time.Second)
	})
	for _, b := range r.brokers {
		b.Stop(r.t)
	}
	r.t.Logf("each broker has the same %d bytes", brokers.SameLogs(r.t, r.brokers...))
}

func (r *rig) write(name string, content func(io.Writer) error) {
	r.t.Helper()
	f, err := os.Create(filepath.Join(r.out, name))
	if err != nil {
		r.t.Fatal(err)
	}
	if err := content(f); err != nil {
		r.t.Errorf("%s: %v", name, err)
	}
	if err := f.Close(); err != nil {
		r.t.Errorf("%s: %v", name, err)
	}
}

func TestTorture(t *testing.T) {
	if testing.Short() {
		t.Skip("it drives a built binary")
	}
	report := &Report{Seed: number(t, "HIGHWATER_TORTURE_SEED", uint64(rand.Uint32())), Partitions: members}
	fmt.Printf("torture: SEED=%d\n", report.Seed)
	r := newRig(t, highwater)
	for n := range int(number(t, "HIGHWATER_TORTURE_ROUNDS", 2)) {
		round := r.round(n+1, rand.New(rand.NewPCG(report.Seed, uint64(n))))
		t.Log(round)
		report.Rounds = append(report.Rounds, round)
	}
	r.finish(report)
	if err := report.WriteText(os.Stdout); err != nil {
		t.Error(err)
	}
}

// Brokers that forget what producers sent, when they recover, take a record again that was sent again. The clients must notice, or they notice nothing.
func TestTorture_NoticesRecordsThatAreTakenTwice(t *testing.T) {
	if testing.Short() {
		t.Skip("it drives a built binary")
	}
	binary, err := brokers.Build(t.TempDir(), "mutants")
	if err != nil {
		t.Fatal(err)
	}
	r := newRig(t, binary, "--mutant", "producers-forgotten")
	for kill := range 2 {
		r.killAll()
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()
		if err := r.witness.AwaitAcks(ctx, 100); err != nil {
			t.Logf("noticed after kill %d: %v", kill+1, err)
			return
		}
	}
	r.stop()
	r.must(func(ctx context.Context) error {
		ops, err := r.witness.Finish(ctx)
		if err == nil {
			err = Judge(ops).Err()
		}
		if err == nil {
			t.Error("nothing was noticed")
		}
		t.Logf("noticed at the end: %v", err)
		return nil
	})
}
