package model

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/coretest/testsize"
)

// TestRules_LoseNothing checks in every bounded history that each electable replica has all committed records, and
// that no record visible to consumers is lost. These simplifications shrink the search without excluding any
// combination of logs and leaders:
//
//   - There is no clock. A broker can be fenced, a follower dropped from the ISR, or an ELR member elected at any
//     time.
//   - A crashed broker restarts immediately, since being down is equivalent to being unreachable.
//   - Without delays, a fetch, its response and the flush are one step. A lost message is modeled as never sent.
//   - Without delays and power losses, disks flush immediately.
//   - Followers learn the high watermark immediately.
func TestRules_LoseNothing(t *testing.T) {
	for _, c := range []struct {
		minISR uint8
		b      bounds
		wide   bool // needs minutes and several GB
	}{
		{2, bounds{epochs: 3, appends: 1}, false},
		{2, bounds{epochs: 2, appends: 2}, false},
		{2, bounds{epochs: 2, appends: 1, powerLosses: 1}, false},
		{2, bounds{epochs: 2, appends: 1, wipes: 1}, false},
		{2, bounds{epochs: 2, appends: 1, configs: 1}, false},
		{2, bounds{epochs: 2, appends: 1, late: 1}, false},
		{1, bounds{epochs: 2, appends: 2}, false},
		{1, bounds{epochs: 2, appends: 1, configs: 1}, false},

		{2, bounds{epochs: 3, appends: 1, powerLosses: 1}, true},
		{2, bounds{epochs: 3, appends: 1, wipes: 1}, true},
		{2, bounds{epochs: 3, appends: 1, configs: 1}, true},
		{2, bounds{epochs: 3, appends: 2}, true},
		{2, bounds{epochs: 2, appends: 2, powerLosses: 1}, true},
		{2, bounds{epochs: 2, appends: 1, powerLosses: 1, late: 1}, true},
		{2, bounds{epochs: 2, appends: 1, wipes: 1, late: 1}, true},
		{2, bounds{epochs: 2, appends: 1, repeats: 1, late: 1}, true},
		{2, bounds{epochs: 2, appends: 1, late: 2}, true},
		{2, bounds{epochs: 3, appends: 2, powerLosses: 1}, true},
		{2, bounds{epochs: 3, appends: 2, wipes: 1}, true},
		{1, bounds{epochs: 3, appends: 2}, true},
		{1, bounds{epochs: 2, appends: 2, powerLosses: 1}, true},
		{1, bounds{epochs: 2, appends: 1, configs: 2}, true},
		{1, bounds{epochs: 2, appends: 1, powerLosses: 1, configs: 1}, true},
	} {
		if !testsize.AtLeast(testsize.CI) {
			c.b.epochs--
		}
		t.Run(fmt.Sprintf("m=%d,%s", c.minISR, c.b), func(t *testing.T) {
			if c.wide { // these run one at a time, because each needs gigabytes of memory
				testsize.Require(t, testsize.Nightly, "takes minutes")
			} else {
				t.Parallel()
			}
			states, trace, err := explore(newWorld(c.b, c.minISR, none), func(*world) error { return nil })
			if err != nil {
				t.Fatalf("%v\nafter\n%s", err, trace)
			}
			t.Logf("%d states", states)
		})
	}
}

// String describes the bounds for use as a subtest name.
func (b bounds) String() string {
	s := fmt.Sprintf("epochs=%d", b.epochs)
	for _, what := range []struct {
		n    uint8
		name string
	}{
		{b.appends, "appends"}, {b.powerLosses, "powerLosses"}, {b.wipes, "wipes"}, {b.configs, "configs"},
		{b.repeats, "repeats"}, {b.late, "late"},
	} {
		if what.n > 0 {
			s += fmt.Sprintf(",%s=%d", what.name, what.n)
		}
	}
	return s
}

// The replication document and the markers around its generated table.
const (
	page      = "../../../docs/reference/replication-rules.md"
	tableHead = "<!-- from core/replica/model/rules_test.go: go test ./core/replica/model -run TestRules_AreNeeded " +
		"-update -->\n"
	tableEnd = "<!-- end -->"
)

// TestRules_AreNeeded omits one rule at a time and expects an invariant violation. The shortest counterexamples are
// recorded in testdata/counterexamples.txt.
func TestRules_AreNeeded(t *testing.T) {
	testsize.Require(t, testsize.CI, "explores a million states")
	var traces, list strings.Builder
	list.WriteString("| | rule | without it | steps |\n|---|---|---|---|\n")
	for i, r := range needed {
		if r.rule != rule(i+1) {
			t.Fatalf("rule %d is out of order", i+1)
		}
		states, trace, err := explore(newWorld(r.b, r.minISR, r.rule), func(*world) error { return nil })
		if err == nil {
			t.Errorf("without %q: no violation in %d states", r.text, states)
			continue
		}
		t.Logf("%d states: %s", states, r.text)
		fmt.Fprintf(&traces, "# %d. Without: %s\n\n%s => %v\n\n", i+1, r.text, trace, err)
		fmt.Fprintf(&list, "| %d | %s | %s | %d |\n", i+1, r.text, r.failure, strings.Count(trace, "\n"))
	}
	golden.File(t, "testdata/counterexamples.txt", traces.String())
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), tableHead)
	_, after, ended := strings.Cut(rest, tableEnd)
	if !found || !ended {
		t.Fatalf("%s lacks the markers for the generated table", page)
	}
	golden.File(t, page, before+tableHead+list.String()+tableEnd+after)
}

// Omitting a rule that is documented as unnecessary for safety must not violate any invariant.
func TestRules_OptionalOnesDoNotAffectSafety(t *testing.T) {
	for _, r := range optional {
		states, trace, err := explore(newWorld(r.b, r.minISR, r.rule), func(*world) error { return nil })
		if err != nil {
			t.Errorf("%q is needed: %v\nafter\n%s", r.text, err, trace)
		}
		t.Logf("%d states: %s", states, r.text)
	}
}

// From every reachable state, once faults stop, all replicas rejoin the ISR with equal, fully committed logs.
func TestRules_AlwaysConverge(t *testing.T) {
	for _, b := range []bounds{
		{epochs: 2, appends: 1},
		{epochs: 1, appends: 1, wipes: 1},
	} {
		states, trace, err := explore(newWorld(b, 2, none), (*world).checkLiveness)
		if err != nil {
			t.Fatalf("%v\nafter\n%s", err, trace)
		}
		t.Logf("%d states", states)
	}
}

// checkLiveness runs a copy of the world without faults and returns an error if it does not converge.
func (w *world) checkLiveness() error {
	v := *w
	v.left = bounds{epochs: ^uint8(0)}
	all := set(1<<replicas - 1)
	for range 8 {
		for i := range uint8(replicas) {
			if v.nodes[i].at+1 < v.n {
				if _, err := v.do(step{kind: learns, a: i}); err != nil {
					return err
				}
			} else if i != v.current().leader {
				if _, err := v.do(step{kind: fetches, a: i}); err != nil {
					return err
				}
			}
			v.normalize()
		}
		if leader := v.current().leader; v.leads(leader) && v.mayPropose(leader, all) {
			v.propose(leader, all)
		}
		if v.sent[0].isr != 0 && !v.accept(v.sent[0]) {
			v.reject(v.sent[0])
		}
	}
	l := &v.nodes[v.current().leader]
	for i := range v.nodes {
		if n := &v.nodes[i]; n.memory != l.memory || n.hw != l.memory.end() || v.current().isr != all {
			return fmt.Errorf("%s ends with %s up to %d, the leader with %s, and the ISR is %s",
				name(uint8(i)), &n.memory, n.hw, &l.memory, v.current().isr)
		}
	}
	return nil
}
