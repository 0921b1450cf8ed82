package check

import (
	"testing"

	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
)

// Package check_test sets these to the functions of package world.
var (
	Generate      func(seed uint64, profile string) (*fault.Plan, error)
	GenerateLarge func(seed uint64, size fault.LargeSize) *fault.Plan
	RunUnchecked  func(p *fault.Plan, hooks cluster.Hooks) (digest uint64, failure cluster.Violation)
)

func plan(t *testing.T, seed uint64, profile string) *fault.Plan {
	t.Helper()
	p, err := Generate(seed, profile)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// expectViolation runs p with only the given hooks, which must report want. An empty name stands for a pass.
func expectViolation(t *testing.T, p *fault.Plan, hooks cluster.Hooks, want property.Name) {
	t.Helper()
	if _, got := RunUnchecked(p, hooks); got.Checker != want {
		t.Errorf("got the violation %q: %s; want %q", got.Checker, got.Text, want)
	}
}
