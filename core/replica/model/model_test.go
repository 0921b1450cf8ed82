package model

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
)

// TestRules_LoseNothing looks at every history within some bounds: whoever may be elected has all that is committed, and nobody takes back what
// a reader saw. What happens is merged into few steps, where that leaves out no way in which logs and leaders can differ:
//
//   - No clock runs. The controller misses a broker, or a leader a follower, at any time. So a member of the ELR can be elected at any time:
//     those of the ISR may be down.
//   - Who is down is like one of whom nobody hears: it starts again at once.
//   - Where nothing is late, a follower's question, its answer and the flush of what came are one step; other runs take them apart. A message
//     that is lost is one that was not sent.
//   - A disk flushes at once where no power fails and nothing is late.
//   - Followers hear at once what is committed.
func TestRules_LoseNothing(t *testing.T) {
	for _, c := range []struct {
		least uint8
		b     bounds
		wide  bool // takes minutes, and some GB
	}{
		{2, bounds{epochs: 3, appends: 1}, false},
		{2, bounds{epochs: 2, appends: 2}, false},
		{2, bounds{epochs: 2, appends: 1, cuts: 1}, false},
		{2, bounds{epochs: 2, appends: 1, wipes: 1}, false},
		{2, bounds{epochs: 2, appends: 1, configs: 1}, false},
		{2, bounds{epochs: 2, appends: 1, late: 1}, false},
		{1, bounds{epochs: 2, appends: 2}, false},
		{1, bounds{epochs: 2, appends: 1, configs: 1}, false},

		{2, bounds{epochs: 3, appends: 1, cuts: 1}, true},
		{2, bounds{epochs: 3, appends: 1, wipes: 1}, true},
		{2, bounds{epochs: 3, appends: 1, configs: 1}, true},
		{2, bounds{epochs: 3, appends: 2}, true},
		{2, bounds{epochs: 2, appends: 2, cuts: 1}, true},
		{2, bounds{epochs: 2, appends: 1, cuts: 1, late: 1}, true},
		{2, bounds{epochs: 2, appends: 1, wipes: 1, late: 1}, true},
		{2, bounds{epochs: 2, appends: 1, repeats: 1, late: 1}, true},
		{2, bounds{epochs: 2, appends: 1, late: 2}, true},
		{2, bounds{epochs: 3, appends: 2, cuts: 1}, true},
		{2, bounds{epochs: 3, appends: 2, wipes: 1}, true},
		{1, bounds{epochs: 3, appends: 2}, true},
		{1, bounds{epochs: 2, appends: 2, cuts: 1}, true},
		{1, bounds{epochs: 2, appends: 1, configs: 2}, true},
		{1, bounds{epochs: 2, appends: 1, cuts: 1, configs: 1}, true},
	} {
		if testing.Short() {
			c.b.epochs--
		}
		t.Run(fmt.Sprintf("m=%d,%s", c.least, c.b), func(t *testing.T) {
			t.Parallel()
			if c.wide && os.Getenv("HIGHWATER_MODEL") != "wide" {
				t.Skip("takes minutes: HIGHWATER_MODEL=wide")
			}
			states, way, err := explore(newWorld(c.b, c.least, none), func(*world) error { return nil })
			if err != nil {
				t.Fatalf("%v\nafter\n%s", err, way)
			}
			t.Logf("%d states", states)
		})
	}
}

// String names what there is in a run.
func (b bounds) String() string {
	s := fmt.Sprintf("epochs=%d", b.epochs)
	for _, what := range []struct {
		n    uint8
		name string
	}{
		{b.appends, "appends"}, {b.cuts, "cuts"}, {b.wipes, "wipes"}, {b.configs, "configs"}, {b.repeats, "repeats"}, {b.late, "late"},
	} {
		if what.n > 0 {
			s += fmt.Sprintf(",%s=%d", what.name, what.n)
		}
	}
	return s
}

// The page about replication, and where in it the rules are listed.
const (
	page      = "../../../docs/internals/protocol/replication.md"
	tableHead = "<!-- from core/replica/model/rules_test.go: go test ./core/replica/model -run TestRules_AreNeeded -update -->\n"
	tableEnd  = "<!-- end -->"
)

// TestRules_AreNeeded leaves out one rule at a time: a law must break. The shortest history that does it is told in testdata/without.txt.
func TestRules_AreNeeded(t *testing.T) {
	if testing.Short() {
		t.Skip("looks at a million states")
	}
	var stories, list strings.Builder
	list.WriteString("| | rule | without it | steps |\n|---|---|---|---|\n")
	for i, r := range needed {
		if r.rule != rule(i+1) {
			t.Fatalf("rule %d is not in its place", i+1)
		}
		states, way, err := explore(newWorld(r.b, r.least, r.rule), func(*world) error { return nil })
		if err == nil {
			t.Errorf("without %q nothing breaks in %d states", r.text, states)
			continue
		}
		t.Logf("%d states: %s", states, r.text)
		fmt.Fprintf(&stories, "# %d. Without: %s\n\n%s => %v\n\n", i+1, r.text, way, err)
		fmt.Fprintf(&list, "| %d | %s | %s | %d |\n", i+1, r.text, r.harm, strings.Count(way, "\n"))
	}
	golden.File(t, "testdata/without.txt", stories.String())
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(text), tableHead)
	_, after, ended := strings.Cut(rest, tableEnd)
	if !found || !ended {
		t.Fatalf("%s has no place for the rules", page)
	}
	golden.File(t, page, before+tableHead+list.String()+tableEnd+after)
}

// TestRules_SpareOnesAreSaidToBe: where a rule keeps nothing safe, the page about replication may not say that it does.
func TestRules_SpareOnesAreSaidToBe(t *testing.T) {
	for _, r := range spare {
		states, way, err := explore(newWorld(r.b, r.least, r.rule), func(*world) error { return nil })
		if err != nil {
			t.Errorf("%q is needed: %v\nafter\n%s", r.text, err, way)
		}
		t.Logf("%d states: %s", states, r.text)
	}
}

// TestRules_BlockNobody: from everywhere within the bounds, when nothing more goes wrong, all replicas come to have the same log, all of it
// committed, and all are in the ISR.
func TestRules_BlockNobody(t *testing.T) {
	for _, b := range []bounds{
		{epochs: 2, appends: 1},
		{epochs: 1, appends: 1, wipes: 1},
	} {
		states, way, err := explore(newWorld(b, 2, none), (*world).heals)
		if err != nil {
			t.Fatalf("%v\nafter\n%s", err, way)
		}
		t.Logf("%d states", states)
	}
}

// heals lets everything go well for a while, and tells what did not come of it.
func (w *world) heals() error {
	v := *w
	v.left = bounds{epochs: ^uint8(0)}
	all := set(1<<replicas - 1)
	for range 8 {
		for i := range uint8(replicas) {
			if v.nodes[i].at+1 < v.n {
				if _, err := v.do(step{what: learns, a: i}); err != nil {
					return err
				}
			} else if i != v.now().leader {
				if _, err := v.do(step{what: asks, a: i}); err != nil {
					return err
				}
			}
			v.tidy()
		}
		if leader := v.now().leader; v.leads(leader) && v.mayPropose(leader, all) {
			v.propose(leader, all)
		}
		if v.sent[0].isr != 0 && !v.accept(v.sent[0]) {
			v.refuse(v.sent[0])
		}
	}
	l := &v.nodes[v.now().leader]
	for i := range v.nodes {
		if n := &v.nodes[i]; n.memory != l.memory || n.hw != l.memory.end() || v.now().isr != all {
			return fmt.Errorf("%s ends with %s up to %d, the leader with %s, and the ISR is %s", name(uint8(i)), &n.memory, n.hw, &l.memory, v.now().isr)
		}
	}
	return nil
}
