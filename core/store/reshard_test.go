package store

import (
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/core/event"
)

// shardOf assigns test partitions to shards.
func shardOf(tp event.TP, shards int) int { return (int(tp.Partition) + int(tp.Topic[0])) % shards }

// reshardFixture is a data directory with a metadata store and some shards, and a model of their content.
type reshardFixture struct {
	t      testing.TB
	seed   int64
	rng    *rand.Rand
	disk   *fakeDisk
	shards int
	models []model // by shard
	lastID byte
	now    event.Time
}

func newReshardFixture(t testing.TB, seed int64, shards int) *reshardFixture {
	f := &reshardFixture{
		t: t, seed: seed, rng: rand.New(rand.NewSource(seed)), shards: shards, models: make([]model, shards), now: 1,
	}
	f.disk = newDisk(f.rng, func(format string, args ...any) {
		t.Helper()
		t.Fatalf("seed %d: "+format, append([]any{seed}, args...)...)
	})
	for i := range f.models {
		f.models[i] = model{}
	}
	metadata := f.world(event.MetadataManager)
	metadata.start()
	metadata.runUntil(Ready)
	metadata.store.SaveHard(func(h *HardState) {
		h.Cluster, h.Node, h.Shards = event.UUID{3}, 1, int32(shards)
	}, &metadata.out)
	f.stop(metadata)
	return f
}

// config returns a configuration for m with fresh IDs, which an existing store must ignore.
func (f *reshardFixture) config(m event.Machine) Config {
	c := smallConfig()
	f.lastID++
	c.Machine, c.Directory, c.Secret = m, event.UUID{0xd1, f.lastID}, [16]byte{0x5e, f.lastID}
	return c
}

// world returns a world for one store on the shared disk.
func (f *reshardFixture) world(m event.Machine) *world {
	w := &world{
		seed: f.seed, t: f.t, rng: f.rng, cfg: f.config(m), base: model{}, reads: map[uint64]Read{}, now: f.now,
		disk: f.disk,
	}
	w.out.Probing = true
	return w
}

func (f *reshardFixture) shard(i int) *world {
	w := f.world(event.Machine{Role: event.RoleShard, Index: uint8(i)})
	w.base = f.models[i]
	return w
}

// stop stops a store cleanly.
func (f *reshardFixture) stop(w *world) {
	w.store.Stop(w.now, &w.out)
	w.disk.submit(&w.out)
	w.runUntil(Stopped)
	for _, x := range f.disk.inFlight {
		w.fatal("%v is still in flight after %s stopped", &x.effect, w.store.dir(event.DirStore).Path())
	}
	f.now = w.now
}

// open opens shard i, verifies it against its model, runs random turns and stops it.
func (f *reshardFixture) open(i, turns int) {
	f.t.Helper()
	w := f.shard(i)
	w.start()
	if s := w.runUntil(Ready, Refused, Failed); s != Ready {
		w.fatal("shard %d of %d is %v: %s", i, f.shards, s, w.store.Refusal().Text)
	}
	w.verify()
	for range turns {
		for range f.rng.Intn(4) {
			f.randomOp(w, i)
		}
		w.turn()
		for range f.rng.Intn(3) {
			w.step()
		}
	}
	f.models[i] = w.model()
	f.stop(w)
}

// randomOp picks a random partition and, if it belongs to shard i, performs a random operation on it.
func (f *reshardFixture) randomOp(w *world, i int) {
	tp := event.TP{Topic: event.UUID{byte(f.rng.Intn(3))}, Partition: int32(f.rng.Intn(4))}
	if shardOf(tp, f.shards) != i {
		return
	}
	l := w.model()[tp]
	if l == nil {
		w.do(op{kind: "create", tp: tp, to: int64(f.rng.Intn(3) * 100)})
		return
	}
	p := w.store.Get(tp)
	switch k := f.rng.Intn(40); {
	case w.store.AppendCapacity() < 12<<10 || p.Rebuilding():
	case k < 30:
		w.do(op{kind: "append", tp: tp, batch: w.batch(l, f.rng.Intn(4000))})
	case k < 32:
		w.do(op{kind: "epoch", tp: tp, to: l.end(), epoch: p.Log().LastEpoch() + 1})
	case k < 34 && len(l.batches) > 0:
		if to := l.batches[len(l.batches)-1].BaseOffset(); to >= l.start {
			w.do(op{kind: "truncate", tp: tp, to: to, epoch: p.Log().LastEpoch()})
		}
	case k < 36:
		w.trim(tp, p, l)
	case k < 37:
		w.do(op{kind: "delete", tp: tp})
	}
}

// begin starts a reshard to the given shard count.
func (f *reshardFixture) begin(to int) (*Reshard, *event.Buf) {
	cfg := ReshardConfig{Metadata: f.config(event.MetadataManager), To: to, Place: shardOf}
	f.lastID++
	cfg.Set = event.UUID{0xe7, f.lastID}
	for i := range max(f.shards, to, 4) {
		cfg.Shards = append(cfg.Shards, f.config(event.Machine{Role: event.RoleShard, Index: uint8(i)}))
	}
	m, out := NewReshard(cfg), &event.Buf{Probing: true}
	m.Start(f.now, out)
	f.disk.submit(out)
	return m, out
}

// run runs m for at most the given number of operations, and reports whether it finished.
func (f *reshardFixture) run(m *Reshard, out *event.Buf, operations int) bool {
	f.t.Helper()
	for range operations {
		if r := m.Refusal(); r != nil {
			f.t.Fatalf("seed %d: %s", f.seed, r.Text)
		}
		if m.Done() {
			return true
		}
		f.now += event.Microsecond
		if len(f.disk.inFlight) > 0 {
			m.OnIO(f.disk.complete(f.now), out)
		} else {
			f.now = max(f.now, min(m.NextDeadline(), f.now+event.Second))
			m.OnTick(f.now, out)
		}
		f.disk.submit(out)
	}
	return false
}

func (f *reshardFixture) redistributeModels(to int) {
	models := make([]model, to)
	for i := range models {
		models[i] = model{}
	}
	for _, old := range f.models {
		for tp, l := range old {
			models[shardOf(tp, to)][tp] = l
		}
	}
	f.models, f.shards = models, to
}

// snapshot returns an independent copy of the fixture. No operation may be in flight.
func (f *reshardFixture) snapshot(seed int64) *reshardFixture {
	c := *f
	c.rng = rand.New(rand.NewSource(seed))
	d := *f.disk
	d.rng, d.inFlight, d.pending = c.rng, nil, nil
	d.volatile, d.durable = map[event.File][]byte{}, map[event.File][]byte{}
	for file, data := range f.disk.volatile {
		d.volatile[file] = slices.Clone(data)
	}
	for file, data := range f.disk.durable {
		d.durable[file] = slices.Clone(data)
	}
	for _, p := range f.disk.pending {
		d.pending = append(d.pending, pendingOp{p.effect, p.serial})
	}
	c.disk = &d
	c.models = slices.Clone(f.models)
	return &c
}

func (f *reshardFixture) crash() {
	f.disk.kill()
	if f.rng.Intn(3) > 0 {
		f.disk.losePower([]float64{0, 0.5, 1}[f.rng.Intn(3)])
	}
}

// hard reads the metadata store's hard state from the disk.
func (f *reshardFixture) hard() HardState {
	h, save, err := decodeHard(halfAt(f.disk.volatile[event.File{Kind: event.FileHardState}], 0, slotSize))
	if other, save2, err2 := decodeHard(halfAt(f.disk.volatile[event.File{Kind: event.FileHardState}], 1,
		slotSize)); err != nil ||
		err2 == nil && save2 > save {
		h, err = other, err2
	}
	if err != nil {
		f.t.Fatalf("seed %d: metadata hard state: %v", f.seed, err)
	}
	return h
}

// check verifies that the reshard has finished and that every shard matches its model.
func (f *reshardFixture) check(to int) {
	f.t.Helper()
	if h := f.hard(); int(h.Shards) != to || h.ReshardTo != 0 {
		f.t.Fatalf("seed %d: got %d shards with reshard target %d, want %d and no target",
			f.seed, h.Shards, h.ReshardTo, to)
	}
	for file := range f.disk.volatile {
		if int(file.Store.Index) >= to || file.Kind == event.FileCheckpoint && file.Base >= stagedFirst {
			f.t.Fatalf("seed %d: %s remains after resharding to %d", f.seed, file.Path(), to)
		}
	}
	if to != f.shards {
		f.redistributeModels(to)
	}
	for i := range to {
		f.open(i, 0)
	}
}

// This test crashes after every single operation of several reshards. The next attempt resumes or restarts the
// reshard, and no partition may lose anything (S-17).
func TestReshard_SurvivesCrashAtEveryStep(t *testing.T) {
	testsize.Require(t, testsize.CI, "recovers after every step")
	seeds := testsize.Pick[int64](1, 1, 4)
	probes, crashes := map[string]int{}, 0
	for seed := range seeds {
		f := newReshardFixture(t, seed, 1)
		for _, to := range []int{3, 1, 2, 3} {
			for i := range f.shards {
				f.open(i, 40+f.rng.Intn(80))
			}
			for k := 1; ; k++ {
				c := f.snapshot(seed<<20 | int64(to)<<16 | int64(k))
				m, out := c.begin(to)
				if c.run(m, out, k) {
					break
				}
				crashes++
				c.crash()
				c.resumeAfterCrash(to)
			}
			m, out := f.begin(to)
			f.run(m, out, 1<<20)
			f.check(to)
		}
		for name, n := range f.disk.probes {
			probes[name] += n
		}
	}
	for _, name := range slices.Sorted(maps.Keys(probes)) {
		t.Logf("%8d %s", probes[name], name)
	}
	t.Logf("%d crashes", crashes)
}

// A new shard has no reserve of its own, so it needs those of the old shards.
func TestReshard_FinishesOnAFullDisk(t *testing.T) {
	f := newReshardFixture(t, 1, 1)
	w := f.shard(0)
	w.cfg.DiskReserve = 1 << 20
	w.start()
	w.runUntil(Ready)
	for !w.store.disk.reserve.exists {
		w.turn()
		w.step()
	}
	f.stop(w)

	f.disk.limit = f.disk.used()
	m, out := f.begin(3)
	if !f.run(m, out, 10_000) {
		t.Fatalf("the reshard is at step %d after %d writes found no space, want it done", m.step, f.disk.noSpaceErrors)
	}
	f.disk.limit = 0
	f.check(3)
}

// One of the two staged images may be corrupted at any point.
func TestReshard_OneStagedCopyIsEnough(t *testing.T) {
	testsize.Require(t, testsize.CI, "recovers many damaged copies")
	f, corrupted := newReshardFixture(t, 1, 1), 0
	f.open(0, 60)
	for k := 1; ; k += 3 {
		c := f.snapshot(int64(k))
		m, out := c.begin(3)
		if c.run(m, out, k) {
			break
		}
		c.crash()
		for file, data := range c.disk.volatile {
			if file.Kind == event.FileCheckpoint && file.Base == stagedFirst+int64(k%2) {
				c.disk.volatile[file] = make([]byte, len(data))
			}
		}
		m, out = c.begin(3)
		c.run(m, out, 1<<20)
		c.check(3)
		corrupted += c.disk.probes["store/staged-copy-corrupt"]
	}
	if corrupted == 0 {
		t.Error("no corrupt staged image was ever read")
	}
}

// resumeAfterCrash finishes the reshard, with further crashes. If it was not committed, the old stores may be used
// first.
func (f *reshardFixture) resumeAfterCrash(to int) {
	f.t.Helper()
	given := f.rng.Intn(2) * f.rng.Intn(20) // turns to run on the old stores
	f.drain(given)
	for {
		m, out := f.begin(to)
		if f.run(m, out, 1+f.rng.Intn(400)) {
			break
		}
		f.crash()
		f.drain(0)
	}
	f.disk.probes[fmt.Sprintf("test/moved-to-%d", to)]++
	f.check(to)
}

func (f *reshardFixture) runUntilRefused(to int) Refusal {
	f.t.Helper()
	m, out := f.begin(to)
	for range 1 << 16 {
		if r := m.Refusal(); r != nil {
			f.disk.inFlight = nil
			return *r
		}
		if m.Done() {
			f.t.Fatalf("seed %d: reshard to %d succeeded, want a refusal", f.seed, to)
		}
		f.now += event.Microsecond
		if len(f.disk.inFlight) > 0 {
			m.OnIO(f.disk.complete(f.now), out)
		} else {
			m.OnTick(f.now, out)
		}
		f.disk.submit(out)
	}
	f.t.Fatalf("seed %d: reshard to %d did not finish", f.seed, to)
	return Refusal{}
}

// A reshard requires cleanly stopped stores that hold the right partitions (S-16). A refusal leaves them unchanged.
func TestReshard_RejectsInconsistentStores(t *testing.T) {
	second := event.Machine{Role: event.RoleShard, Index: 1}
	for _, c := range []struct {
		name   string
		damage func(f *reshardFixture)
		want   string
		repair func(f *reshardFixture, before map[event.File][]byte)
	}{
		{"not stopped", func(f *reshardFixture) {
			w := f.shard(1)
			w.start()
			w.runUntil(Ready)
			f.now = w.now
			f.disk.kill()
		}, "shard-1 was not stopped cleanly", func(*reshardFixture, map[event.File][]byte) {}},
		{"missing", func(f *reshardFixture) {
			maps.DeleteFunc(f.disk.volatile, func(file event.File, _ []byte) bool { return file.Store == second })
		}, "shard-1 is missing, or holds no store", restore},
		{"corrupt", func(f *reshardFixture) {
			for file, data := range f.disk.volatile {
				if file.Store == second && file.Kind == event.FileCheckpoint {
					f.disk.volatile[file] = slices.Clone(data)
					for i := range f.disk.volatile[file] {
						f.disk.volatile[file][i] ^= 1
					}
				}
			}
		}, "the data in shard-1 cannot be used", restore},
		{"swapped", func(f *reshardFixture) {
			swapped := map[event.File][]byte{}
			for file, data := range f.disk.volatile {
				if file.Store.Role == event.RoleShard {
					file.Store.Index = 1 - file.Store.Index
				}
				swapped[file] = data
			}
			f.disk.volatile = swapped
		}, "which belongs to shard-", restore},
		{"unknown partition", func(f *reshardFixture) {
			f.disk.volatile[event.File{Kind: event.FileSegment, Store: second, Topic: event.UUID{99}}] = []byte{1}
		}, "which is not in its checkpoint", restore},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newReshardFixture(t, 1, 2)
			for i := range f.shards {
				f.open(i, 60)
			}
			before := maps.Clone(f.disk.volatile)
			c.damage(f)
			if r := f.runUntilRefused(1); !strings.Contains(r.Text, c.want) || !strings.Contains(r.Text, "Nothing") ||
				r.Code != event.HaltRefused {
				t.Fatalf("refused with %q, want %q", r.Text, c.want)
			}
			c.repair(f, before)
			f.drain(0)
			m, out := f.begin(1)
			f.run(m, out, 1<<20)
			f.check(1)
		})
	}
}

// restore puts back the shards' files.
func restore(f *reshardFixture, before map[event.File][]byte) {
	maps.DeleteFunc(f.disk.volatile, func(file event.File, _ []byte) bool { return file.Store.Role == event.RoleShard })
	for file, data := range before {
		if file.Store.Role == event.RoleShard {
			f.disk.volatile[file] = data
		}
	}
}

// drain opens and cleanly stops the old stores, as a broker does before resharding.
func (f *reshardFixture) drain(turns int) {
	f.t.Helper()
	if h := f.hard(); h.ReshardTo != 0 || int(h.Shards) != f.shards {
		return
	}
	f.disk.probes["test/given-up"]++
	for i := range f.shards {
		f.open(i, turns)
	}
}
