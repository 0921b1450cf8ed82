package faultgen

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	mathrand "math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/highwater-log/highwater/core/rand"
	ht "github.com/highwater-log/highwater/sim/highwatertest"
	"github.com/highwater-log/highwater/sim/highwatertest/baseline"
)

// CaseEnv is the environment variable that makes Check run one case instead of searching. Its value is a seed and
// faults, separated by semicolons, as in "seed=7; kill client:worker after=2s for=1s". A failing test logs it.
const CaseEnv = "HIGHWATERTEST_CASE"

// Check runs test for random cases, and shrinks the first that fails. A case is a seed, which replaces cfg.Seed, and a
// schedule of faults. Each run has its own synctest bubble and a new cluster, into which the faults have been injected.
// Only the output of the final case is logged.
//
// If schedule is nil, Check first runs test without faults, and draws faults and chains of two around the requests of
// that run. It fails if that run fails or does nothing. Such a schedule kills the instances of Cluster.Run and gives
// them any error. Other clients get only faults that they can retry.
//
// The flag -rapid.checks sets the number of cases (100 by default, and a fifth with -short), and -rapid.seed chooses
// them. Different seeds give unrelated cases. The other flags of rapid have no effect. Shrinking takes at most 200
// runs. Two failures count as the same if the test reports them from the same place, whatever their messages.
func Check(t *testing.T, cfg ht.Config, schedule *rapid.Generator[[]ht.Fault], test func(testing.TB, *ht.Cluster)) {
	t.Helper()
	s := &search{t: t, cfg: cfg, test: test}
	if text := os.Getenv(CaseEnv); text != "" {
		brokers := cmp.Or(cfg.Brokers, 3)
		if cfg.ClusterFile != "" {
			brokers = math.MaxInt // The cluster rejects a broker that the file lacks.
		}
		c, err := parseCase(text, brokers)
		if err != nil {
			t.Fatalf("faultgen: %s: %v", CaseEnv, err)
		}
		o := s.run(c)
		s.print(c, o.log)
		if o.failed() {
			t.FailNow()
		}
		return
	}
	generate, err := s.generator(schedule)
	if err != nil {
		t.Fatalf("faultgen: %v", err)
	}
	seed, cases, fired := cmp.Or(rapidFlag[uint64]("seed"), mathrand.Uint64()), rapidFlag[int]("checks"), 0
	if testing.Short() {
		cases = max(1, cases/5)
	}
	for i := range cases {
		c := generate.draw(seed, i)
		o := s.run(c)
		if o.failed() {
			t.Errorf("faultgen: case %d of -rapid.seed=%d failed: %s", i+1, seed, o.message)
			s.report(s.shrink(c, o))
			t.FailNow()
		}
		fired += o.fired
	}
	t.Logf("faultgen: %d cases of -rapid.seed=%d passed, in which %d faults fired", cases, seed, fired)
}

// rapidFlag returns the value of a flag of rapid. Check does not call rapid.Check, which derives the seed of a case by
// addition, so that searches with nearby seeds share most of their cases.
func rapidFlag[T any](name string) T {
	return flag.Lookup("rapid." + name).Value.(flag.Getter).Get().(T)
}

// testCase is everything that Check draws for a run.
type testCase struct {
	seed   uint64
	faults []ht.Fault
}

func (c testCase) String() string {
	parts := []string{fmt.Sprint("seed=", c.seed)}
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
	return testCase{rng.Uint64N(baseline.Seeds), g(rng)}
}

// search is one call of Check.
type search struct {
	t    *testing.T
	cfg  ht.Config
	test func(testing.TB, *ht.Cluster)
}

// generator returns one for schedule, or for the default schedule if that is nil.
func (s *search) generator(schedule *rapid.Generator[[]ht.Fault]) (generator, error) {
	if schedule != nil {
		return func(rng *rand.Source) []ht.Fault { return schedule.Example(int(rng.Uint64())) }, nil
	}
	o := s.run(testCase{})
	if o.failed() {
		return nil, fmt.Errorf("the test fails without faults, so there is no search:\n%s", o.log)
	}
	b, err := baseline.New(o.activity, time.Minute)
	if err != nil {
		return nil, err
	}
	return func(rng *rand.Source) []ht.Fault { return slices.Concat(b.Draw(rng)...) }, nil
}

// report logs the final case. It runs that again, because other cases may have overwritten its page.
func (s *search) report(c testCase, earlier *outcome) {
	for range confirmations {
		if o := s.run(c); o.failed() {
			s.print(c, o.log)
			return
		}
	}
	s.print(c, fmt.Sprintf("It has passed %d times since it failed, so it depends on a race. Its earlier output:\n%s",
		confirmations, earlier.log))
}

func (s *search) print(c testCase, log string) {
	_, _ = fmt.Fprintf(s.t.Output(), "Case: %s\n%s", c, log) // the test's log cannot fail
}

func (s *search) run(c testCase) (o *outcome) {
	r := &recorder{testCase: c}
	var activity []ht.Activity
	var fired int
	defer func() {
		if v := recover(); v != nil { // for example, synctest has found goroutines that never end
			r.failAt("bubble", fmt.Sprint(v))
		}
		o = r.outcome()
		o.activity, o.fired = activity, fired
	}()
	synctest.Test(s.t, func(t *testing.T) {
		r.run(t, func() {
			cfg := s.cfg
			cfg.Seed = c.seed
			cluster := ht.New(r, cfg)
			cluster.Inject(c.faults...)
			s.test(r, cluster)
			activity = cluster.Activity()
			for _, f := range cluster.Faults() {
				if f.State == ht.Fired || f.State == ht.Ended {
					fired++
				}
			}
		})
	})
	return nil
}
