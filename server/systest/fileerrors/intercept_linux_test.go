package fileerrors

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// socketVariable makes the test binary install the filter, send it to that socket, and execute its arguments.
const socketVariable = "TEST_INTERCEPTOR"

// systemCalls lists the intercepted calls. The first argument of each is a descriptor, which a path may follow.
var systemCalls = map[uint32]struct {
	operation string
	hasPath   bool
}{
	unix.SYS_OPENAT: {"open", true}, unix.SYS_MKDIRAT: {"create", true}, unix.SYS_UNLINKAT: {"remove", true},
	unix.SYS_RENAMEAT: {"rename", true}, unix.SYS_RENAMEAT2: {"rename", true},
	unix.SYS_NEWFSTATAT: {"stat", true}, unix.SYS_FACCESSAT2: {"stat", true}, unix.SYS_FSTAT: {"stat", false},
	unix.SYS_FSTATFS: {"stat", false}, unix.SYS_FLOCK: {"lock", false},
	unix.SYS_READ: {"read", false}, unix.SYS_PREAD64: {"read", false}, unix.SYS_GETDENTS64: {"read", false},
	unix.SYS_WRITE: {"write", false}, unix.SYS_PWRITE64: {"write", false}, unix.SYS_PWRITEV2: {"write", false},
	unix.SYS_FSYNC: {"sync", false}, unix.SYS_FDATASYNC: {"sync", false}, unix.SYS_SYNCFS: {"sync", false},
	unix.SYS_FALLOCATE: {"resize", false}, unix.SYS_FTRUNCATE: {"resize", false},
}

// notification and response are struct seccomp_notif and struct seccomp_notif_resp of seccomp_unotify(2).
type notification struct {
	id                   uint64
	thread, _, number, _ uint32
	_                    uint64
	args                 [6]uint64
}

type response struct {
	id    uint64
	_     int64
	errno int32
	flags uint32
}

// execIntercepted returns only on error.
func execIntercepted(socket string, args []string) error {
	runtime.LockOSThread()
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket})
	if err != nil {
		return err
	}
	filter := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}} // This loads the call's number.
	for number := range systemCalls {
		filter = append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: number, Jf: 1},
			unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF})
	}
	filter = append(filter, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW})
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	// This thread must make no intercepted call until the test has the descriptor, and the scheduler could make one.
	fd, _, errno := unix.RawSyscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER,
		unix.SECCOMP_FILTER_FLAG_NEW_LISTENER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return fmt.Errorf("install a seccomp filter: %w", errno)
	}
	if _, _, err := conn.WriteMsgUnix([]byte{0}, unix.UnixRights(int(fd)), nil); err != nil {
		return err
	}
	return syscall.Exec(args[0], args, os.Environ())
}

// decideFunc returns the error for an operation on path, or 0 to let it continue. It is called concurrently.
type decideFunc func(operation, path string) unix.Errno

// intercepted returns a script that runs binary with its file operations subject to decide.
func intercepted(t *testing.T, binary string, decide decideFunc) string {
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: "@highwater-test-" + rand.Text()})
	target.Must(t, err)
	t.Cleanup(func() { _ = l.Close() }) // That ends the loop below.
	go func() {
		for {
			conn, err := l.AcceptUnix()
			if err != nil {
				return
			}
			go serveProcess(conn, decide)
		}
	}()
	path := filepath.Join(t.TempDir(), "highwater")
	script := fmt.Sprintf("#!/bin/sh\nGOMAXPROCS=1 %s='%s' exec '%s' '%s' \"$@\"\n",
		socketVariable, l.Addr(), target.Value(os.Executable()), binary)
	syscall.ForkLock.RLock() // A child that inherited the open script would make its execution fail.
	defer syscall.ForkLock.RUnlock()
	target.Must(t, os.WriteFile(path, []byte(script), 0o700))
	return path
}

// serveProcess receives the filter of one process, and responds to its calls until it ends.
func serveProcess(conn *net.UnixConn, decide decideFunc) {
	control := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := conn.ReadMsgUnix(make([]byte, 1), control)
	_ = conn.Close() // It was only read.
	if err != nil || n == 0 {
		return // The process has printed why, or was killed.
	}
	fd := target.Value(unix.ParseUnixRights(&target.Value(unix.ParseSocketControlMessage(control[:n]))[0]))[0]
	defer func() { _ = unix.Close(fd) }() // It has no data.
	// This only makes the calls faster, and needs Linux 6.6.
	_ = unix.IoctlSetInt(fd, unix.SECCOMP_IOCTL_NOTIF_SET_FLAGS, unix.SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP)
	ioctl := func(request uintptr, arg unsafe.Pointer) bool {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), request, uintptr(arg))
		return errno == 0
	}
	for {
		ready := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		if _, err := unix.Poll(ready, -1); err != nil {
			continue
		}
		if ready[0].Revents&unix.POLLHUP != 0 {
			return
		}
		var call notification
		if !ioctl(unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&call)) {
			continue // A signal has interrupted the call.
		}
		r := response{id: call.id, errno: -int32(decide(call.describe()))}
		if r.errno == 0 {
			r.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
		}
		ioctl(unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&r))
	}
}

// describe returns the kind of the call and the path of its file. The path is empty if the process has ended.
func (n *notification) describe() (operation, path string) {
	call := systemCalls[n.number]
	if call.hasPath {
		text := make([]byte, 512)
		local := unix.Iovec{Base: &text[0]}
		local.SetLen(len(text))
		remote := []unix.RemoteIovec{{Base: uintptr(n.args[1]), Len: len(text)}}
		_, _ = unix.ProcessVMReadv(int(n.thread), []unix.Iovec{local}, remote, 0) // See above.
		text, _, _ = bytes.Cut(text, []byte{0})
		path = string(text)
	}
	if !strings.HasPrefix(path, "/") {
		dir, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", n.thread, int32(n.args[0]))) // See above.
		path = filepath.Join(dir, path)
	}
	if n.number == unix.SYS_OPENAT && n.args[2]&unix.O_CREAT != 0 {
		return "create", path
	}
	return call.operation, path
}
