package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Build compiles the binary into dir with the given build tags, and returns its path. Unlike go build, go run keeps
// the executable in the build cache, so all test packages share one link step.
func Build(dir string, tags ...string) (string, error) {
	path := filepath.Join(dir, "highwater")
	build := exec.Command("go", "run", "-buildvcs=false", "-tags="+strings.Join(tags, ","), "-exec=cp",
		"github.com/highwater-log/highwater/cmd/highwater", path)
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build: %w\n%s", err, out)
	}
	return path, nil
}

// BuildMutants returns the path of a binary that accepts --mutant. That compiles the whole core a second time, so it
// skips the test unless HIGHWATER_NIGHTLY is set.
func BuildMutants(t testing.TB) string {
	t.Helper()
	if os.Getenv("HIGHWATER_NIGHTLY") == "" {
		t.Skip("needs a build with mutants: set HIGHWATER_NIGHTLY=1")
	}
	path, err := Build(t.TempDir(), "mutants")
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Result is the outcome of a command.
type Result struct {
	Code           int // exit code; -1 if a signal ended it
	Stdout, Stderr string
	Took           time.Duration
}

// Run runs a command line to completion; see RunCommand.
func Run(t testing.TB, timeout time.Duration, binary string, args ...string) Result {
	t.Helper()
	return RunCommand(t, timeout, Command(context.Background(), binary, args...))
}

// Command returns a command that does not inherit the test's environment. It is killed when ctx is done.
func Command(ctx context.Context, binary string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = environment()
	return cmd
}

// RunCommand runs cmd to completion. After timeout it kills cmd and fails the test.
func RunCommand(t testing.TB, timeout time.Duration, cmd *exec.Cmd) Result {
	t.Helper()
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	begun := time.Now()
	if err := cmd.Start(); err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	watchdog := time.AfterFunc(timeout, func() { _ = cmd.Process.Kill() }) // may have just exited
	err := cmd.Wait()
	r := Result{
		Code: cmd.ProcessState.ExitCode(), Stdout: stdout.String(), Stderr: stderr.String(), Took: time.Since(begun),
	}
	var ended *exec.ExitError
	switch {
	case !watchdog.Stop():
		t.Errorf("%s: timed out after %s\n%s%s", cmd, r.Took, r.Stdout, r.Stderr)
	case err != nil && !errors.As(err, &ended):
		t.Fatalf("%s: %v", cmd, err)
	}
	return r
}

// Environment holds additional variables for the processes that start later, as NAME=VALUE.
var Environment []string

func environment() []string { return append([]string{"PATH=/usr/bin:/bin"}, Environment...) }
