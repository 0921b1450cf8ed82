package sys

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// macOS has no io_uring. Setup fails as it does on an old Linux kernel, so the rest is never used.

const (
	MapFlags   = 0
	WriteDSync = 0
)

func Setup(uint32, *Params) (int, error)                 { return -1, unix.ENOSYS }
func Enter(int, uint32, uint32, uint32) (int, error)     { return 0, unix.ENOSYS }
func Register(int, uint32, unsafe.Pointer, uint32) error { return unix.ENOSYS }
func Eventfd() (int, error)                              { return -1, unix.ENOSYS }
func Doorbell() (int, error)                             { return -1, unix.ENOSYS }
func Notify(int, uint64) error                           { return unix.ENOSYS }
func SetTimeSlice(time.Duration)                         {}
func SubmitLoop(int, int, *uint32, *uint32) error        { return unix.ENOSYS }
