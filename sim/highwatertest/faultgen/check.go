package faultgen

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"pgregory.net/rapid"

	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

// CaseEnv is the environment variable that makes Check run one case instead of searching. Its value is a seed and
// faults, separated by semicolons, as in "seed=7; kill client:worker after=2s for=1s". A failing test logs it.
const CaseEnv = "HIGHWATERTEST_CASE"

// confirmations is how often a smaller case must fail to replace a larger one, so that shrinking does not end at a case
// that depends on a race.
const confirmations = 3

// Check runs test for random cases, and shrinks the first that fails. A case is a [Seed], which replaces cfg.Seed, and
// a schedule of faults. Each run has its own synctest bubble and a new cluster, into which the faults have been
// injected. Only the output of the final case is logged. The flags of rapid apply, such as -rapid.checks (100 cases by
// default), and so does its failure file.
//
// Two failures count as the same if the test reports them from the same place, whatever their messages.
func Check(t *testing.T, cfg ht.Config, schedule *rapid.Generator[[]ht.Fault], test func(testing.TB, *ht.Cluster)) {
	t.Helper()
	s := &search{t: t, cfg: cfg, test: test, outcomes: map[string]*outcome{}}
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
	defer s.report()
	seeds := Seed()
	rapid.Check(t, func(t *rapid.T) {
		c := testCase{seeds.Draw(t, "seed"), schedule.Draw(t, "faults")}
		if o := s.evaluate(c); o.failed() {
			s.last = c
			t.Fatalf("%s", o.message)
		}
	})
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

// simplifies reports whether c only lacks faults of old, or differs from it in one part. Most other cases that rapid
// tries while it shrinks are unrelated to the failure, because it has removed bits and shifted the rest.
func (c testCase) simplifies(old testCase) bool {
	changes := 0
	if c.seed != old.seed {
		changes++
	}
	for _, f := range c.faults {
		if !slices.Contains(old.faults, f) {
			changes++
		}
	}
	return changes == 0 && len(c.faults) < len(old.faults) || changes == 1 && len(c.faults) == len(old.faults)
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
	return c, nil
}

// search is one call of Check.
type search struct {
	t    *testing.T
	cfg  ht.Config
	test func(testing.TB, *ht.Cluster)

	// outcomes saves runs, because most of what rapid tries while it shrinks gives a case that it has tried before.
	outcomes map[string]*outcome
	first    *outcome // the failure that is being shrunk; nil before there is one
	last     testCase // the last that rapid was told has failed
}

// evaluate returns the outcome of a case for rapid. A case that has failed once always fails.
func (s *search) evaluate(c testCase) *outcome {
	o := s.outcomes[c.String()]
	if o != nil {
		return o
	}
	if s.first != nil && !c.simplifies(s.last) {
		return &outcome{}
	}
	o = s.run(c)
	if s.first == nil && o.failed() {
		s.first = o
	} else if o.failed() && (o.place != s.first.place || !s.repeats(c)) {
		o = &outcome{}
	}
	if !o.failed() {
		o.log = ""
	}
	s.outcomes[c.String()] = o
	return o
}

func (s *search) repeats(c testCase) bool {
	for range confirmations - 1 {
		if s.run(c).place != s.first.place {
			return false
		}
	}
	return true
}

// report logs the final case. It runs that again, because other cases may have overwritten its page.
func (s *search) report() {
	if s.first == nil {
		return
	}
	for range confirmations {
		if o := s.run(s.last); o.failed() {
			s.print(s.last, o.log)
			return
		}
	}
	s.print(s.last, fmt.Sprintf(
		"It has passed %d times since it failed, so it depends on a race. Its earlier output:\n%s",
		confirmations, s.outcomes[s.last.String()].log))
}

func (s *search) print(c testCase, log string) {
	_, _ = fmt.Fprintf(s.t.Output(), "Case: %s\n%s", c, log) // the test's log cannot fail
}

func (s *search) run(c testCase) (o *outcome) {
	r := &recorder{testCase: c}
	defer func() {
		if v := recover(); v != nil { // for example, synctest has found goroutines that never end
			r.failAt("bubble", fmt.Sprint(v))
		}
		o = r.outcome()
	}()
	synctest.Test(s.t, func(t *testing.T) {
		r.run(t, func() {
			cfg := s.cfg
			cfg.Seed = c.seed
			cluster := ht.New(r, cfg)
			cluster.Inject(c.faults...)
			s.test(r, cluster)
		})
	})
	return nil
}
