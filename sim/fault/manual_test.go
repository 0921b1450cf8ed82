package fault

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
)

// The manual's profile table starts with tableHead and ends at a blank line.
const (
	manual    = "../../docs/reference/profiles.md"
	tableHead = "| profile | weight | families, and in how many runs each is on |\n|---|---|---|\n"
)

// The manual's table must match the profiles. Regenerate it with go test ./sim/fault -run Manual -update.
func TestProfiles_AreInTheManual(t *testing.T) {
	text, err := os.ReadFile(manual)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := strings.Cut(string(text), tableHead)
	at := strings.Index(rest, "\n\n")
	if !ok || at < 0 {
		t.Fatalf("%s has no table of profiles", manual)
	}
	var rows strings.Builder
	for i := range profiles {
		if p := &profiles[i]; p.base == ownFaults && !slices.Contains([]string{Mirror, Large, Aged, Dense}, p.Name) {
			rows.WriteString(formatRow(p))
		}
	}
	golden.File(t, manual, before+tableHead+strings.TrimSuffix(rows.String(), "\n")+rest[at:])
}

// formatRow returns a profile's table row, with families grouped by descending probability.
func formatRow(p *Profile) string {
	weight, kind := "", ""
	if p.Weight > 0 {
		weight = fmt.Sprintf("%d ", p.Weight)
	}
	switch {
	case p.BadDisk:
		kind = "several brokers, replicas, all damage on one disk: "
	case p.Replicated:
		kind = "several brokers, replicas: "
	case p.Cluster:
		kind = "several brokers: "
	}
	chances := slices.Clone(p.Families)
	slices.SortStableFunc(chances, func(a, b Chance) int { return int(b.Num*a.Den) - int(a.Num*b.Den) })
	var groups []string
	for len(chances) > 0 {
		first, names := chances[0], []string(nil)
		for len(chances) > 0 && chances[0].Num == first.Num && chances[0].Den == first.Den {
			names, chances = append(names, string(chances[0].Family)), chances[1:]
		}
		often := fmt.Sprintf("%d/%d", first.Num, first.Den)
		groups = append(groups, strings.Join(names, ", ")+" "+strings.TrimSuffix(often, "/1"))
	}
	if groups == nil {
		groups = []string{"nothing breaks"}
	}
	return fmt.Sprintf("| %s | %s| %s |\n", p.Name, weight, kind+strings.Join(groups, "; "))
}
