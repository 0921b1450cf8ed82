// Package cache keeps downloaded and compiled test dependencies under highwater-test in the user's cache directory.
// Deleting that directory is safe while no test runs.
package cache

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Dir returns the directory for name and inputs. On first use it calls fill, which fails the test if it cannot fill
// the empty directory. Concurrent callers, also in other processes, wait for that call.
func Dir(t testing.TB, name string, inputs []byte, fill func(dir string)) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("cache entry %s: %v", name, err)
		}
	}
	root, err := os.UserCacheDir()
	must(err)
	dir := filepath.Join(root, "highwater-test", fmt.Sprintf("%s-%.6x", name, sha256.Sum256(inputs)))
	must(os.MkdirAll(filepath.Dir(dir), 0o755))
	lock, err := os.Create(dir + ".lock")
	must(err)
	defer func() { _ = lock.Close() }() // releases the lock
	must(unix.Flock(int(lock.Fd()), unix.LOCK_EX))
	complete := filepath.Join(dir, ".complete")
	if _, err := os.Stat(complete); err != nil {
		must(os.RemoveAll(dir))
		must(os.Mkdir(dir, 0o755))
		fill(dir)
		must(os.WriteFile(complete, nil, 0o644))
	}
	return dir
}

// Run runs an installer or compiler in dir, with the test's environment. If it fails, so does the test.
func Run(t testing.TB, dir, program string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}
