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

// failureOf returns the error or invariant violation that run ends with, or "".
func failureOf(run func() error) (reason string) {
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

// runSeed runs one random walk and returns its failure, or "".
func runSeed(seed uint64) string {
	rng := rand.New(seed)
	return failureOf(func() error { return randomWalk(func(_ string, n int) int { return rng.IntN(n) }) })
}

// Random walks kill every mutant except three that need unlikely schedules. The exhaustive search kills those.
func TestMutants_AreFoundByWalks(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, c := range mutant.DetectedBy(mutant.RaftTests) {
		if c == mutant.RaftStaleVote || c == mutant.RaftLostStateCounts || c == mutant.RaftVotersBeforeEpoch {
			continue
		}
		mutant.Enable(c)
		reason, seed := "", uint64(0)
		for ; seed < 20_000 && reason == ""; seed++ {
			reason = runSeed(seed)
		}
		if reason == "" {
			t.Errorf("%v: survived %d random walks", c, seed)
			continue
		}
		t.Logf("%v: seed %d: %.200s", c, seed-1, reason)
	}
}

// The exhaustive search kills every mutant except those that need pre-votes, disk replacement or a liveness check.
func TestMutants_AreFoundInHistories(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, c := range mutant.DetectedBy(mutant.RaftTests) {
		b := bounds{epoch: 3, crashes: 1, hardStateLosses: 1}
		switch c {
		case mutant.RaftPreVoteWaits, mutant.RaftWipedVotes, mutant.RaftFetchEpochIgnored:
			continue
		case mutant.RaftVotersOnCommit, mutant.RaftTwoChanges, mutant.RaftRemovedCounts:
			b = bounds{epoch: 2, changes: 2}
		case mutant.RaftVotersBeforeEpoch:
			b = bounds{epoch: 3, changes: 2, nodes: 4, bootstrapVoters: 4}
		case mutant.RaftSnapshotOffByOne:
			b = bounds{epoch: 2, snapshots: 1, changes: 1}
		}
		mutant.Enable(c)
		reason := failureOf(func() error {
			_, err := explore(b)
			return err
		})
		if reason == "" {
			t.Errorf("%v: survived", c)
		}
		t.Logf("%v: %s", c, reason)
	}
}

// Some mutants have a script that demonstrates the bug.
func TestMutants_AreFoundByScripts(t *testing.T) {
	defer mutant.Enable(mutant.None)
	for _, c := range []struct {
		id     mutant.ID
		script string
	}{
		{mutant.RaftLostStateCounts, "voter_loses_hard_state"},
		{mutant.RaftVotersBeforeEpoch, "voters_change_too_early"},
		{mutant.RaftRemovedCounts, "leader_removes_itself"},
		{mutant.RaftWipedVotes, "voter_gets_a_new_disk"},
	} {
		script, err := os.ReadFile("testdata/" + c.script + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		mutant.Enable(c.id)
		if output, err := golden.Play(string(script), newPlayer(t)); err == nil && output == string(script) {
			t.Errorf("%v: survived script %s", c.id, c.script)
		}
	}
}
