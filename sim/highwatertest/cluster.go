package highwatertest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check"
	"github.com/highwater-log/highwater/sim/world"
)

// ErrNotFired is wrapped by the error of [Cluster.Close] for each fault that never fired.
var ErrNotFired = errors.New("never fired")

// Violation reports a bug in Highwater: the brokers violated an invariant or did not recover from the faults.
type Violation struct {
	Invariant property.Name // such as property.LostRecord or property.Liveness
	Detail    string
}

func (v *Violation) Error() string {
	return fmt.Sprintf("the brokers violated %s, which is a bug in Highwater: %s", v.Invariant, v.Detail)
}

// TB is the part of *testing.T, *testing.B and *rapid.T that New uses.
type TB interface {
	Helper()
	Cleanup(func())
	Logf(format string, args ...any)
	Failed() bool
	Fatalf(format string, args ...any)
}

// Cluster is a running cluster. It is safe for concurrent use.
type Cluster struct {
	cfg        Config
	addrs      []string
	began      time.Time  // when the cluster became ready
	origin     event.Time // the world's time then
	done       chan struct{}
	goroutines sync.WaitGroup
	closeOnce  func() error
	watchdog   watchdog

	mu        sync.Mutex
	world     *world.External
	checkers  *check.External
	faults    injector
	timer     *time.Timer
	wakeAt    event.Time // when timer fires
	violation error
	closed    bool
}

// New starts a cluster that is closed when the test ends. An error from Start or Close fails the test.
func New(t TB, cfg Config) *Cluster {
	t.Helper()
	if cfg.OnEvent == nil {
		cfg.OnEvent = func(e Event) { t.Logf("highwatertest: %s", e) }
	}
	c, err := Start(cfg)
	if err != nil {
		t.Fatalf("highwatertest: %v", err)
	}
	t.Cleanup(func() {
		t.Helper()
		report := t.Fatalf // rapid may miss an Errorf in a cleanup function
		if t.Failed() {
			report = t.Logf // keep the first failure as the one that rapid shrinks
		}
		if err := c.Close(); err != nil {
			report("highwatertest: seed %d: %v", cfg.Seed, err)
		}
	})
	return c
}

// Start returns a cluster whose brokers and topics are ready. It takes no virtual time. The caller must call Close.
func Start(cfg Config) (*Cluster, error) {
	c := &Cluster{cfg: cfg, done: make(chan struct{})}
	if err := c.boot(); err != nil {
		c.closeListeners()
		return nil, err
	}
	c.began, c.origin, c.timer, c.closeOnce = time.Now(), c.world.Now(), time.NewTimer(0), sync.OnceValue(c.close)
	c.world.SetWall(c.began.UnixMilli())
	c.watchdog.start()
	c.goroutines.Go(c.run)
	for _, l := range cfg.Listeners {
		c.goroutines.Go(func() { c.serve(l) })
	}
	return c, nil
}

func (c *Cluster) boot() (err error) {
	c.addrs, err = c.cfg.addrs()
	if err != nil {
		return err
	}
	configs := c.cfg.entries()
	settings, err := metadata.NewSettings(configs, broker.LargestBatch())
	if err != nil {
		return err
	}
	const century = 100 * 365 * 24 * 60 // in minutes; avoids overflow
	retention := min(settings.Int64(metadata.OffsetsRetention), century)
	c.checkers = check.NewExternal(event.Time(retention) * 60 * event.Second)
	c.world = world.NewExternal(world.ExternalConfig{
		Seed: c.cfg.Seed, WallMs: time.Now().UnixMilli(), Addrs: c.addrs, Configs: configs, Hooks: c.checkers.Hooks(),
		DropResponse: c.faults.dropResponse,
	})
	if checker, text := c.world.Failure(); checker == property.InvalidPlan {
		return errors.New(text)
	}
	c.faults = injector{world: c.world, seed: c.cfg.Seed, emit: c.emit, next: event.Never}
	for _, name := range slices.Sorted(maps.Keys(c.cfg.Topics)) {
		err = errors.Join(err, createTopic(c.world, name, c.cfg.Topics[name]))
	}
	c.world.Converge()
	c.noteViolation()
	return errors.Join(c.violation, err)
}

// Addrs returns the HOST:PORT of each broker, by ID. Without Config.Listeners, only Dial can reach them.
func (c *Cluster) Addrs() []string { return slices.Clone(c.addrs) }

// Find returns the IDs of the brokers that target currently refers to, or why there are none. A broker that has failed
// keeps its partitions until the controller notices.
func (c *Cluster) Find(target Target) ([]int, error) {
	c.lock()
	defer c.unlock()
	return target.resolve(c.world)
}

// Inject schedules faults and returns without waiting. Those without a delay fire at once, in order, if they can. A
// fault that cannot fire yet, for example because its target is down or does not exist, waits until it can. Close
// reports faults that were invalid or never fired.
func (c *Cluster) Inject(faults ...Fault) {
	c.lock()
	defer c.unlock()
	if !c.closed {
		c.faults.add(faults)
	}
}

// Close ends all faults and connections, lets the cluster recover, restarts it from its durable data and stops it. It
// takes no virtual time. Further calls return the same result.
//
// The error wraps ErrNotFired for faults that never fired, and a *Violation unless all of the following held:
//
//   - Batches were durable on enough disks when they were acknowledged.
//   - Batches that were fetched or acknowledged with acks=all never changed, and are on every replica unless they were
//     deleted or compacted.
//   - No batch of an idempotent producer was stored twice.
//   - Fetches returned intact, committed batches without gaps.
//   - Fetches with read_committed delivered the batches of committed transactions, and of no others.
//   - No partition ended a transaction differently than EndTxn acknowledged (only for version 5 and later).
//   - No acknowledged OffsetCommit was lost.
//   - Replicas and metadata agreed, each epoch had one leader, and the cluster recovered.
func (c *Cluster) Close() error { return c.closeOnce() }

func (c *Cluster) close() error {
	defer c.goroutines.Wait()
	c.lock()
	defer c.mu.Unlock()
	c.closed = true
	c.watchdog.stop()
	c.timer.Stop()
	close(c.done)
	c.closeListeners()
	err := c.faults.stop()
	c.world.Settle()
	for _, group := range c.checkers.Groups() {
		fetchOffsets(c.world, group)
	}
	c.noteViolation()
	return errors.Join(c.violation, err)
}

// run advances the world while no caller does.
func (c *Cluster) run() {
	for {
		select {
		case <-c.timer.C:
			c.watchdog.advanced.Store(true)
			c.lock()
			c.wakeAt = event.Never
			c.unlock()
		case <-c.done:
			return
		}
	}
}

// lock acquires the world and brings it up to the current time.
func (c *Cluster) lock() {
	c.mu.Lock()
	if c.closed {
		return
	}
	now := c.now()
	for c.faults.next <= now {
		c.world.AdvanceTo(c.faults.next)
		c.faults.poll()
	}
	c.world.AdvanceTo(now)
	c.noteViolation()
}

// timerSlack delays each wake-up, so that it handles many events.
const timerSlack = event.Millisecond

// unlock sets the timer for the next event and releases the world.
func (c *Cluster) unlock() {
	if next := min(c.world.Next(), c.faults.next); next < c.wakeAt-timerSlack && !c.closed {
		c.wakeAt = next + timerSlack
		c.timer.Reset(time.Duration(c.wakeAt - c.now()))
	}
	c.mu.Unlock()
}

func (c *Cluster) now() event.Time { return c.origin + event.Time(time.Since(c.began)) }

func (c *Cluster) noteViolation() {
	if checker, text := c.world.Failure(); checker != "" && c.violation == nil {
		c.violation = &Violation{checker, text}
		c.emit(Event{Kind: Violated, Reason: c.violation.Error()})
	}
}

func (c *Cluster) emit(e Event) {
	e.At = time.Duration(c.world.Now() - c.origin)
	if c.cfg.OnEvent != nil {
		c.cfg.OnEvent(e)
	}
}
