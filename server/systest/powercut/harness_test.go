package powercut

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(device.Main(process.Tests{M: m, Path: &highwater})) }

// settings makes journal wraparound, segment rolls, checkpoints and retained chunks frequent.
const settings = "journal.bytes=67108864\nlog.segment.bytes=4194304\njournal.retain.backlog.bytes=0\n"

// timeout limits broker startup, log checks and the wait for an armed power loss.
const timeout = 2 * time.Minute

// harness is one or more brokers on a disk that can lose power, with producers that retry forever.
type harness struct {
	disk    *device.Disk
	brokers []*process.Broker
	binary  string
	args    []string // passed to every broker
	ledger  *ledger.Ledger
	rand    *rand.Rand

	trials *damageTrials // nil unless damaged copies are tested

	cuts, rounds int
	maxCuts      int

	stop context.CancelFunc // ends the load
	load sync.WaitGroup
}

// newHarness starts the brokers and the load.
func newHarness(t *testing.T, kind, binary string, brokers int, seed uint64, args ...string) *harness {
	t.Helper()
	return newLoadedHarness(t, kind, binary, brokers, seed, ledger.Config{
		Partitions: 4, Clients: 3, Window: 200, Filler: 1200,
		Burst: 16, Pause: 10 * time.Millisecond, // throttled so that the device does not fill up
	}, args...)
}

// newLoadedHarness is newHarness with the given load.
func newLoadedHarness(
	t *testing.T, kind, binary string, brokers int, seed uint64, load ledger.Config, args ...string,
) *harness {
	t.Helper()
	disk := device.NewSized(t, kind, int64(brokers)*device.DefaultSize) // Each broker stores every record.
	r := &harness{disk: disk, binary: binary, rand: rand.New(rand.NewPCG(seed, 1))}
	file := process.ConfigFile(t, settings)
	r.args = append([]string{"--config", file}, args...)
	var addresses []string
	for _, b := range r.start(t, brokers) {
		r.brokers, addresses = append(r.brokers, b), append(addresses, b.Address)
	}
	var err error
	load.Address, load.Topic = strings.Join(addresses, ","), "powercut"
	r.ledger, err = ledger.New(load)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.ledger.Close)
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	if err := r.ledger.CreateTopic(ctx); err != nil {
		t.Fatal(err)
	}
	sending, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	r.stop = stop
	r.load.Go(func() { r.ledger.Run(sending) })
	t.Cleanup(func() { // Close unblocks producers that wait for buffer space
		r.stop()
		r.ledger.Close()
		r.load.Wait()
	})
	return r
}

// start starts a standalone broker or a cluster.
func (h *harness) start(t *testing.T, brokers int) []*process.Broker {
	t.Helper()
	if brokers == 1 {
		b := process.New(t, h.binary, filepath.Join(h.disk.Dir, "data"), h.args...)
		b.Start(t)
		return []*process.Broker{b}
	}
	var dirs []string
	for i := range brokers {
		dirs = append(dirs, filepath.Join(h.disk.Dir, strconv.Itoa(i+1)))
	}
	return process.Cluster(t, h.binary, dirs, process.Direct, h.args...)
}

// launch starts all brokers again, and does not wait.
func (h *harness) launch(t *testing.T) {
	t.Helper()
	for _, b := range h.brokers {
		b.Launch(t)
	}
}

func (h *harness) killAll() {
	for _, b := range h.brokers {
		b.EnsureKilled()
	}
}

// await waits until all brokers are ready.
func (h *harness) await() error {
	for _, b := range h.brokers {
		if err := b.AwaitReady(); err != nil {
			return err
		}
	}
	return nil
}

// round cuts the power once or twice, restarts the brokers and checks the acknowledged records. An error counts as a
// violation.
func (h *harness) round(t *testing.T) (*ledger.Verdict, error) {
	t.Helper()
	sending, done := context.WithTimeout(t.Context(), timeout)
	defer done()
	if err := h.ledger.AwaitAck(sending, 1+h.rand.IntN(500)); err != nil {
		return nil, err
	}
	kind := "under load"
	switch n := h.rand.IntN(6); {
	case n == 0:
		kind = "during recovery from a kill"
		h.killAll()
		h.disk.Arm(1+h.rand.IntN(40), device.RandomLoss(h.rand))
		h.launch(t)
	case n == 1 && h.cuts+2 <= h.maxCuts:
		kind = "during recovery from a power loss"
		h.disk.Arm(1+h.rand.IntN(300), device.RandomLoss(h.rand))
		if err := h.awaitPowerCycle(t, "under load"); err != nil {
			return nil, err
		}
		h.disk.Arm(1+h.rand.IntN(40), device.RandomLoss(h.rand))
		h.launch(t)
	default:
		h.disk.Arm(1+h.rand.IntN(300), device.RandomLoss(h.rand))
	}
	if err := h.awaitPowerCycle(t, kind); err != nil {
		return nil, err
	}
	if err := h.verify(); err != nil {
		return nil, err
	}
	if h.trials != nil && h.rand.IntN(3) > 0 {
		if err := h.runDamageTrial(t); err != nil {
			return nil, err
		}
	}
	h.launch(t)
	if err := h.await(); err != nil {
		return nil, err
	}
	check := h.ledger.CheckIncremental
	h.rounds++
	if h.rounds%10 == 0 {
		check = h.ledger.Check // periodically recheck older records too
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	v, err := check(ctx)
	if err != nil {
		return nil, fmt.Errorf("check: %w", err)
	}
	return v, h.ledger.Err()
}

// awaitPowerCycle waits for the armed power loss, kills all brokers and restores power.
func (h *harness) awaitPowerCycle(t *testing.T, kind string) error {
	t.Helper()
	select {
	case <-h.disk.PowerLost():
	case <-time.After(timeout):
		return fmt.Errorf("too little device I/O to trigger the power loss %s", kind)
	}
	acked := h.ledger.Acked()
	if h.rand.IntN(4) == 0 {
		kind += ", disk failed first"
		h.disk.Release()
		time.Sleep(time.Duration(h.rand.IntN(30)) * time.Millisecond)
	}
	for _, b := range h.brokers {
		b.SendKill() // before Release, so that the broker never sees the I/O errors
	}
	h.disk.Release()
	h.killAll()
	h.disk.PowerOff(t)
	h.cuts++
	t.Logf("power loss %d, %s, with %d records acknowledged", h.cuts, kind, acked)
	return h.disk.TryPowerOn()
}

// verify runs "log verify" on every data directory.
func (h *harness) verify() error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for _, b := range h.brokers {
		out, err := process.Command(ctx, h.binary, "log", "verify", b.Data).CombinedOutput()
		if err != nil {
			return fmt.Errorf("log verify: %w\n%s", err, out)
		}
	}
	return nil
}
