//go:build mutants

package raft

import (
	"os"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/rand"
)

// broken says how a run failed: by a law of the tests, or of the machine.
func broken(run func() error) (reason string) {
	defer func() {
		if v, ok := recover().(invariant.Violation); ok {
			reason = v.Text
		}
	}()
	if err := run(); err != nil {
		return err.Error()
	}
	return ""
}

// try runs one walk of a seed and reports how it failed.
func try(seed uint64) string {
	dice := rand.New(seed)
	return broken(func() error { return walk(func(_ string, n int) int { return dice.IntN(n) }) })
}

// Each bug that somebody could make in maintenance is found by the walks, but for three that need more steps than chance takes: the run through
// every history finds these.
func TestMutants_AreFoundByWalks(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for c := mutant.RaftVoteEarly; c <= mutant.RaftSnapshotOffByOne; c++ {
		if c == mutant.RaftStaleVote || c == mutant.RaftAmnesiacCounts || c == mutant.RaftVotersBeforeEpoch {
			continue
		}
		mutant.Enable(c)
		reason, seed := "", uint64(0)
		for ; seed < 20_000 && reason == ""; seed++ {
			reason = try(seed)
		}
		if reason == "" {
			t.Errorf("%v: not found in %d walks", c, seed)
			continue
		}
		t.Logf("%v: seed %d: %.200s", c, seed-1, reason)
	}
}

// The run through every history finds them in a few steps. It asks for no pre-votes, and replaces no disks.
func TestMutants_AreFoundInHistories(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for c := mutant.RaftVoteEarly; c <= mutant.RaftSnapshotOffByOne; c++ {
		b := bounds{epoch: 3, crashes: 1, forgets: 1}
		switch c {
		case mutant.RaftPreVoteWaits, mutant.RaftWipedVotes:
			continue
		case mutant.RaftVotersOnCommit, mutant.RaftTwoChanges, mutant.RaftRemovedCounts:
			b = bounds{epoch: 2, changes: 2}
		case mutant.RaftVotersBeforeEpoch:
			b = bounds{epoch: 3, changes: 2, nodes: 4, founders: 4}
		case mutant.RaftSnapshotOffByOne:
			b = bounds{epoch: 2, snapshots: 1, changes: 1}
		}
		mutant.Enable(c)
		reason := broken(func() error {
			_, err := explore(b)
			return err
		})
		if reason == "" {
			t.Errorf("%v: not found", c)
		}
		t.Logf("%v: %s", c, reason)
	}
}

// Some bugs have a walk of their own, which shows the cause.
func TestMutants_AreFoundByScripts(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, c := range []struct {
		canary mutant.ID
		script string
	}{
		{mutant.RaftAmnesiacCounts, "voter_without_memory"},
		{mutant.RaftVotersBeforeEpoch, "voters_change_too_early"},
		{mutant.RaftRemovedCounts, "leader_removes_itself"},
		{mutant.RaftWipedVotes, "voter_gets_a_new_disk"},
	} {
		script, err := os.ReadFile("testdata/" + c.script + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		mutant.Enable(c.canary)
		if said, err := golden.Play(string(script), walker(t)); err == nil && said == string(script) {
			t.Errorf("%v: not found by %s", c.canary, c.script)
		}
	}
}
