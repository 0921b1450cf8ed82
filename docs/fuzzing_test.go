package docs_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// Every fuzz target must be listed with its package in reference/fuzz-targets.md.
func TestFuzzing_ListsEveryTarget(t *testing.T) {
	page, err := os.ReadFile("reference/fuzz-targets.md")
	if err != nil {
		t.Fatal(err)
	}
	listed := func(pkg, target string) bool {
		for row := range strings.Lines(string(page)) {
			cells := strings.Split(row, "|")
			if len(cells) == 5 && strings.Contains(cells[1], "`"+pkg+"`") &&
				regexp.MustCompile(`\b`+target+`\b`).MatchString(cells[2]) {
				return true
			}
		}
		return false
	}
	targets := regexp.MustCompile(`(?m)^func Fuzz(\w+)\(f \*testing\.F\)`)
	found := 0
	err = fs.WalkDir(os.DirFS(".."), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && strings.HasPrefix(d.Name(), "."):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := os.ReadFile(path.Join("..", name))
		for _, m := range targets.FindAllStringSubmatch(string(text), -1) {
			found++
			if !listed(path.Dir(name), m[1]) {
				t.Errorf("%s: Fuzz%s is not listed in reference/fuzz-targets.md", path.Dir(name), m[1])
			}
		}
		return err
	})
	if err != nil || found < 40 {
		t.Errorf("found %d fuzz targets, want at least 40 (error: %v)", found, err)
	}
}
