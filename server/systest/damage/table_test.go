package damage

import (
	"errors"
	"flag"
	"io/fs"
	"path/filepath"
	"strconv"
	"testing"
)

var update = flag.Bool("update", false, "make every row, and write the page anew")

// TestTable makes rows of the page, and fails where one is WRONG that is not known to be, or worse than the page says. One that is
// better is told: the page wants to be written anew.
func TestTable(t *testing.T) {
	p := newPast(t)
	rows, known := p.rows(t), readPage(t)
	rowsDir := t.TempDir()
	results := make([]*result, len(rows))
	t.Run("rows", func(t *testing.T) {
		for i := range rows {
			r := &rows[i]
			if !*update && !r.quick {
				continue
			}
			t.Run(r.name(), func(t *testing.T) {
				t.Parallel()
				data := filepath.Join(rowsDir, strconv.Itoa(i), "data") // the name of a folder of the row's own would have commas
				if err := p.harm(t, r, data); errors.Is(err, ErrNoHarm) || errors.Is(err, ErrNoBlock) || errors.Is(err, fs.ErrNotExist) {
					t.Skipf("no such row: %v", err)
				} else if err != nil {
					t.Fatal(err)
				}
				got := p.try(t, data)
				if got.verdict == wrong && r.open == noMemory {
					got.verdict = beyond
				}
				results[i] = &got
				t.Logf("%+v", got)
				if got.verdict == wrong && r.open == "" {
					t.Errorf("WRONG: %s", got.clients)
				}
				if got.verdict == refused && got.verify == "sound" {
					t.Error("log verify calls sound what the broker refuses")
				}
				if before, ok := known[r.name()]; !*update && (!ok || got.verdict.worse(before)) {
					t.Errorf("the page says %q of it: see `make damage`", before)
				} else if !*update && got.verdict != before {
					t.Logf("the page says %q of it, which is worse: `make damage` writes it anew", before)
				}
			})
		}
	})
	if *update {
		writePage(t, rows, results)
	}
}
