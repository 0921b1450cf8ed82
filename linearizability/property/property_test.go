package property

import (
	"slices"
	"strings"
	"testing"
)

func TestTable_NamesAndIDsAreUniqueAndParse(t *testing.T) {
	seen := map[string]bool{}
	for _, p := range All() {
		if seen[string(p.Name)] || seen[p.Name.ID()] {
			t.Errorf("%s (%s) is listed twice", p.Name, p.Name.ID())
		}
		seen[string(p.Name)] = true
		seen[p.Name.ID()] = true
		for _, text := range []string{string(p.Name), p.Name.ID()} {
			if got := Parse(text); got != p.Name {
				t.Errorf("Parse(%q) = %q, want %q", text, got, p.Name)
			}
		}
		if !strings.HasSuffix(p.Statement, ".") {
			t.Errorf("the statement of %s is %q, want a full sentence", p.Name, p.Statement)
		}
	}
}

func TestParse_InvertsID(t *testing.T) {
	for id, want := range map[string]Name{
		"": "", "halt": UnexpectedHalt, "liveness": Liveness, "J-4": "assertion-J-4", "custom": "custom",
	} {
		if got := Parse(id); got != want || got.ID() != id {
			t.Errorf("Parse(%q) = %q with ID %q, want %q", id, got, got.ID(), want)
		}
	}
}

// Adding a name here stops its violations from failing users' sweeps, so the list changes only on purpose.
func TestTable_FewPropertiesArePredictions(t *testing.T) {
	var got []Name
	for _, p := range All() {
		if p.Class == Prediction {
			got = append(got, p.Name)
		}
	}
	want := []Name{RecoveryDecision, BytesRead, FinalMetadataAgreement}
	if !slices.Equal(got, want) {
		t.Errorf("the predictions are %v, want %v", got, want)
	}
	for _, name := range []Name{Assertion("J-4"), "custom"} {
		if name.Describe().Class == Prediction {
			t.Errorf("%s is a prediction, want it to fail every run", name)
		}
	}
}
