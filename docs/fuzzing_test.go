package docs_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// TestFuzzing_ListsEveryTarget: each fuzz target stands in a row of FUZZING.md that names its package.
func TestFuzzing_ListsEveryTarget(t *testing.T) {
	page, err := os.ReadFile("testing/fuzzing.md")
	if err != nil {
		t.Fatal(err)
	}
	listed := func(pkg, target string) bool {
		for row := range strings.Lines(string(page)) {
			workers := strings.Split(row, "|")
			if len(workers) == 5 && strings.Contains(workers[1], "`"+pkg+"`") && regexp.MustCompile(`\b`+target+`\b`).MatchString(workers[2]) {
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
				t.Errorf("%s: Fuzz%s is not in the table of FUZZING.md", path.Dir(name), m[1])
			}
		}
		return err
	})
	if err != nil || found < 40 {
		t.Errorf("%d targets were found: %v", found, err)
	}
}
