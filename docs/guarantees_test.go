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
	testName = regexp.MustCompile(`\x60(Test\w+)\x60`)
	// kebab matches the name of a mutant or property or, if it has a slash, a probe name.
	kebab  = regexp.MustCompile(`\x60([a-z]+(?:[-/][a-z0-9]+)+)\x60`)
	target = regexp.MustCompile(`\x60make ([a-z]+)`)
)

// Every test, property, mutant, probe and make target cited in using/guarantees.md must exist.
func TestGuarantees_ReferencesExist(t *testing.T) {
	page := read(t, "using/guarantees.md")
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
