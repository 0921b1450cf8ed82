package platform

import (
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// OpenDirect is the flag of open(2) that bypasses the page cache.
const OpenDirect = unix.O_DIRECT

// OpenUnnamed is the flag of open(2) that creates a file without a name in a directory.
const OpenUnnamed = unix.O_TMPFILE

// PollHangup is the event of poll(2) for a socket that the other side has closed.
const PollHangup = unix.POLLRDHUP

// Advice for madvise(2).
const (
	AdviseHugePages   = unix.MADV_HUGEPAGE
	AdviseNoHugePages = unix.MADV_NOHUGEPAGE
	AdvisePopulate    = unix.MADV_POPULATE_WRITE
	AdviseCold        = unix.MADV_COLD
)

// CheckBroker returns an error if a broker cannot run on this operating system.
func CheckBroker() error { return nil }

// Pwrite writes p at offset. With dsync, the written bytes are durable when it returns.
func Pwrite(fd int, p []byte, offset int64, dsync bool) (int, error) {
	flags := 0
	if dsync {
		flags = unix.RWF_DSYNC
	}
	n, err := unix.Pwritev2(fd, [][]byte{p}, offset, flags)
	if errors.Is(err, unix.ENOSYS) && !dsync { // emulators such as qemu-user lack pwritev2
		return unix.Pwrite(fd, p, offset)
	}
	return n, err
}

// Fdatasync makes the content and size of a file durable.
func Fdatasync(fd int) error { return unix.Fdatasync(fd) }

// DropPages evicts the clean pages of a file from the page cache.
func DropPages(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) }

// Syncfs writes back the whole file system that contains fd.
func Syncfs(fd int) error { return unix.Syncfs(fd) }

// Allocate reserves the bytes [from, size) of a file, and extends it if it is shorter.
func Allocate(fd int, from, size int64) error { return unix.Fallocate(fd, 0, from, size-from) }

// TakeWriteLease succeeds only if fd is the file's only open descriptor.
func TakeWriteLease(fd uintptr) error {
	_, err := unix.FcntlInt(fd, unix.F_SETLEASE, unix.F_WRLCK)
	return err
}

// Volume returns the device that holds path, and whether path is a mount point.
func Volume(path string) (device uint64, mountPoint bool, err error) {
	var s unix.Statx_t
	err = unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BASIC_STATS, &s)
	return unix.Mkdev(s.Dev_major, s.Dev_minor), s.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, err
}

// Space returns a file system's bytes that are available to unprivileged users, and its size in bytes.
func Space(s *unix.Statfs_t) (free, size int64) {
	return int64(s.Bavail) * s.Bsize, int64(s.Blocks) * s.Bsize
}

// SetUserTimeout makes the kernel drop a TCP connection whose data is unacknowledged for d.
func SetUserTimeout(fd uintptr, d time.Duration) error {
	return unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
}

// TCPPath returns the shortest round trip that a TCP connection has had, and the largest segment that it may receive.
func TCPPath(fd uintptr) (roundTrip time.Duration, segment int, err error) {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0, 0, err
	}
	return time.Duration(min(info.Min_rtt, info.Rtt)) * time.Microsecond, int(info.Advmss), nil
}

// SetWindowClamp limits the receive window that a TCP connection advertises, in bytes, and returns the previous limit.
// Unlike SO_RCVBUF it leaves the kernel's tuning on, which may raise the limit again.
func SetWindowClamp(fd uintptr, bytes int) (previous int, err error) {
	previous, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP)
	if err != nil {
		return 0, err
	}
	return previous, unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_WINDOW_CLAMP, bytes)
}

// ClockError returns the kernel's bound on the error of the time of day, and whether a daemon keeps it synchronized.
func ClockError() (maxError time.Duration, synchronized bool, err error) {
	var t unix.Timex
	state, err := unix.Adjtimex(&t)
	return time.Duration(t.Maxerror) * time.Microsecond, state != unix.TIME_ERROR, err
}

// ChildAttributes gives a child its own process group, and sends it orphaned when the thread that started it exits.
func ChildAttributes(orphaned syscall.Signal) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: orphaned}
}

// HasDurableDSync reports whether the file system of path is known to complete a write with RWF_DSYNC only when it is
// durable. ext4 and XFS are tested with power losses. On Linux 6.1, btrfs completes one from io_uring before its sync.
func HasDurableDSync(path string) bool {
	var s unix.Statfs_t
	return unix.Statfs(path, &s) == nil && (s.Type == unix.EXT4_SUPER_MAGIC || s.Type == unix.XFS_SUPER_MAGIC)
}

// BytesAcked returns how many bytes the peer of a TCP connection has acknowledged.
func BytesAcked(fd uintptr) (int64, error) {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0, err
	}
	return int64(info.Bytes_acked), nil
}
