package soak

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/s3"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var duration = flag.Duration("duration", 2*time.Hour, "time under faults")

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) {
	s3.UseCredentials()
	// At the default rate, a heap profile cannot attribute the growth of a megabyte.
	process.Environment = append(process.Environment, "GODEBUG=memprofilerate=32768")
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.Nightly}.Run())
}

// timeout limits every wait, and the time for which a workload may make no progress.
const timeout = 3 * time.Minute

// soak is the state of a run.
type soak struct {
	*cluster
	duration time.Duration
	begun    time.Time

	writers, readers tasks
	counters         []*counter
	drained          []func() error // each returns nil once a reader has everything that the writers wrote
}

func TestSoak(t *testing.T) {
	target.Must(t, os.RemoveAll(process.OutputDir(t, "soak"))) // left by an earlier run
	dir, seed := process.OutputDir(t, "soak"), testsize.Seed(t)
	report("-duration=%s TEST_SEED=%d", *duration, seed)
	s := &soak{cluster: startCluster(t, dir), duration: *duration, begun: time.Now()}
	s.writers.init(s.cluster)
	s.readers.init(s.cluster)

	bulk, events := s.startBulk(), s.startEvents()
	s.startGroups(events)
	s.startShareGroup(events)
	s.startTransactions(events)
	table := s.startTable()
	s.startHTTP()
	s.startChurn()
	s.startBackups()
	s.run(s.mirror, "mirror create copy --topics bulk|output|table --source %s --source-config %s",
		s.brokers[0].Address, s.clientConfig("app"))
	m := s.startMonitor()
	defer m.printTable()

	s.injectFaults(rand.New(rand.NewPCG(seed, 0)), m.sampleIdleIfDue)
	s.writers.stop()
	for _, check := range s.drained {
		s.await(check)
	}
	s.readers.stop()
	report("totals: %s", s.progress())
	s.abortOn(m.checkActivity())
	s.promoteAndCompare(bulk, events, table)
	s.restoreAndCompare(events, table)
	report("tier verify:\n%s", s.run(s.brokers[0], "tier verify"))
	s.stopAndVerify()
	report("CPU: %.2f cores on average", cpuTime().Seconds()/time.Since(s.begun).Seconds())
	s.abortOn(m.checkGrowth())
	s.abortOn(s.ctx.Err())
}

func report(format string, args ...any) { fmt.Printf("soak: "+format+"\n", args...) }

// cpuTime returns the time that this process and its finished children have used.
func cpuTime() (total time.Duration) {
	for _, who := range []int{syscall.RUSAGE_SELF, syscall.RUSAGE_CHILDREN} {
		var usage syscall.Rusage
		syscall.Getrusage(who, &usage)
		total += time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	return total
}

// retention is the time for which the topics that are not tiered keep records and tombstones.
func (s *soak) retention() int64 { return max(s.duration/12, 90*time.Second).Milliseconds() }

// tasks is a set of goroutines that stop together.
type tasks struct {
	cluster *cluster
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	steps   sync.RWMutex // Each step holds it for reading.
}

func (g *tasks) init(c *cluster) {
	g.cluster = c
	g.ctx, g.cancel = context.WithCancel(c.ctx)
	c.Cleanup(g.running.Wait)
}

// repeat calls step at most once per period, until the tasks stop. An error fails the run.
func (g *tasks) repeat(name string, period time.Duration, step func(context.Context) error) {
	g.running.Go(func() {
		for next := time.Now(); target.Sleep(g.ctx, time.Until(next)); {
			next = time.Now().Add(period)
			g.steps.RLock()
			err := step(g.ctx)
			g.steps.RUnlock()
			if err != nil && !errors.Is(err, context.Canceled) {
				g.cluster.fail(fmt.Errorf("%s: %w", name, err))
			}
		}
	})
}

// pause waits for the steps in progress, and starts no others until the caller calls resume.
func (g *tasks) pause() (resume func()) {
	g.limitWait(g.steps.Lock)
	return g.steps.Unlock
}

func (g *tasks) stop() {
	g.cancel()
	g.limitWait(g.running.Wait)
	g.cluster.abortOn(g.cluster.ctx.Err())
}

// limitWait calls wait, and fails the run if that takes too long, which cancels the steps.
func (g *tasks) limitWait(wait func()) {
	late := time.AfterFunc(timeout, func() { g.cluster.fail(errors.New("a workload does not finish")) })
	wait()
	late.Stop()
}

// counter counts what a workload has completed. It must keep growing.
type counter struct {
	name    string
	total   atomic.Int64
	changed [partitions]atomic.Int64 // Unix time
}

func (s *soak) newCounter(name string) *counter {
	c := &counter{name: name}
	c.add()
	c.total.Store(0)
	s.counters = append(s.counters, c)
	return c
}

func (c *counter) add() {
	c.total.Add(1)
	for p := range c.changed {
		c.changed[p].Store(time.Now().Unix())
	}
}

// addIn is add for a workload that must advance in every partition.
func (c *counter) addIn(partition int32) {
	c.total.Add(1)
	c.changed[partition].Store(time.Now().Unix())
}

func (s *soak) progress() (line string) {
	for _, c := range s.counters {
		line += fmt.Sprintf(" %s=%d", c.name, c.total.Load())
	}
	return line[1:]
}
