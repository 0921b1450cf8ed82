package main

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/sim/mutation"
)

func TestSample_DependsOnlyOnTheKey(t *testing.T) {
	var edits []mutation.Edit
	for i := range 100 {
		edits = append(edits, mutation.Edit{Offset: i})
	}
	small := sample(edits, "a", 5)
	slices.Reverse(edits)
	if all := sample(edits, "a", 200); len(all) != len(edits) || !slices.Equal(all[:5], small) {
		t.Errorf("a sample of %d starts with %v, want %v", len(all), all[:5], small)
	}
	if slices.Equal(sample(edits, "b", 5), small) {
		t.Error("two keys give the same sample")
	}
}

func TestClassify(t *testing.T) {
	baseline := &sweepResult{Digests: map[uint64]string{1: "a", 2: "b"}}
	for output, want := range map[string]mutation.Status{
		`{"digests": {"1": "a", "2": "b"}}`:                                  mutation.Unchanged,
		`{"digests": {"1": "a", "2": "x"}}`:                                  mutation.Survived,
		`{"digests": {"1": "a"}, "failures": [{"seed": 1, "checker": "c"}]}`: mutation.Killed,
	} {
		var r sweepResult
		if err := json.Unmarshal([]byte(output), &r); err != nil {
			t.Fatal(err)
		}
		if got := classify(mutation.Edit{}, baseline, &r); got.Status != want {
			t.Errorf("%s: got %+v, want %s", output, got, want)
		}
	}
}

func TestReadTrials_ContinuesOnlyTheSameMeasurement(t *testing.T) {
	name := filepath.Join(t.TempDir(), "score.json")
	saved := mutation.Score{Commit: "a", Seeds: "1-9", Trials: []mutation.Trial{{Status: mutation.Killed}}}
	if err := writeScore(name, &saved); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		commit, seeds string
		want          int
	}{{"a", "1-9", 1}, {"b", "1-9", 0}, {"a", "1-5", 0}} {
		if got, err := readTrials(name, &mutation.Score{Commit: c.commit, Seeds: c.seeds}); len(got) != c.want {
			t.Errorf("%+v: got %v, error %v", c, got, err)
		}
	}
}
