package property

import (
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
