package diskloop

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// disabledSysctl disables io_uring: 1 for unprivileged processes, 2 for all.
const disabledSysctl = "/proc/sys/kernel/io_uring_disabled"

// unavailableReason explains to an operator why io_uring cannot be used.
func unavailableReason(err error) string {
	switch {
	case errors.Is(err, unix.ENOSYS):
		status, _ := os.ReadFile("/proc/self/status") // Without it, no sandbox is known.
		return missingCallReason(string(status))
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EACCES):
		if text, err := os.ReadFile(disabledSysctl); err == nil {
			if value := strings.TrimSpace(string(text)); value != "0" {
				return "sysctl kernel.io_uring_disabled=" + value + " disables it"
			}
		}
		return "blocked by a sandbox, such as a container's default seccomp profile"
	case errors.Is(err, unix.ENOMEM):
		var limit unix.Rlimit
		if unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit) == nil && limit.Cur != unix.RLIM_INFINITY {
			return fmt.Sprintf("cannot allocate ring memory; before Linux 5.12 it counts against the locked memory "+
				"limit of %d KiB. Raise ulimit -l",
				limit.Cur>>10)
		}
		return "cannot allocate ring memory"
	}
	return err.Error()
}

// missingCallReason explains ENOSYS, which Podman's default seccomp profile returns on any kernel. status is in the
// format of proc_pid_status(5).
func missingCallReason(status string) string {
	if strings.Contains(status, "\nSeccomp:\t2\n") {
		return "blocked by a sandbox, such as a container's default seccomp profile, unless this kernel lacks it"
	}
	return "this kernel or emulator lacks it; Linux 5.6 or later with CONFIG_IO_URING is required"
}
