package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	testName = regexp.MustCompile(`\x60(Test\w+)\x60`)
	// kebab matches the name of a mutant or property or, if it has a slash, a probe name.
	kebab  = regexp.MustCompile(`\x60([a-z]+(?:[-/][a-z0-9]+)+)\x60`)
	target = regexp.MustCompile(`\x60make ([a-z]+)`)
)

// Every test, property, mutant, probe and make target cited in internals/evidence.md must exist.
func TestGuarantees_ReferencesExist(t *testing.T) {
	page := read(t, "internals/evidence.md")
	tests := testFunctions(t)
	for _, m := range testName.FindAllStringSubmatch(page, -1) {
		if !tests[m[1]] {
			t.Errorf("test %s does not exist", m[1])
		}
	}
	mutantsAndProperties := read(t, "../core/mutant/table.go") + read(t, "../linearizability/property/table.go")
	probes := read(t, "../sim/probe/names.go")
	for _, m := range kebab.FindAllStringSubmatch(page, -1) {
		where := mutantsAndProperties
		if strings.Contains(m[1], "/") {
			where = probes
		}
		if !strings.Contains(where, `"`+m[1]+`"`) {
			t.Errorf("mutant, property or probe %s does not exist", m[1])
		}
	}
	makefile := read(t, "../Makefile")
	for _, m := range target.FindAllStringSubmatch(page, -1) {
		if !strings.Contains(makefile, "\n"+m[1]+":") {
			t.Errorf("make target %s does not exist", m[1])
		}
	}
	if n := len(testName.FindAllString(page, -1)); n < 20 {
		t.Errorf("the page cites %d tests, want at least 20", n)
	}
}

// Every guarantee that users read must have a table of evidence under the same sentence, and the reverse.
func TestGuarantees_HaveEvidence(t *testing.T) {
	promises, _, _ := strings.Cut(read(t, "using/guarantees.md"), "\n## What is not guaranteed\n")
	var promised, proven []string
	for _, item := range strings.Split(promises, "\n- ")[1:] {
		sentence, _, _ := strings.Cut(strings.TrimPrefix(item, "**"), ".**")
		promised = append(promised, sentence)
	}
	for _, section := range strings.Split(read(t, "internals/evidence.md"), "\n### ")[1:] {
		sentence, _, _ := strings.Cut(section, "\n")
		proven = append(proven, sentence)
		section, _, _ = strings.Cut(section, "\n## ")
		_, table, _ := strings.Cut(section, "|---|\n")
		for row := range strings.SplitSeq(strings.TrimSpace(table), "\n") {
			if cells := strings.Split(row, "|"); len(cells) < 3 || !strings.Contains(cells[2], "`") {
				t.Errorf("%s: got the row %q, want one that names a test or a checker", sentence, row)
			}
		}
	}
	for _, sentence := range promised {
		if !slices.Contains(proven, sentence) {
			t.Errorf("the guarantee %q needs a heading in internals/evidence.md", sentence)
		}
	}
	for _, sentence := range proven {
		if !slices.Contains(promised, sentence) {
			t.Errorf("the heading %q of internals/evidence.md is no guarantee in using/guarantees.md", sentence)
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// testFunctions returns the names of all tests in the repository.
func testFunctions(t *testing.T) map[string]bool {
	t.Helper()
	declared, names := regexp.MustCompile(`(?m)^func (Test\w+)\(`), map[string]bool{}
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && strings.HasPrefix(d.Name(), ".") && d.Name() != ".." {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, "_test.go") {
			return nil
		}
		for _, m := range declared.FindAllStringSubmatch(read(t, path), -1) {
			names[m[1]] = true
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}
