package process

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Memory returns the current and the peak resident set size of a running process, in bytes.
func Memory(t testing.TB, pid int) (resident, peak int64) {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	field := func(name string) (kib int64) {
		_, rest, _ := strings.Cut(string(status), name+":")
		if _, err := fmt.Sscan(rest, &kib); err != nil {
			t.Fatalf("process %d has no %s; it may have exited: %v", pid, name, err)
		}
		return kib
	}
	return field("VmRSS") << 10, field("VmHWM") << 10
}

// CPU returns the user and system time that a running process has used.
func CPU(t testing.TB, pid int) time.Duration {
	t.Helper()
	var used unix.Timespec
	// The clock ID is what clock_getcpuclockid(3) returns on Linux.
	if err := unix.ClockGettime(int32(^pid<<3|2), &used); err != nil {
		t.Fatalf("CPU time of process %d: %v", pid, err)
	}
	return time.Duration(used.Nano())
}
