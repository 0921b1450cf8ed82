package property

import (
	"slices"
	"strings"
	"testing"
)

func TestTable_NamesAreUnique(t *testing.T) {
	seen := map[string]bool{}
	for _, p := range All() {
		if seen[string(p.Name)] {
			t.Errorf("%s is listed twice", p.Name)
		}
		seen[string(p.Name)] = true
		if !strings.HasSuffix(p.Statement, ".") {
			t.Errorf("the statement of %s is %q, want a full sentence", p.Name, p.Statement)
		}
	}
}

// Adding a name here stops its violations from failing users' sweeps, so the list changes only on purpose.
func TestTable_ListsThePredictions(t *testing.T) {
	var got []Name
	for _, p := range All() {
		if p.Class == Prediction {
			got = append(got, p.Name)
		}
	}
	want := []Name{
		RecoveryDecision, BytesRead, FinalMetadataAgreement, FailureDetection, FetchSchedule, DeletionSchedule,
		SegmentRoll, CoordinatorSchedule, AssignmentPolicy, StepCost, ShardBalance, IdleMessages, PeerConnections,
		HealingPolicy, CompactionLayout, UploadPolicy, TimelyProgress, IdleAtRest,
	}
	if !slices.Equal(got, want) {
		t.Errorf("the predictions are %v, want %v", got, want)
	}
	for _, name := range []Name{Assertion("J-4"), "custom"} {
		if name.Describe().Class == Prediction {
			t.Errorf("%s is a prediction, want it to fail every run", name)
		}
	}
}
