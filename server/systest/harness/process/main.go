package process

import (
	"fmt"
	"os"
	"testing"
)

// Tests are those of a package that run the binary, for who prepares more for them than Main does.
type Tests struct {
	*testing.M
	Path *string // as of Main
}

// Run runs them.
func (t Tests) Run() int { return Main(t.M, t.Path) }

// Main is the TestMain of a package whose tests run the binary: it builds it once, and path is where it lies while they run. Any user of the
// machine may run it. It returns the exit code.
func Main(m *testing.M, path *string) int {
	dir, err := os.MkdirTemp("", "highwater-test-")
	if err == nil {
		defer func() { _ = os.RemoveAll(dir) }() // nobody needs it any more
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
