package faultgen

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/rand"
	ht "github.com/highwater-log/highwater/sim/highwatertest"
	"github.com/highwater-log/highwater/sim/highwatertest/baseline"
)

// CaseEnv is the environment variable that makes Check run one case instead of searching. Its value is a seed and
// faults, separated by semicolons, as in "seed=7; kill client:worker after=2s for=1s". A failing test logs it.
// The part "real-time" makes the case run in real time.
const CaseEnv = "HIGHWATERTEST_CASE"

// Check runs test for random cases, and shrinks the first that fails. A case is a seed, which replaces cfg.Seed, and a
// schedule of faults. Each run has a new cluster, into which the faults have been injected. Only the output of the
// final case is logged. A search in which no fault fires fails.
//
// The cases run one after another in virtual time, each in its own synctest bubble. If a goroutine stops that clock, as
// those of sarama and of kafka-go's groups do, Check abandons the goroutines of that run, and continues from the same
// case as with RealTime(50). test and cfg.OnEvent are then called concurrently, so runs must share no state.
//
// If schedule is nil, Check first runs test without faults, and draws faults and chains of two around the requests of
// that run. It fails if that run fails or does nothing. Such a schedule kills the instances of Cluster.Run and gives
// them any error. Other clients get only faults that they can retry.
//
// The flag -rapid.checks sets the number of cases (100 by default, and a fifth with -short), and -rapid.seed chooses
// them. Different seeds give unrelated cases. The other flags of rapid have no effect. Shrinking takes at most 200
// runs. Two failures count as the same if the test reports them from the same place, whatever their messages.
func Check(
	t *testing.T, cfg ht.Config, schedule *rapid.Generator[[]ht.Fault], test func(testing.TB, *ht.Cluster),
	options ...Option,
) {
	t.Helper()
	s := &search{t: t, cfg: cfg, test: test}
	if deadline, ok := t.Deadline(); ok {
		s.deadline = deadline.Add(-min(reportTime, time.Until(deadline)/10))
	}
	for _, option := range options {
		s.concurrency = option.concurrency
	}
	cases := rapidFlag[int]("checks")
	if testing.Short() {
		cases = max(1, cases/5)
	}
	var err error
	if text := os.Getenv(CaseEnv); text != "" {
		err = s.repeat(text)
	} else {
		err = s.explore(schedule, cmp.Or(rapidFlag[uint64]("seed"), mathrand.Uint64()), cases)
	}
	if err != nil {
		t.Fatalf("faultgen: %v", err)
	}
}

// Option changes how Check runs its cases.
type Option struct{ concurrency int }

// RealTime makes Check use real time from the start, and run up to the given number of cases at once. A case takes as
// long as its faults and the timeouts of its clients. Pass 1 if the runs share something, such as a database. RealTime
// panics if concurrency is below 1.
func RealTime(concurrency int) Option {
	if concurrency < 1 {
		panic(fmt.Sprintf("faultgen: the concurrency of RealTime is %d, must be at least 1", concurrency))
	}
	return Option{concurrency}
}

// repeat runs the case of CaseEnv.
func (s *search) repeat(text string) error {
	brokers := cmp.Or(s.cfg.Brokers, 3)
	if s.cfg.ClusterFile != "" {
		brokers = math.MaxInt // The cluster rejects a broker that the file lacks.
	}
	c, err := parseCase(text, brokers)
	if err != nil {
		return fmt.Errorf("%s: %w", CaseEnv, err)
	}
	if c.realTime {
		s.concurrency = 1
	}
	o := s.runCases(1, func(int) testCase { return c })[0]
	s.print(o)
	switch {
	case o.failed():
		return fmt.Errorf("the case failed: %s", o.message)
	case o.unfinished == nil && o.fired == 0 && len(c.faults) > 0:
		return errNoFault
	}
	return o.unfinished
}

var errNoFault = errors.New("no fault has fired, so the test shows nothing about failures: check the triggers, and " +
	"keep the application busy until the faults are due")

// explore runs the cases of a seed. If one fails, it reports that and ends the test.
func (s *search) explore(schedule *rapid.Generator[[]ht.Fault], seed uint64, cases int) error {
	s.t.Helper()
	generate, err := s.generator(schedule)
	if err != nil {
		return err
	}
	var passed, fired, skipped, leaked int
	for i, o := range s.runCases(cases, func(i int) testCase { return generate.draw(seed, i) }) {
		switch {
		case o.failed():
			s.t.Errorf("faultgen: case %d of -rapid.seed=%d failed: %s", i+1, seed, o.message)
			s.report(s.shrink(o))
			s.t.FailNow()
		case o.unfinished != nil:
			err = cmp.Or(err, fmt.Errorf("the case %q did not finish: %w", o.testCase, o.unfinished))
		case o.skipped:
			skipped++
		default:
			passed++
			fired += o.fired
		}
		if o.leaked {
			leaked++
		}
	}
	if skipped > 0 {
		s.t.Logf("faultgen: the test skipped %d cases", skipped)
	}
	if leaked > 0 {
		s.t.Logf("faultgen: %d cases left goroutines behind, which keep their memory: close all clients", leaked)
	}
	switch {
	case err != nil:
		return fmt.Errorf("only %d of %d cases of -rapid.seed=%d passed, and %w", passed, cases, seed, err)
	case fired == 0:
		return errNoFault
	}
	s.t.Logf("faultgen: %d cases of -rapid.seed=%d passed, in which %d faults fired", passed, seed, fired)
	return nil
}

// rapidFlag returns the value of a flag of rapid. Check does not call rapid.Check, which derives the seed of a case by
// addition, so that searches with nearby seeds share most of their cases.
func rapidFlag[T any](name string) T {
	return flag.Lookup("rapid." + name).Value.(flag.Getter).Get().(T)
}

// testCase is everything that Check draws for a run.
type testCase struct {
	seed     uint64
	faults   []ht.Fault
	realTime bool
}

const realTimePart = "real-time"

func (c testCase) String() string {
	parts := []string{fmt.Sprint("seed=", c.seed)}
	if c.realTime {
		parts = append(parts, realTimePart)
	}
	for _, f := range c.faults {
		parts = append(parts, f.String())
	}
	return strings.Join(parts, "; ")
}

func parseCase(text string, brokers int) (c testCase, err error) {
	parts := strings.Split(text, ";")
	seed, ok := strings.CutPrefix(strings.TrimSpace(parts[0]), "seed=")
	c.seed, err = strconv.ParseUint(seed, 10, 64)
	if !ok || err != nil {
		return c, fmt.Errorf("the case starts with %q, expected seed=NUMBER", parts[0])
	}
	for _, part := range parts[1:] {
		if strings.TrimSpace(part) == realTimePart {
			c.realTime = true
			continue
		}
		f, err := ht.ParseFault(strings.TrimSpace(part), brokers)
		if err != nil {
			return c, err
		}
		c.faults = append(c.faults, f)
	}
	return c, ht.ValidateChains(c.faults...)
}

// generator draws the faults of a case.
type generator func(*rand.Source) []ht.Fault

// draw returns case i of the search with the given seed.
func (g generator) draw(seed uint64, i int) testCase {
	rng := rand.New(rand.Mix2(seed, uint64(i)))
	return testCase{seed: rng.Uint64N(baseline.Seeds), faults: g(rng)}
}

// search is one call of Check.
type search struct {
	t    *testing.T
	cfg  ht.Config
	test func(testing.TB, *ht.Cluster)

	concurrency int       // of runs in real time; 0 while the search uses virtual time
	deadline    time.Time // when runs are abandoned; zero for never
}

// generator returns one for schedule, or for the default schedule if that is nil.
func (s *search) generator(schedule *rapid.Generator[[]ht.Fault]) (generator, error) {
	if schedule != nil {
		return func(rng *rand.Source) []ht.Fault { return schedule.Example(int(rng.Uint64())) }, nil
	}
	o := s.runCases(1, func(int) testCase { return testCase{} })[0]
	switch {
	case o.failed():
		return nil, fmt.Errorf("the test fails without faults, so there is no search:\n%s", o.publish())
	case o.unfinished != nil:
		return nil, fmt.Errorf("the run without faults did not finish: %w", o.unfinished)
	case o.skipped:
		s.t.Skip(o.log)
	}
	b, err := baseline.New(o.activity, time.Minute)
	if err != nil {
		return nil, err
	}
	return func(rng *rand.Source) []ht.Fault { return slices.Concat(b.Draw(rng)...) }, nil
}

// report logs the final case. In virtual time, where that is cheap, it first checks that the case fails again.
func (s *search) report(o *outcome) {
	if s.concurrency > 1 {
		o.log += "Several cases ran at once. If they share state, pass faultgen.RealTime(1) to Check.\n"
	}
	passes := 0
	for s.concurrency == 0 && passes < confirmations {
		if again := s.run(o.testCase); again.failed() || again.unfinished != nil {
			break
		}
		passes++
	}
	if passes == confirmations {
		o.log = fmt.Sprintf("It has passed %d times since it failed, so it depends on a race. Its earlier output:\n%s",
			passes, o.log)
	}
	s.print(o)
}

func (s *search) print(o *outcome) {
	_, _ = fmt.Fprintf(s.t.Output(), "Case: %s\n%s", o.testCase, o.publish()) // the test's log cannot fail
}
