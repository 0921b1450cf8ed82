package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
)

const mainPackage = "github.com/highwater-log/highwater/cmd/highwater"

// binaryVariable is the environment variable that names a binary to test, in place of one built from this tree.
const binaryVariable = "TEST_BINARY"

// Build puts the binary into dir, and returns its path. Without build tags, it copies TEST_BINARY if that is set.
//
// Go's test cache cannot see what a subprocess compiles. The first process that a test starts afterwards therefore
// calls ReadInputs, and a change to any source file runs the tests again.
func Build(dir string, tags ...string) (string, error) {
	path := filepath.Join(dir, "highwater")
	if given := os.Getenv(binaryVariable); given != "" && len(tags) == 0 {
		unreadInputs.Store(&[]string{given})
		_, err := output("install", "-m", "755", given, path)
		return path, err
	}
	tagFlag := "-tags=" + strings.Join(tags, ",")
	// Unlike go build, go run keeps the executable in the build cache, so all test packages share one link step.
	if _, err := output("go", "run", "-buildvcs=false", tagFlag, "-exec=cp", mainPackage, path); err != nil {
		return "", err
	}
	list, err := output("go", "list", "-buildvcs=false", tagFlag, "-deps", "-f", inputsTemplate, mainPackage)
	if err != nil {
		return "", err
	}
	unreadInputs.Store(new(strings.Split(strings.TrimSpace(list), "\n")))
	return path, nil
}

// inputsTemplate prints the inputs of a package of this module, one on each line. The cache records the size and
// modification time of every entry of a directory, so a directory stands for its source files, including new ones.
// Other modules change only with go.mod.
const inputsTemplate = `{{if and .Module .Module.Main}}{{.Module.GoMod}}
{{.Dir}}{{range .EmbedFiles}}
{{$.Dir}}/{{.}}{{end}}{{end}}`

// unreadInputs holds the files and directories that the last Build depended on, until ReadInputs opens them.
var unreadInputs atomic.Pointer[[]string]

// ReadInputs makes the cached result of this package's tests depend on the inputs of the last Build. The cache records
// only what is read while tests run, so Build cannot do this when TestMain calls it. Only a test that uses the binary
// without starting it through this package needs to call ReadInputs.
func ReadInputs() {
	inputs := unreadInputs.Swap(nil)
	if inputs == nil {
		return
	}
	// The cache records these two reads. Suites read both variables before their tests start.
	os.Getenv(binaryVariable)
	testsize.Current()
	for _, path := range *inputs {
		if f, err := os.Open(path); err == nil { // the cache also records a failure to open
			_ = f.Close() // read-only
		}
	}
}

// BuildMutants returns the path of a binary that accepts --mutant. That compiles the whole core a second time, so it
// skips the test below the nightly size.
func BuildMutants(t testing.TB) string {
	t.Helper()
	testsize.Require(t, testsize.Nightly, "builds the binary with mutants")
	path, err := Build(t.TempDir(), "mutants")
	Must(t, err)
	return path
}

// BuildCommit returns the path of a binary of a commit, which it builds from the history of the repository.
func BuildCommit(t testing.TB, commit string) string {
	t.Helper()
	const script = `git -C "$(git rev-parse --show-toplevel)" archive "$1" | tar -x -C "$2" && cd "$2" &&
		go build -buildvcs=false -o highwater ./cmd/highwater`
	dir := t.TempDir()
	if _, err := output("sh", "-c", script, "sh", commit, dir); err != nil {
		t.Fatalf("commit %s, which needs a clone with the full history: %v", commit, err)
	}
	return filepath.Join(dir, "highwater")
}

// output runs a program with the test's environment, and returns its standard output.
func output(program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, stderr.String())
	}
	return string(out), nil
}
