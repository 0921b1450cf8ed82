package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	testName   = regexp.MustCompile(`\x60(Test\w+)\x60`)
	oracleName = regexp.MustCompile(`\bO[0-9]+\b`)
	// kebab is a canary or, with a slash, a probe.
	kebab  = regexp.MustCompile(`\x60([a-z]+(?:[-/][a-z0-9]+)+)\x60`)
	target = regexp.MustCompile(`\x60make ([a-z]+)`)
)

// TestGuarantees_NameWhatExists: whatever GUARANTEES.md calls as a witness is there.
func TestGuarantees_NameWhatExists(t *testing.T) {
	page := read(t, "using/guarantees.md")
	tests := testFunctions(t)
	for _, m := range testName.FindAllStringSubmatch(page, -1) {
		if !tests[m[1]] {
			t.Errorf("there is no test %s", m[1])
		}
	}
	laws, known := read(t, "internals/invariants.md"), map[string]bool{}
	for _, name := range oracleName.FindAllString(laws, -1) {
		known[name] = true
	}
	for _, name := range oracleName.FindAllString(page, -1) {
		if !known[name] {
			t.Errorf("there is no oracle %s", name)
		}
	}
	canaries, probes := read(t, "../core/mutant/mutant.go"), read(t, "../sim/probe/names.go")
	for _, m := range kebab.FindAllStringSubmatch(page, -1) {
		where := canaries
		if strings.Contains(m[1], "/") {
			where = probes
		}
		if !strings.Contains(where, `"`+m[1]+`"`) {
			t.Errorf("there is no canary or probe %s", m[1])
		}
	}
	makefile := read(t, "../Makefile")
	for _, m := range target.FindAllStringSubmatch(page, -1) {
		if !strings.Contains(makefile, "\n"+m[1]+":") {
			t.Errorf("there is no `make %s`", m[1])
		}
	}
	if n := len(testName.FindAllString(page, -1)); n < 20 {
		t.Errorf("only %d tests were looked up", n)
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

// testFunctions are the names of all tests of the repository.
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
