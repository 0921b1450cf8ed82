package highwatertest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/replica"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/check/external"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/shape"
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

// Cluster is a running cluster. It is safe for concurrent use.
type Cluster struct {
	cfg        Config
	search     searchRun // nil outside a search
	addrs      []string
	began      time.Time  // when the cluster became ready
	origin     event.Time // the simulation's time then
	done       chan struct{}
	goroutines sync.WaitGroup
	closing    atomic.Bool
	finished   chan struct{} // closed once closeErr is set
	closeErr   error
	watchdog   watchdog

	mu        sync.Mutex
	sim       *simulation
	checkers  *external.Checkers
	faults    injector
	network   network
	instances []*Instance
	records   recordStore
	history   history
	timer     *time.Timer
	wakeAt    event.Time // when timer fires
	violation error
	closed    bool
	closedAt  time.Duration
}

// Start returns a cluster whose brokers and topics are ready. It takes no virtual time. The caller must call Close.
func Start(cfg Config) (*Cluster, error) { return start(cfg, nil) }

// start is Start for a run of a search, or for nil.
func start(cfg Config, run searchRun) (*Cluster, error) {
	c := &Cluster{cfg: cfg, search: run, done: make(chan struct{}), finished: make(chan struct{})}
	if err := c.boot(); err != nil {
		c.closeListeners()
		return nil, err
	}
	c.began, c.origin, c.timer = time.Now(), c.sim.Now(), time.NewTimer(0)
	c.sim.SetWall(c.began.UnixMilli())
	c.history.recording = true
	c.history.down = make([]bool, len(c.addrs))
	c.watchdog.start(run)
	c.goroutines.Go(c.run)
	for _, l := range cfg.Listeners {
		c.goroutines.Go(func() { c.serve(l) })
	}
	return c, nil
}

func (c *Cluster) boot() (err error) {
	file, err := c.cfg.load()
	if err != nil {
		return err
	}
	c.addrs, err = c.cfg.addrs(file)
	if err != nil {
		return err
	}
	configs := c.cfg.entries(file)
	settings, err := metadata.NewSettings(configs, broker.LargestBatch())
	if err != nil {
		return err
	}
	const century = 100 * 365 * 24 * 60 // in minutes; avoids overflow
	retention := min(settings.Int64(metadata.OffsetsRetention), century)
	c.checkers = external.New(event.Time(retention) * 60 * event.Second)
	c.network.cluster, c.history.cluster = c, c
	cfg := cluster.Production(c.cfg.Seed, time.Now().UnixMilli(), c.addrs, configs)
	if file != nil {
		shape.Apply(&cfg, file)
	}
	c.sim = newSimulation(cfg)
	c.sim.Attach(c.checkers.Hooks(), cluster.Hooks{OnAppend: c.onAppend, OnChange: c.onChange})
	c.sim.Launch()
	if checker, text := c.sim.Failure(); checker == property.InvalidPlan {
		return errors.New(text)
	}
	c.faults = injector{cluster: c, sim: c.sim, seed: c.cfg.Seed, next: event.Never}
	if file != nil {
		err = shape.CreateTopics(c.sim.Cluster, file)
	}
	for _, name := range slices.Sorted(maps.Keys(c.cfg.Topics)) {
		err = errors.Join(err, createTopic(c.sim, name, c.cfg.Topics[name]))
	}
	c.sim.Converge()
	c.noteViolation()
	return errors.Join(c.violation, err)
}

// Addrs returns the HOST:PORT of each broker, by ID. Without Config.Listeners, only Dial can reach them.
func (c *Cluster) Addrs() []string {
	return slices.Clone(c.addrs[:c.sim.BrokerCount()])
}

// Find returns the IDs of the brokers that target currently refers to, or why there are none. A broker that has failed
// keeps its partitions until the controller notices.
func (c *Cluster) Find(target Target) ([]int, error) {
	c.lock()
	defer c.unlock()
	return target.resolve(c.sim)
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

// Validate returns why Inject would reject one of the faults. If it would not, but one names a client that has not
// connected yet, the error wraps ErrUnknownClient and lists the clients. Inject accepts such a fault, which waits for
// the client.
func (c *Cluster) Validate(faults ...Fault) error {
	c.lock()
	defer c.unlock()
	for i, f := range faults {
		if err := c.faults.admit(f, i); err != nil {
			return fmt.Errorf("fault %q: %w", f, err)
		}
	}
	if err := c.faults.validateChains(faults); err != nil {
		return err
	}
	for _, f := range faults {
		if err := c.network.checkClientsOf(f); err != nil {
			return fmt.Errorf("fault %q: %w", f, err)
		}
	}
	return nil
}

// Faults returns the state of the injected faults, in the order of Inject. Of those that are over, at least the last
// thousand are listed.
func (c *Cluster) Faults() []FaultStatus {
	c.lock()
	defer c.unlock()
	return c.faults.statuses()
}

// Clients returns the sorted names of the instances, and of the first thousand clients that have connected.
func (c *Cluster) Clients() []string {
	c.lock()
	defer c.unlock()
	return slices.Clone(c.network.clients)
}

// Close kills all instances, ends all faults and connections, lets the cluster recover, restarts it from its durable
// data and stops it. It takes no virtual time, except to wait for the instances to return. Further calls return the
// same result. Faults, Timeline, Records and Check still work afterwards.
//
// The error reports instances that panicked or did not return. It wraps ErrNotFired for faults that never fired, and a
// *Violation unless all of the following held:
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
func (c *Cluster) Close() error { return c.close(true) }

// close is Close, but the recovery and the restart are optional unless there is an error.
func (c *Cluster) close(finalChecks bool) error {
	if c.closing.CompareAndSwap(false, true) {
		defer close(c.finished)
		defer c.watchdog.stop()
		err := c.shutDown(finalChecks)
		c.goroutines.Wait()
		c.closeErr = errors.Join(err, c.awaitInstances())
	} else {
		<-c.finished // unlike a sync.Once, this lets virtual time pass
	}
	return c.closeErr
}

func (c *Cluster) shutDown(finalChecks bool) error {
	c.lock()
	defer c.mu.Unlock()
	c.closed, c.closedAt = true, c.elapsed()
	c.timer.Stop()
	close(c.done)
	c.closeListeners()
	c.history.recording = false
	for _, instance := range c.instances {
		instance.kill()
		instance.stop()
	}
	err := c.faults.stop()
	c.network.close()
	if finalChecks || err != nil {
		c.sim.Settle()
		for _, group := range c.checkers.Groups() {
			fetchOffsets(c.sim, group)
		}
	}
	c.noteViolation()
	return errors.Join(c.violation, err)
}

// run advances the simulation while no caller does.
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

// lock acquires the simulation and brings it up to the current time.
func (c *Cluster) lock() {
	c.mu.Lock()
	if c.closed {
		return
	}
	now := c.now()
	c.network.flush(now)
	for next := c.next(); next <= now; next = c.next() {
		c.sim.AdvanceTo(next)
		c.history.noteBrokers()
		if c.faults.next <= next {
			c.faults.poll()
		}
	}
	c.sim.AdvanceTo(now)
	c.network.wakeReader(now)
	c.noteViolation()
}

// next returns the time of the next event of the simulation or the injector.
func (c *Cluster) next() event.Time { return min(c.sim.Next(), c.faults.next) }

// Each wake-up is delayed, so that it handles many events. The delay is a quarter of the time for which the clients
// have been silent, within these bounds. Only a response that has waited, such as an empty fetch, is that late.
const (
	minSlack = 2 * event.Millisecond
	maxSlack = 250 * event.Millisecond
)

// unlock sets the timer for the next event and releases the simulation.
func (c *Cluster) unlock() {
	at := c.faults.nextAtClient()
	if next := c.next(); next != event.Never {
		silent := next - max(c.network.writtenAt, c.network.wokenAt, c.faults.lastEnd)
		at = min(at, next+min(max(silent/4, minSlack), maxSlack))
	}
	if len(c.network.written) > 0 {
		at = min(at, c.network.writtenAt+minSlack)
	}
	if len(c.network.arrived) > 0 {
		at = min(at, c.sim.Now()+event.Microsecond)
	}
	if at < c.wakeAt && !c.closed {
		c.wakeAt = at
		c.timer.Reset(time.Duration(at - c.now()))
	}
	c.mu.Unlock()
}

func (c *Cluster) now() event.Time { return c.origin + event.Time(time.Since(c.began)) }

// elapsed returns the simulation's time since the cluster became ready.
func (c *Cluster) elapsed() time.Duration { return time.Duration(c.sim.Now() - c.origin) }

func (c *Cluster) onAppend(_ *cluster.Cluster, a ledger.Append) {
	if a.Replica.Role == replica.Leader {
		c.records.add(a, c.history.onAppend(a))
	}
}

func (c *Cluster) onChange(_ *cluster.Cluster, change ledger.Change) {
	if change.Commits {
		c.records.version++
	}
	c.history.onChange(change)
}

func (c *Cluster) noteViolation() {
	if checker, text := c.sim.Failure(); checker != "" && c.violation == nil {
		c.violation = &Violation{checker, text}
		c.emit(Event{Kind: Violated, Reason: c.violation.Error()})
	}
}

func (c *Cluster) emit(e Event) {
	e.At = c.elapsed()
	c.history.onEvent(e)
	if c.cfg.OnEvent != nil {
		c.cfg.OnEvent(e)
	}
}
