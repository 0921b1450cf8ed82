package process

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"runtime"
	"testing"
	"time"
)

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
	ReadInputs()
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = environment()
	return cmd
}

// RunCommand runs cmd to completion. After timeout it kills cmd and fails the test.
func RunCommand(t testing.TB, timeout time.Duration, cmd *exec.Cmd) Result {
	t.Helper()
	ReadInputs()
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

// RealCPUs makes later processes see the machine's number of CPUs, as benchmarks need. Otherwise they see at least
// three, so that a broker has several shards by default.
var RealCPUs bool

func environment() []string {
	env := []string{"PATH=/usr/bin:/bin"}
	if !RealCPUs && runtime.GOMAXPROCS(0) < 3 {
		env = append(env, "GOMAXPROCS=3")
	}
	return append(env, Environment...)
}
