package world

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestCheckers_AllHaveNames(t *testing.T) {
	listed := map[string]bool{}
	for _, c := range checkers {
		if listed[c.ID] || listed[c.Name] {
			t.Errorf("%s (%s) is listed twice", c.ID, c.Name)
		}
		listed[c.ID], listed[c.Name] = true, true
	}
	sim, _ := filepath.Glob("../*/*.go")
	histories, _ := filepath.Glob("../../linearizability/*/*.go")
	if sim == nil || histories == nil {
		t.Fatal("found no source files")
	}
	use := regexp.MustCompile(`"(O\d+[\w-]*)"|(?:\.Fail\(|\bviolation\{)\s*"([\w-]+)"`)
	for _, name := range append(sim, histories...) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range use.FindAllStringSubmatch(string(text), -1) {
			if id := m[1] + m[2]; !listed[id] && !strings.HasSuffix(name, "_test.go") {
				t.Errorf("%s uses checker %s: name it in checker_names.go", name, id)
			}
		}
	}
}
