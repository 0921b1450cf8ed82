package clusterstate

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/golden"
)

// findStorage returns every place in which the code can keep state, in the notation of Kind.Storage.
func findStorage(t *testing.T) []string {
	found := []string{"log", "file"}
	for _, source := range []struct{ prefix, files, pattern string }{
		{"metadata/", "metadata/*.go", `(\w+)\) apiKey\(\)`},
		{"config/", "event/*.go", `\b(Resource\w+) +int8 += `},
		{"topic/", "metadata/*.go", `(\w+) += "__[\w-]+"`},
		{"topic/", "event/*.go", `(\w+) += "__[\w-]+"`},
		{"group/", "coordinator/group/*.go", `\b(key[A-Z]\w*) +(?:int16 +)?= `},
		{"txn/", "coordinator/txn/*.go", `\b(key[A-Z]\w*) +(?:int16 +)?= `},
	} {
		paths, _ := filepath.Glob(filepath.Join("..", source.files))
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			code, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for _, match := range regexp.MustCompile(source.pattern).FindAllSubmatch(code, -1) {
				found = append(found, source.prefix+string(match[1]))
			}
		}
	}
	return found
}

func TestKinds_CoverAllStorage(t *testing.T) {
	found, declared := findStorage(t), map[string]bool{}
	for _, k := range Kinds() {
		for place := range strings.FieldsSeq(k.Storage) {
			declared[place] = true
			if !slices.Contains(found, place) {
				t.Errorf("%s are said to be in %s, which the code does not have", k.Name, place)
			}
		}
	}
	for _, place := range found {
		if !declared[place] {
			t.Errorf("%s belongs to no kind of state: say in kinds.go how each recovery carries it", place)
		}
	}
}

func TestKinds_AnswerForEveryMethod(t *testing.T) {
	for _, k := range Kinds() {
		for m, a := range k.Answers {
			needsDetail := a.Treatment != Carried && a.Treatment != Unaffected
			if a.Treatment == 0 || needsDetail && a.Detail == "" || a.Treatment == Unaffected && Method(m) != Undelete {
				t.Errorf("%s have no valid answer or no reason for the %s: %+v", k.Name, Method(m), a)
			}
		}
	}
}

func TestGuide_HasTheTable(t *testing.T) {
	const path, heading = "../../docs/operating/copied-state.md", "| State |"
	words := map[Treatment]string{
		Carried: "yes", OnRequest: "on request", Reported: "reported", Omitted: "no", Unaffected: "-",
	}
	table := heading + " Backup | Restore | Mirror | Failback | Undelete | Notes |\n|---|---|---|---|---|---|---|\n"
	for _, k := range Kinds() {
		cells, notes, last := []string{string(k.Name)}, "", ""
		for _, a := range k.Answers {
			cells = append(cells, words[a.Treatment])
			if a.Detail != "" && a.Detail != last {
				notes += strings.ToUpper(a.Detail[:1]) + a.Detail[1:] + ". "
				last = a.Detail
			}
		}
		notes = regexp.MustCompile(`--copy \w+|(--|__)[\w-]+`).ReplaceAllString(notes, "`$0`")
		table += fmt.Sprintf("| %s | %s|\n", strings.Join(cells, " | "), notes)
	}
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(page), heading)
	_, after, _ := strings.Cut(rest, "\n\n")
	golden.File(t, path, before+table+"\n"+after)
}
