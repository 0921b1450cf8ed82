package diskloop

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// binaryDir holds the binary under test.
var binaryDir string

// highwater builds the binary on first use and returns its path. Benchmarks do not need it.
var highwater = sync.OnceValues(func() (string, error) { return process.Build(binaryDir) })

// binary returns the path of the binary, failing the test if the build fails. It skips the test at the short size.
func binary(t *testing.T) string {
	t.Helper()
	testsize.Require(t, testsize.CI, "starts the binary several times")
	path, err := highwater()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// confinement is the environment variable that makes this test binary sandbox itself and exec its arguments.
const confinement = "TEST_CONFINEMENT"

func TestMain(m *testing.M) {
	if how := os.Getenv(confinement); how != "" {
		fmt.Fprintln(os.Stderr, execConfined(how, os.Args[1:]))
		os.Exit(1)
	}
	os.Exit(device.Main(tests{m}))
}

// tests wraps testing.M to create and remove binaryDir.
type tests struct{ *testing.M }

func (m tests) Run() int {
	var err error
	binaryDir, err = os.MkdirTemp("", "highwater-diskloop-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(binaryDir) }() // best effort
	return m.M.Run()
}

// confined returns a script that runs the binary under one of these restrictions:
//
//	deny SYSCALL ERRNO    a seccomp filter fails the system call with ERRNO
//	memlock BYTES         locked memory is limited to BYTES
//	permissions           file permissions apply, even to root
func confined(t *testing.T, how string) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "highwater")
	script := fmt.Sprintf("#!/bin/sh\n%s='%s' exec '%s' '%s' \"$@\"\n", confinement, how, self, binary(t))
	if err := os.WriteFile(path, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// execConfined restricts this thread and execs args, which inherit the restriction. It returns only on error.
func execConfined(how string, args []string) error {
	runtime.LockOSThread()
	var number uint32
	var value uint64
	switch {
	case strings.HasPrefix(how, "deny "):
		if _, err := fmt.Sscanf(how, "deny %d %d", &number, &value); err != nil {
			return err
		}
		if err := deny(number, uint32(value)); err != nil {
			return fmt.Errorf("seccomp: %w", err)
		}
	case strings.HasPrefix(how, "memlock "):
		if _, err := fmt.Sscanf(how, "memlock %d", &value); err != nil {
			return err
		}
		if err := limitLocked(value); err != nil {
			return fmt.Errorf("set RLIMIT_MEMLOCK: %w", err)
		}
	case how == "permissions":
		for _, capability := range []uintptr{unix.CAP_DAC_OVERRIDE, unix.CAP_DAC_READ_SEARCH} {
			if err := unix.Prctl(unix.PR_CAPBSET_DROP, capability, 0, 0, 0); err != nil && unix.Geteuid() == 0 {
				return fmt.Errorf("drop capability %d: %w", capability, err)
			}
		}
	default:
		return fmt.Errorf("unknown confinement %q", how)
	}
	return syscall.Exec(args[0], args, []string{"PATH=/usr/bin:/bin"})
}

// deny makes a system call fail with errno, in this thread and any program it execs.
func deny(number, errno uint32) error {
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: 0}, // load the system call number
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: number, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | errno},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	return unix.Prctl(unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)), 0, 0)
}

// limitLocked limits locked memory to bytes, even for root.
func limitLocked(bytes uint64) error {
	if err := unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Cur: bytes, Max: bytes}); err != nil {
		return err
	}
	if unix.Geteuid() != 0 {
		return nil
	}
	return unix.Prctl(unix.PR_CAPBSET_DROP, unix.CAP_IPC_LOCK, 0, 0, 0)
}
