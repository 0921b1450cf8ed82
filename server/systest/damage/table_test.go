package damage

import (
	"errors"
	"flag"
	"io/fs"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
)

var update = flag.Bool("update", false, "run all rows and regenerate docs/reference/damage.md")

// TestTable fails if a row is unexpectedly WRONG, or worse than documented. It logs rows that have improved.
func TestTable(t *testing.T) {
	testsize.Require(t, testsize.CI, "restarts a broker for each kind of damage")
	p := newFixture(t)
	rows, known := p.rows(t), readPage(t)
	rowsDir := t.TempDir()
	results := make([]*result, len(rows))
	t.Run("rows", func(t *testing.T) {
		for i := range rows {
			r := &rows[i]
			if !*update && !r.quick && !testsize.AtLeast(testsize.Nightly) {
				continue
			}
			t.Run(r.name(), func(t *testing.T) {
				t.Parallel()
				data := filepath.Join(rowsDir, strconv.Itoa(i), "data") // the subtest's TempDir would contain commas
				if err := p.prepareDir(t, r, data); errors.Is(err, ErrUnchanged) || errors.Is(err, ErrNoBlock) ||
					errors.Is(err, fs.ErrNotExist) {
					t.Skipf("row does not apply: %v", err)
				} else if err != nil {
					t.Fatal(err)
				}
				got := p.runTrial(t, data)
				if got.verdict == wrong && r.knownIssue == needsReplica {
					got.verdict = undetectable
				}
				results[i] = &got
				t.Logf("%+v", got)
				if got.verdict == wrong && r.knownIssue == "" {
					t.Errorf("WRONG: %s", got.clients)
				}
				if got.verdict == refused && got.verify == "intact" {
					t.Error("log verify accepts a directory on which the broker refuses to start")
				}
				if before, ok := known[r.name()]; !*update && (!ok || got.verdict.worse(before)) {
					t.Errorf("verdict is undocumented or worse than the documented %q", before)
				} else if !*update && got.verdict != before {
					t.Logf("verdict is better than the documented %q; pass -update to update the page", before)
				}
			})
		}
	})
	if *update {
		writePage(t, rows, results)
	}
}
