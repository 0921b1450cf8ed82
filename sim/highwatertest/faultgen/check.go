package faultgen

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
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

// CaseEnv is the environment variable that makes Check replay one case instead of searching; see [Replay]. Its value is
// a seed and faults, separated by semicolons, as in "seed=7; kill client:worker after=2s for=1s". A failing test logs
// it. The part "real-time" makes the case run in real time, and "input=NUMBER" selects the input of [CheckInputs].
const CaseEnv = "HIGHWATERTEST_CASE"

// Check runs test for random cases, and shrinks the first that fails. A case is a seed, which replaces cfg.Seed, and a
// schedule of faults. Each run has a new cluster, into which the faults have been injected. Check logs the final case
// without the faults that did not fire, how often that fails in 20 more runs, and its output. A search in which no
// fault fires fails, and so does one whose schedule names something that not even a run without faults uses.
//
// The cases run one after another in virtual time, each in its own synctest bubble. So that a case repeats, GOMAXPROCS
// is 1 while it runs, which also applies to parallel tests. If a goroutine stops the virtual clock, as those of sarama
// and of kafka-go's groups do, Check abandons the goroutines of that run, and continues from the same case as with
// RealTime(50). test and cfg.OnEvent are then called concurrently, so runs must share no state.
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
	(&search{t: t, cfg: cfg, test: test}).check(schedule, options)
}

// CheckInputs is [Check] for cases that also have an input, such as a list of orders, which it draws from inputs for
// each run. The default schedule is derived from a run with one of the larger inputs.
//
// Shrinking tries other inputs of the generator that are shorter when printed, so it may not reach the smallest. A case
// names its input by a number, which gives the same value for as long as the generator is the same, and by a checksum.
// Replay fails if the value has changed. An input that prints differently each time, as pointers do, has no checksum.
func CheckInputs[T any](
	t *testing.T, cfg ht.Config, schedule *rapid.Generator[[]ht.Fault], inputs *rapid.Generator[T],
	test func(testing.TB, *ht.Cluster, T), options ...Option,
) {
	t.Helper()
	searchWithInputs(t, cfg, inputs, test).check(schedule, options)
}

// sampleInputs is the number of inputs from which shrinking chooses.
const sampleInputs = 500

func searchWithInputs[T any](
	t *testing.T, cfg ht.Config, inputs *rapid.Generator[T], test func(testing.TB, *ht.Cluster, T),
) *search {
	s := &search{t: t, cfg: cfg}
	s.formatInput = func(input int) string { return fmt.Sprintf("%+v", inputs.Example(input)) }
	s.test = func(t testing.TB, c *ht.Cluster) { test(t, c, inputs.Example(t.(*recorder).outcome().testCase.input)) }
	sizes := map[int]int{}
	for i := 1; i <= sampleInputs; i++ {
		s.samples, sizes[i] = append(s.samples, i), len(s.formatInput(i))
	}
	slices.SortStableFunc(s.samples, func(a, b int) int { return sizes[a] - sizes[b] })
	return s
}

func (s *search) check(schedule *rapid.Generator[[]ht.Fault], options []Option) {
	s.t.Helper()
	if deadline, ok := s.t.Deadline(); ok {
		s.deadline = deadline.Add(-min(reportTime, time.Until(deadline)/10))
	}
	text := os.Getenv(CaseEnv)
	for _, option := range options {
		s.concurrency, text = cmp.Or(option.concurrency, s.concurrency), cmp.Or(text, option.replay)
	}
	cases := rapidFlag[int]("checks")
	if testing.Short() {
		cases = max(1, cases/5)
	}
	var err error
	if text != "" {
		err = s.replay(text)
	} else {
		err = s.explore(schedule, cmp.Or(rapidFlag[uint64]("seed"), mathrand.Uint64()), cases)
	}
	if err != nil {
		s.t.Fatalf("faultgen: %v", err)
	}
}

// Option changes how Check runs its cases.
type Option struct {
	concurrency int
	replay      string
}

// RealTime makes Check use real time from the start, and run up to the given number of cases at once. A case takes as
// long as its faults and the timeouts of its clients. Pass 1 if the runs share something, such as a database. RealTime
// panics if concurrency is below 1.
func RealTime(concurrency int) Option {
	if concurrency < 1 {
		panic(fmt.Sprintf("faultgen: the concurrency of RealTime is %d, must be at least 1", concurrency))
	}
	return Option{concurrency: concurrency}
}

// Replay makes Check run a case that it has logged, as a regression test, instead of searching. text has the form of
// [CaseEnv], which takes precedence. Replay panics if text is empty.
//
// So that the case does not pass by chance, it must pass 20 runs, or in real time as many as run at once, from 3 to 20.
// Every other run has another seed, because a change of the application can move a failure to another timing. The test
// also fails if one of the faults fires in none of the runs, or if it skips a run with the case's own seed.
func Replay(text string) Option {
	if text == "" {
		panic("faultgen: the case of Replay is empty: pass the text that a failed search logs after \"Case:\"")
	}
	return Option{replay: text}
}

// maxRepeats is how often a case is run to learn whether it fails.
const maxRepeats = 20

// repeats returns maxRepeats, or fewer if those would take several rounds in real time.
func (s *search) repeats() int {
	return min(maxRepeats, max(confirmations, cmp.Or(s.concurrency, maxRepeats)))
}

// replay runs the case of Replay or CaseEnv until it fails, or has passed often enough.
func (s *search) replay(text string) error {
	s.t.Helper()
	brokers := cmp.Or(s.cfg.Brokers, 3)
	if s.cfg.ClusterFile != "" {
		brokers = math.MaxInt // The cluster rejects a broker that the file lacks.
	}
	c, err := parseCase(text, brokers)
	switch {
	case err != nil:
		return fmt.Errorf("the case %q is invalid: %w", text, err)
	case (c.input != 0) != (s.samples != nil):
		return fmt.Errorf("the case %q is of another test: input=NUMBER is for CheckInputs, which needs it", text)
	case c.checksum != "" && c.checksum != s.checksum(c.input):
		return fmt.Errorf("the input of the case %q is now %s, so its generator has changed: search for another "+
			"case, or pass the logged input to the test and use Check", text, s.formatInput(c.input))
	case c.realTime:
		s.concurrency = cmp.Or(s.concurrency, defaultConcurrency)
	}
	outcomes := s.runCases(1, func(int) testCase { return c }) // alone, for those who debug it
	if first := outcomes[0]; !first.failed() && first.unfinished == nil {
		outcomes = append(outcomes, s.runCases(s.repeats()-1, func(i int) testCase {
			return c.withSeedOffset(i % 2 * i)
		})...)
	}
	for i, o := range outcomes {
		if o.failed() {
			s.print(o)
			return fmt.Errorf("run %d of the case failed: %s", i+1, o.message)
		}
		err = cmp.Or(err, o.unfinished)
	}
	s.print(outcomes[0])
	skipped := 0
	for i, o := range outcomes {
		if !o.skipped {
			continue
		}
		skipped++
		if err == nil && o.testCase.seed == c.seed {
			err = fmt.Errorf("the test skipped run %d, so the case no longer tests what it did", i+1)
		}
	}
	for i, f := range c.faults {
		fired := func(o *outcome) bool { return !o.skipped && !slices.Contains(o.idle, i) }
		if err == nil && !slices.ContainsFunc(outcomes, fired) && !s.isPreempted(f, outcomes[0]) {
			err = fmt.Errorf("fault %q %w in %d runs, so the case no longer tests what it did: edit it, or search "+
				"for another", f, ht.ErrNotFired, len(outcomes))
		}
	}
	if err == nil {
		s.t.Logf("faultgen: the case passed %d of %d runs", len(outcomes)-skipped, len(outcomes))
	}
	return err
}

// isPreempted reports whether f is an optional fault of CaseEnv whose names the test uses without faults, but not in o.
// A regression test has no such excuse, because it must keep testing what it did.
func (s *search) isPreempted(f ht.Fault, o *outcome) bool {
	return os.Getenv(CaseEnv) != "" && slices.Contains(o.unknown, f) && s.runWithoutFaults([]ht.Fault{f}).nameErr == nil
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
	var suspects []ht.Fault
	for i, o := range s.runCases(cases, func(i int) testCase { return s.draw(generate, seed, i) }) {
		switch {
		case o.failed():
			s.t.Errorf("faultgen: case %d of -rapid.seed=%d failed: %s", i+1, seed, o.message)
			s.print(s.measure(s.shrink(o)))
			s.t.FailNow()
		case o.unfinished != nil:
			err = cmp.Or(err, fmt.Errorf("the case %q did not finish: %w", o.testCase, o.unfinished))
		case o.skipped:
			skipped++
		default:
			passed++
			fired += o.fired
		}
		for _, f := range o.unknown {
			if schedule != nil || !slices.Contains(o.testCase.faults, f) { // A person wrote its names.
				suspects = append(suspects, f)
			}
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
	case len(suspects) > 0:
		switch o := s.runWithoutFaults(suspects); {
		case o.failed():
			return fmt.Errorf("the test fails without faults:\n%s", s.describe(o))
		case o.nameErr != nil:
			return fmt.Errorf("%w; a run without faults does not use that name either", o.nameErr)
		}
	}
	if fired == 0 {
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
	input    int    // the seed of the generator of inputs; 0 without one
	checksum string // of that input; empty unless the case is described or parsed
	faults   []ht.Fault
	realTime bool
	suspects []ht.Fault // not injected, but checked for names that never exist
}

func (c testCase) withSeedOffset(n int) testCase {
	c.seed += uint64(n)
	return c
}

const realTimePart = "real-time"

func (c testCase) String() string {
	parts := []string{fmt.Sprint("seed=", c.seed)}
	if c.input != 0 {
		parts = append(parts, strings.TrimSuffix(fmt.Sprintf("input=%d/%s", c.input, c.checksum), "/"))
	}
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
		part = strings.TrimSpace(part)
		switch input, isInput := strings.CutPrefix(part, "input="); {
		case part == realTimePart:
			c.realTime = true
		case isInput:
			input, c.checksum, _ = strings.Cut(input, "/")
			c.input, err = strconv.Atoi(input)
		default:
			var f ht.Fault
			f, err = ht.ParseFault(part, brokers)
			c.faults = append(c.faults, f)
		}
		if err != nil {
			return c, err
		}
	}
	return c, ht.ValidateChains(c.faults...)
}

// generator draws the faults of a case.
type generator func(*rand.Source) []ht.Fault

// draw returns case i of the search with the given seed.
func (s *search) draw(generate generator, seed uint64, i int) testCase {
	rng := rand.New(rand.Mix2(seed, uint64(i)))
	c := testCase{seed: rng.Uint64N(baseline.Seeds), faults: generate(rng)}
	if s.samples != nil {
		c.input = 1 + rng.IntN(baseline.Seeds)
	}
	return c
}

// search is one call of Check.
type search struct {
	t    *testing.T
	cfg  ht.Config
	test func(testing.TB, *ht.Cluster)

	// These are nil unless the test has inputs.
	formatInput func(input int) string
	samples     []int // of inputs, in order of their printed length

	concurrency int       // of runs in real time; 0 while the search uses virtual time
	deadline    time.Time // when runs are abandoned; zero for never
}

// generator returns one for schedule, or for the default schedule if that is nil.
func (s *search) generator(schedule *rapid.Generator[[]ht.Fault]) (generator, error) {
	if schedule != nil {
		return func(rng *rand.Source) []ht.Fault { return schedule.Example(int(rng.Uint64())) }, nil
	}
	o := s.runWithoutFaults(nil)
	switch {
	case o.failed():
		return nil, fmt.Errorf("the test fails without faults, so there is no search:\n%s", s.describe(o))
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

// runWithoutFaults runs the test with one of the larger inputs, and checks the names in the suspects.
func (s *search) runWithoutFaults(suspects []ht.Fault) *outcome {
	c := testCase{suspects: suspects}
	if s.samples != nil {
		c.input = s.samples[len(s.samples)*3/4]
	}
	return s.runCases(1, func(int) testCase { return c })[0]
}

// measure runs a failed case again, and returns a failure whose log begins with how often it repeated.
func (s *search) measure(failure *outcome) *outcome {
	c, runs, failures := failure.testCase, 0, 0
	unfinished := func(o *outcome) bool { return o.unfinished != nil }
	for _, o := range s.runUntil(s.repeats(), func(int) testCase { return c }, unfinished) {
		if o.failed() || o.unfinished == nil {
			runs++
		}
		if o.place == failure.place {
			failures++
			if len(failure.idle) > len(o.idle) { // The timeline should not list the faults that were removed.
				failure = o
			}
		}
	}
	note := fmt.Sprintf("It failed again in %d of %d runs.\n", failures, runs)
	switch {
	case runs == 0:
		note = "It was not run again, because the -timeout of go test is near or its clock has stopped.\n"
	case failures < runs:
		note += "It depends on something that no seed fixes, such as real time, a race or the order of a map.\n"
	}
	if s.concurrency > 1 {
		note += "Several cases ran at once. If they share state, pass faultgen.RealTime(1) to Check.\n"
	}
	failure.log = note + failure.log
	return failure
}

// describe returns the case, the input and the output of a run, and writes its page if it has failed.
func (s *search) describe(o *outcome) string {
	c, input := o.testCase, ""
	if s.samples != nil {
		c.checksum = s.checksum(c.input)
		input = fmt.Sprintf("Input: %s\n", s.formatInput(c.input))
	}
	header := fmt.Sprintf("Case: %s\n%s", c, input)
	text := header + o.log
	for _, report := range o.reports {
		text += report(o.message, header+o.log, CaseEnv+"="+c.String())
	}
	return text
}

// checksum identifies the value of an input. It is empty if two draws of that input print differently.
func (s *search) checksum(input int) string {
	text := s.formatInput(input)
	if s.formatInput(input) != text {
		return ""
	}
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text)))
}

func (s *search) print(o *outcome) {
	_, _ = fmt.Fprint(s.t.Output(), s.describe(o)) // the test's log cannot fail
}
