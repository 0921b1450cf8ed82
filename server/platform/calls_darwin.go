package platform

import (
	"errors"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	OpenDirect  = 0
	OpenUnnamed = 0
	PollHangup  = unix.POLLHUP

	AdviseHugePages   = unix.MADV_NORMAL
	AdviseNoHugePages = unix.MADV_NORMAL
	AdvisePopulate    = unix.MADV_NORMAL
	AdviseCold        = unix.MADV_NORMAL
)

func CheckBroker() error {
	return errors.New("a broker needs Linux, and this is macOS: run brokers in containers " +
		"(docs/operating/installing.md), or simulate a cluster with 'highwater sim serve'")
}

func Pwrite(fd int, p []byte, offset int64, dsync bool) (int, error) {
	if dsync {
		return 0, unix.ENOSYS
	}
	return unix.Pwrite(fd, p, offset)
}

func Fdatasync(fd int) error {
	_, err := unix.FcntlInt(uintptr(fd), unix.F_FULLFSYNC, 0) // fsync does not flush the drive's cache
	return err
}

func DropPages(int) error                         { return unix.ENOSYS }
func Syncfs(int) error                            { return unix.ENOSYS }
func Allocate(int, int64, int64) error            { return unix.EOPNOTSUPP }
func TakeWriteLease(uintptr) error                { return unix.ENOSYS }
func Volume(string) (uint64, bool, error)         { return 0, false, unix.ENOSYS }
func SetUserTimeout(uintptr, time.Duration) error { return unix.ENOSYS }
func TCPPath(uintptr) (time.Duration, int, error) { return 0, 0, unix.ENOSYS }
func BytesAcked(uintptr) (int64, error)           { return 0, unix.ENOSYS }
func SetWindowClamp(uintptr, int) (int, error)    { return 0, unix.ENOSYS }
func ClockError() (time.Duration, bool, error)    { return 0, false, unix.ENOSYS }

func Space(s *unix.Statfs_t) (free, size int64) {
	return int64(s.Bavail) * int64(s.Bsize), int64(s.Blocks) * int64(s.Bsize)
}

func ChildAttributes(syscall.Signal) *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// HasDurableDSync returns false, because macOS has no RWF_DSYNC.
func HasDurableDSync(string) bool { return false }
