package golden

import (
	"fmt"
	"os" //pure:ok testdata is read, in tests alone
	"path/filepath"
	"strings"
	"testing"
)

// Player does one command of a script, its words, and returns what there is to say of it, a line each. An error ends the test.
type Player func(words []string) (said []string, err error)

// Scripts walks machines by hand, once for each text in testdata. Each line is a command, and what it did follows it, indented by "| ".
// A line that begins with "# " is a comment. start makes new machines.
func Scripts(t *testing.T, start func(t *testing.T) Player) { ScriptsIn(t, "testdata", start) }

// ScriptsIn does the same for the texts in a folder of testdata: for machines that have other commands.
func ScriptsIn(t *testing.T, folder string, start func(t *testing.T) Player) {
	files, err := filepath.Glob(filepath.Join(folder, "*.txt"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			script, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			got, err := Play(string(script), start(t))
			if err != nil {
				t.Fatalf("%v\n%s", err, got)
			}
			File(t, file, got)
		})
	}
}

// Play does every command of a script, and returns the script with what is said now.
func Play(script string, do Player) (string, error) {
	var out strings.Builder
	for line := range strings.Lines(script) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, "| ") {
			continue
		}
		fmt.Fprintln(&out, line)
		words := strings.Fields(line)
		if len(words) == 0 || words[0] == "#" {
			continue
		}
		said, err := do(words)
		for _, s := range said {
			fmt.Fprintln(&out, "| "+s)
		}
		if err != nil {
			return out.String(), fmt.Errorf("%s: %w", line, err)
		}
	}
	return out.String(), nil
}
