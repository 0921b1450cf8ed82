package process

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Memory returns the current and the peak resident set size of a running process, in bytes.
func Memory(t testing.TB, pid int) (resident, peak int64) {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	Must(t, err)
	field := func(name string) (kib int64) {
		_, rest, _ := strings.Cut(string(status), name+":")
		if _, err := fmt.Sscan(rest, &kib); err != nil {
			t.Fatalf("process %d has no %s; it may have exited: %v", pid, name, err)
		}
		return kib
	}
	return field("VmRSS") << 10, field("VmHWM") << 10
}

// DiskUse returns the bytes that are allocated to the files below the directories. A broker may be running in them,
// so it skips files that vanish.
func DiskUse(dirs ...string) (used int64) {
	for _, dir := range dirs {
		_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { // The function returns no error.
			var stat unix.Stat_t
			if unix.Lstat(path, &stat) == nil {
				used += stat.Blocks * 512
			}
			return nil
		})
	}
	return used
}
