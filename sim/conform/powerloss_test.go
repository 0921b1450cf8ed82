package conform

import (
	"cmp"
	"flag"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/diskloop/posix"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/sim/disk"
)

func TestMain(m *testing.M) { os.Exit(device.Main(m)) }

// After a power loss, the simulated disk is in a state that the checker allows.
func TestPowerLoss_SimulatedDisk(t *testing.T) {
	for seed := range uint64(cmp.Or(*workloads, testsize.Pick(300, 1500, 1500))) {
		r := rand.New(rand.NewPCG(seed, 2))
		s := randomWorkload(r, 1+r.IntN(25))
		d, o := disk.New(), newChecker()
		s.simulate(t, r, d, o, true)
		cut := disk.Crash{
			Seed: r.Uint64(), InFlight: disk.Keep(r.IntN(3)), Data: disk.Keep(r.IntN(3)), Meta: disk.Keep(r.IntN(3)),
		}
		d.LosePower(cut)
		if reason := o.check(readSimTree(d)); reason != "" {
			t.Fatalf("seed %d, %+v: %s\n%s", seed, cut, reason, s)
		}
	}
}

// Conversely, the simulated disk can reach every sector state, size and directory listing that the checker allows.
// Otherwise real file systems could pass with behaviour that is never simulated.
func TestPowerLoss_SimulatedDiskReachesAllowedStates(t *testing.T) {
	testsize.Require(t, testsize.CI, "enumerates the states of 150 workloads")
	pieces := 0
	for seed := range uint64(150) {
		r := rand.New(rand.NewPCG(seed, 3))
		s := randomWorkload(r, 1+r.IntN(8))
		s.turns = append(setupTurns(), s.turns...)
		d, o := disk.New(), newChecker()
		s.simulate(t, rand.New(rand.NewPCG(seed, 4)), d, o, false)
		want := o.root.collectStates("", map[string]bool{})
		pieces += len(want)
		for n := uint64(0); n < 4000 && len(want) > 0; n++ {
			c := d.Clone()
			c.LosePower(disk.Crash{Seed: n, Data: disk.Keep(n % 3), Meta: disk.Keep(n / 3 % 3)})
			readSimTree(c).removeSeenStates("", want)
		}
		for piece := range want {
			t.Fatalf("seed %d: no power loss produced %s\n%s", seed, piece, s)
		}
	}
	if pieces < 2000 {
		t.Errorf("checked %d states, want at least 2000", pieces)
	}
}

var workloads = flag.Int("workloads", 0, "number of workloads for each power-loss test, in place of its own number")

// simulate runs the workload on d and records it in o. With leaveInFlight, a random subset of the last turn is not
// completed.
func (w *workload) simulate(t *testing.T, r *rand.Rand, d *disk.Disk, o *checker, leaveInFlight bool) {
	for n, turn := range w.turns {
		o.beginTurn()
		syncs := map[event.IOID]*sync{}
		ops := map[event.IOID]*event.Effect{}
		for i := range turn {
			syncs[turn[i].IO], ops[turn[i].IO] = o.submit(&turn[i]), &turn[i]
			d.Submit(&turn[i])
		}
		stay := 0
		if leaveInFlight && n == len(w.turns)-1 {
			stay = r.IntN(len(turn) + 1)
		}
		for d.Pending() > stay {
			io, _ := d.PendingIO(r.IntN(d.Pending()))
			var ev event.Event
			if !d.Complete(io, &ev) {
				t.Fatalf("%s is not in flight", io)
			}
			if ev.Status == event.StatusOK {
				o.done(ops[io], syncs[io])
			}
		}
		for i := range d.Pending() {
			io, _ := d.PendingIO(i)
			o.unknown(ops[io])
		}
	}
}

// readSimTree returns the volatile image of d, which equals the durable image after a power loss.
func readSimTree(d *disk.Disk) *tree {
	root := &tree{names: map[string]*tree{}}
	d.Walk(func(path string, dir bool, image []byte) {
		at := root
		names := strings.Split(path, "/")
		for _, name := range names[:len(names)-1] {
			at = at.names[name]
		}
		l := &tree{bytes: image}
		if dir {
			l.names = map[string]*tree{}
		}
		at.names[names[len(names)-1]] = l
	})
	return root
}

// After a power loss, a real file system is in a state that the checker allows.
func TestPowerLoss_RealFileSystems(t *testing.T) {
	testsize.Require(t, testsize.CI, "mounts real file systems")
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) {
			d := device.New(t, kind)
			seed := testsize.Seed(t)
			inside, n := 0, cmp.Or(*workloads, 15)
			for i := range n {
				s, interrupted, reason := checkWorkload(t, d, seed, i, false)
				if interrupted {
					inside++
				}
				if reason != "" {
					t.Fatalf("workload %d: %s\n%s", i, reason, s)
				}
			}
			t.Logf("%d workloads, %d lost power during an operation", n, inside)
		})
	}
}

// The checker must detect a device that drops flushes. This shows that it is not vacuous.
func TestPowerLoss_DetectsDroppedFlushes(t *testing.T) {
	d := device.New(t, "ext4")
	seed := testsize.Seed(t)
	for i := range 40 {
		if _, _, reason := checkWorkload(t, d, seed, i, true); reason != "" {
			t.Logf("detected in workload %d: %s", i, reason)
			return
		}
	}
	t.Error("dropped flushes were not detected in 40 workloads")
}

// checkWorkload runs workload i of seed on d. It returns whether power was lost during an operation, and the
// violation found, if any. With dropFlushes, the device ignores flushes once the workload starts.
func checkWorkload(
	t *testing.T, d *device.Disk, seed uint64, i int, dropFlushes bool,
) (s *workload, interrupted bool, reason string) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, uint64(i)))
	s = randomWorkload(r, 1+r.IntN(25))
	root := filepath.Join(d.Dir, strconv.Itoa(i))
	o, interrupted := s.runOnDevice(t, r, d, root, dropFlushes)
	d.DropFlushes(false)
	if err := d.TryPowerOn(); err != nil {
		return s, interrupted, err.Error()
	}
	found, err := readRealTree(root)
	if err != nil {
		return s, interrupted, err.Error()
	}
	for _, own := range []string{"lock", "probe"} {
		delete(found.names, own)
	}
	return s, interrupted, o.check(found)
}

// runOnDevice runs the workload on a real file system until power is lost.
func (w *workload) runOnDevice(
	t *testing.T, r *rand.Rand, d *device.Disk, root string, dropFlushes bool,
) (o *checker, interrupted bool) {
	t.Helper()
	dir, err := files.Open(root)
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan event.Event, 16)
	loop := posix.New(dir, slog.New(slog.DiscardHandler), func(ev event.Event) { done <- ev })
	if err := files.SyncPath(root); err != nil {
		t.Fatal(err)
	}
	d.DropFlushes(dropFlushes)
	o = newChecker()
	loss := device.RandomLoss(r)
	d.Arm(1+r.IntN(2+4*len(w.turns)), loss)
	powerLost := d.PowerLost()
	for _, turn := range w.turns {
		o.beginTurn()
		syncs := map[event.IOID]*sync{}
		ops := map[event.IOID]*event.Effect{}
		for i := range turn {
			syncs[turn[i].IO], ops[turn[i].IO] = o.submit(&turn[i]), &turn[i]
		}
		for i := range turn {
			loop.Submit(&turn[i])
		}
		for len(ops) > 0 {
			select {
			case ev := <-done:
				switch ev.Status {
				case event.StatusOK:
					o.done(ops[ev.IO], syncs[ev.IO])
				case event.StatusNotFound:
				default:
					o.unknown(ops[ev.IO])
				}
				delete(ops, ev.IO)
			case <-powerLost:
				interrupted, powerLost = true, nil
				d.Release() // blocked operations now fail; those that succeed did not need the device
			}
		}
		if interrupted {
			break
		}
	}
	d.LosePower(loss)
	d.Release()
	loop.Close()
	if err := dir.Close(); err != nil {
		t.Error(err)
	}
	d.PowerOff(t)
	return o, interrupted
}

// readRealTree reads the file or directory tree at path.
func readRealTree(path string) (*tree, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		p, err := os.ReadFile(path)
		return &tree{bytes: p}, err
	}
	entries, err := os.ReadDir(path)
	if err != nil {
		return nil, err
	}
	l := &tree{names: map[string]*tree{}}
	for _, e := range entries {
		l.names[e.Name()], err = readRealTree(filepath.Join(path, e.Name()))
		if err != nil {
			return nil, err
		}
	}
	return l, nil
}
