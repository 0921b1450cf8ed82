package process

import (
	"fmt"
	"os"
	"testing"
)

// Tests adapts Main for use inside another TestMain wrapper, such as device.Main.
type Tests struct {
	*testing.M
	Path *string // receives the path of the binary
}

// Run calls Main and returns the exit code.
func (t Tests) Run() int { return Main(t.M, t.Path) }

// Main builds the binary once, stores its location in path, runs the tests and returns the exit code. The binary is
// executable by all users.
func Main(m *testing.M, path *string) int {
	dir, err := os.MkdirTemp("", "highwater-test-")
	if err == nil {
		defer func() { _ = os.RemoveAll(dir) }() // best effort
		if err = os.Chmod(dir, 0o755); err == nil {
			*path, err = Build(dir)
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

// MainIfSet is Main for a package of opt-in tests. It runs nothing unless the environment variable is set.
func MainIfSet(variable string, m *testing.M, path *string) int {
	if os.Getenv(variable) == "" {
		fmt.Printf("skipped: %s is not set; see make help\n", variable)
		return 0
	}
	return Main(m, path)
}
