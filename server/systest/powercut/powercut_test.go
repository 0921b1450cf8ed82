package powercut

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

var (
	cuts          = flag.Int("cuts", testsize.Pick(2, 6, 100), "number of power losses in each test")
	fileSystems   = flag.String("fs", testsize.Pick("ext4", "ext4", "ext4,xfs"), "comma-separated file systems")
	damagedCopies = flag.Bool("damage", true, "also start a broker on damaged copies of the data")
)

// requireDevice skips the test if the test device is unavailable.
func requireDevice(t *testing.T, kind string) {
	t.Helper()
	if reason := device.SkipReason(kind); reason != "" {
		t.Skipf("test device unavailable: %s", reason)
	}
}

func TestPowerCut(t *testing.T) {
	testsize.Require(t, testsize.CI, "cuts the power of real brokers")
	for kind := range strings.SplitSeq(*fileSystems, ",") {
		t.Run(kind, func(t *testing.T) { cutPower(t, kind, 1) })
	}
}

// TestPowerCut_WholeCluster cuts the power of all three brokers at once.
func TestPowerCut_WholeCluster(t *testing.T) {
	testsize.Require(t, testsize.CI, "cuts the power of real brokers")
	for kind := range strings.SplitSeq(*fileSystems, ",") {
		t.Run(kind, func(t *testing.T) { cutPower(t, kind, 3) })
	}
}

// cutPower runs the configured number of power losses, and checks the acknowledged records after each round.
func cutPower(t *testing.T, kind string, brokers int) {
	t.Helper()
	if reason := device.SkipReason(kind); reason != "" {
		fmt.Printf("powercut: fs=%s skipped: %s\n", kind, reason)
	}
	requireDevice(t, kind)
	r := newHarness(t, kind, highwater, brokers, testsize.Seed(t))
	r.maxCuts = *cuts
	if *damagedCopies && brokers == 1 {
		r.trials = r.newDamageTrials(t)
	}
	lost, doubled, begun := 0, 0, time.Now()
	for r.cuts < r.maxCuts && !t.Failed() {
		v, err := r.round(t)
		if err != nil {
			t.Fatal(err)
		}
		lost, doubled = lost+v.Lost, doubled+v.Duplicated
		if !v.OK() {
			t.Error(v)
		}
	}
	took := time.Since(begun) / time.Duration(r.cuts)
	r.finish(t)
	t.Logf("%s per power loss, %d MiB written to the device", took.Round(time.Millisecond), r.disk.Stats().Bytes>>20)
	fmt.Printf("powercut: fs=%s brokers=%d cuts=%d acked=%d lost=%d doubled=%d\n",
		kind, brokers, r.cuts, r.ledger.Acked(), lost, doubled)
	if h := r.trials; h != nil {
		fmt.Printf("powercut: fs=%s damaged copies: intact=%d reported=%d refused=%d\n",
			kind, h.intact, h.reported, h.refused)
	}
}

// finish stops the load, checks every record sent, and runs "log verify" after a clean stop and a remount.
func (h *harness) finish(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	h.stop()
	h.load.Wait()
	if err := h.ledger.Flush(ctx); err != nil {
		t.Fatal(err)
	}
	v, err := h.ledger.Check(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if !v.OK() || v.Read != v.Acked {
		t.Errorf("at the end: %s", v)
	}
	for _, b := range h.brokers {
		b.Stop(t)
	}
	h.disk.PowerOff(t)
	h.disk.PowerOn(t)
	if err := h.verify(); err != nil {
		t.Error(err)
	}
}

// The harness must detect the data loss caused by a device that ignores flushes.
func TestPowerCut_DetectsDroppedFlushes(t *testing.T) {
	testsize.Require(t, testsize.CI, "cuts the power of real brokers")
	requireDevice(t, "ext4")
	r := newHarness(t, "ext4", highwater, 1, testsize.Seed(t))
	r.disk.DropFlushes(true)
	r.expectViolation(t, 10)
}

// The harness must detect a broker that acknowledges a journal frame on submission, before it is durable.
func TestNightly_PowerCutDetectsAckBeforeFlush(t *testing.T) {
	requireDevice(t, "ext4")
	r := newHarness(t, "ext4", process.BuildMutants(t), 1, testsize.Seed(t), "--mutant", "ack-before-flush")
	r.expectViolation(t, 30)
}

// expectViolation fails the test unless a violation is found within limit power losses.
func (h *harness) expectViolation(t *testing.T, limit int) {
	t.Helper()
	for h.maxCuts = limit; h.cuts < h.maxCuts; {
		v, err := h.round(t)
		if err == nil && !v.OK() {
			err = errors.New(v.String())
		}
		if err != nil {
			t.Logf("detected at power loss %d: %.600s", h.cuts, err)
			return
		}
	}
	t.Errorf("no violation detected in %d power losses", h.cuts)
}

// The release binary must not link the test device or the FUSE library.
func TestBinaryExcludesTestDevice(t *testing.T) {
	process.ReadInputs()
	binary, err := os.ReadFile(highwater)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"hanwen/go-fuse", "highwater/server/systest/harness/device"} {
		if strings.Contains(string(binary), name) {
			t.Errorf("the binary contains %s", name)
		}
	}
}
