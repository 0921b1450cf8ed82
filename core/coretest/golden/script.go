package golden

import (
	"fmt"
	"os" //pure:ok testdata is read, test-only code
	"path/filepath"
	"strings"
	"testing"
)

// Player runs one script command, split into words, and returns its output lines. An error fails the test.
type Player func(words []string) (output []string, err error)

// Scripts runs each testdata/*.txt file as a subtest, with a new Player from start. A script has one command per
// line, followed by its expected output on lines prefixed with "| ". Lines starting with "# " are comments.
func Scripts(t *testing.T, start func(t *testing.T) Player) { ScriptsIn(t, "testdata", start) }

// ScriptsIn is like Scripts, but reads the scripts from dir.
func ScriptsIn(t *testing.T, dir string, start func(t *testing.T) Player) {
	files, err := filepath.Glob(filepath.Join(dir, "*.txt"))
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

// Play runs every command in script and returns the script with the actual output in place of the expected output.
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
		output, err := do(words)
		for _, s := range output {
			fmt.Fprintln(&out, "| "+s)
		}
		if err != nil {
			return out.String(), fmt.Errorf("%s: %w", line, err)
		}
	}
	return out.String(), nil
}
