package process

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
)

// Tests are the tests of a package that needs the binary. A TestMain wrapper, such as device.Main, can run them.
type Tests struct {
	*testing.M
	Path *string       // receives the path of the binary, which all users can execute
	Size testsize.Size // the smallest size at which the tests run
}

// Run builds the binary once, runs the tests and returns the exit code.
func (t Tests) Run() int {
	if !testsize.AtLeast(t.Size) {
		fmt.Printf("skipped: this suite needs TEST_SIZE=%s; run it with make system\n", t.Size)
		return 0
	}
	dir, err := os.MkdirTemp("", "highwater-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }() // best effort
	err = os.Chmod(dir, 0o755)
	if err == nil {
		*t.Path, err = Build(dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return t.M.Run()
}

// Main is Tests.Run for tests that run at every size.
func Main(m *testing.M, path *string) int { return Tests{M: m, Path: path}.Run() }

// OutputDir returns the absolute path of out/suite in the repository, and creates that directory. The caller must be
// a test in a directory of server/systest.
func OutputDir(t testing.TB, suite string) string {
	t.Helper()
	dir, err := filepath.Abs(filepath.Join("../../../out", suite))
	if err == nil {
		err = os.MkdirAll(dir, 0o755)
	}
	Must(t, err)
	return dir
}

// Must ends the test if err is not nil.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
