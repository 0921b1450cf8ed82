package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A reader can trust a passing sweep only if the page names every reason for which a check leaves out a case.
func TestSweepCoverage_ListsEveryExemption(t *testing.T) {
	page, err := os.ReadFile("internals/sweep-coverage.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| Reason | Cases that are not checked |")
	table, _, _ = strings.Cut(table, "\n\n")

	reason := regexp.MustCompile(`(?:\.Exempt\([\w.]+, |\bKind = )"([a-z0-9-]+)"`)
	found := 0
	err = filepath.WalkDir("../sim", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		for _, match := range reason.FindAllStringSubmatch(string(source), -1) {
			if strings.HasPrefix(match[0], "Kind") && !strings.Contains(path, "waiver") {
				continue
			}
			found++
			if !strings.Contains(table, "`"+match[1]+"`") {
				t.Errorf("%s: got no row for the exemption %q, want one in sweep-coverage.md", path, match[1])
			}
		}
		return err
	})
	if err != nil || found == 0 {
		t.Errorf("got %d exemptions and the error %v, want some and no error", found, err)
	}
}
