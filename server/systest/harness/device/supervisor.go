package device

import (
	"errors"
	"fmt"
	"net"
	"net/rpc"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Prefix starts the name of every resource that this package creates outside a test's directory.
const Prefix = "highwater-powercut"

// role is the environment variable that holds a process's role, or the reason why the tests run without a supervisor.
const role = "TEST_DEVICE_ROLE"

const (
	roleSupervisor = "supervisor"
	roleTests      = "tests"
)

// Main runs m, a testing.M or a wrapper of one, in new PID and mount namespaces, and returns the exit code.
//
//	go test --> Main --> supervisor: serves the devices; PID 1 of the namespace
//	                       +--> the tests --> brokers
//
// When the tests end, even by panic, timeout or signal, the supervisor disconnects its devices, waits for the test
// process and exits. The kernel then kills the remaining processes and removes the mounts and loop devices.
//
// Killing Main or its process group ends the tests in the same way. Do not kill the supervisor, which has its own
// group: it may then unmount a file system on a device that nothing serves, and hang until that connection is aborted.
//
// If namespaces are unavailable, the tests run in this process and New skips them.
func Main(m interface{ Run() int }) int {
	switch os.Getenv(role) {
	case roleSupervisor:
		return runSupervisor()
	case roleTests:
		conn, err := net.FileConn(os.NewFile(3, "supervisor"))
		if err != nil {
			return reportError(err)
		}
		supervisor = rpc.NewClient(conn)
		return m.Run()
	case "":
	default:
		return m.Run()
	}
	if reason := missingPrerequisite(); reason != "" {
		return runHere(m, reason)
	}
	removeStaleDirs()
	dir, err := os.MkdirTemp("", fmt.Sprintf("%s-%d-", Prefix, os.Getpid()))
	if err != nil {
		return runHere(m, err.Error())
	}
	defer func() { _ = os.RemoveAll(dir) }() // removeStaleDirs retries in a later run
	child := reexec(roleSupervisor)
	child.Env = append(child.Env, "TMPDIR="+dir)
	child.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS, Setpgid: true, Pdeathsig: syscall.SIGTERM}
	runtime.LockOSThread() // Pdeathsig fires when the thread that started the child exits
	defer runtime.UnlockOSThread()
	if err := child.Start(); err != nil {
		return runHere(m, err.Error())
	}
	return await(child, syscall.SIGTERM)
}

// runSupervisor starts the test process and serves its devices until it exits.
func runSupervisor() int {
	ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return reportError(err)
	}
	ours, theirs := os.NewFile(uintptr(ends[0]), "tests"), os.NewFile(uintptr(ends[1]), "supervisor")
	conn, err := net.FileConn(ours)
	if err != nil {
		return reportError(err)
	}
	if err := unix.Mount("proc", "/proc", "proc", 0, ""); err != nil { // for the new PID namespace
		return reportError(fmt.Errorf("mount /proc: %w", err))
	}
	devices, s := &service{}, rpc.NewServer()
	if err := s.RegisterName(serviceName, devices); err != nil {
		return reportError(err)
	}
	go s.ServeConn(conn)
	child := reexec(roleTests)
	child.ExtraFiles = []*os.File{theirs}
	if err := child.Start(); err != nil {
		return reportError(err)
	}
	defer devices.shutDown() // The tests may exit between two polls.
	go func() {
		for !dying(child.Process.Pid) {
			time.Sleep(50 * time.Millisecond)
		}
		devices.shutDown()
	}()
	// Another signal could go to a thread that waits for a powered-off device, and never be handled.
	return await(child, os.Kill)
}

// dying reports whether a process has exited or been killed. Threads blocked on a powered-off device cannot exit, so
// a pending SIGKILL counts too.
func dying(pid int) bool {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
	if err != nil || len(threads) == 0 {
		return true
	}
	for _, path := range threads {
		text, err := os.ReadFile(path)
		if err != nil {
			continue // the thread has exited
		}
		for line := range strings.Lines(string(text)) {
			name, value, _ := strings.Cut(line, ":")
			value = strings.TrimSpace(value)
			switch name {
			case "State":
				if strings.HasPrefix(value, "Z") || strings.HasPrefix(value, "X") {
					return true
				}
			case "SigPnd":
				if mask, err := strconv.ParseUint(value, 16, 64); err == nil && mask>>(syscall.SIGKILL-1)&1 == 1 {
					return true
				}
			}
		}
	}
	return false
}

// reexec returns a command that runs this program again in the given role.
func reexec(as string) *exec.Cmd {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), role+"="+as)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	return cmd
}

// await waits for child and returns its exit code. It forwards SIGQUIT, for stack dumps, and translates SIGINT and
// SIGTERM to interrupt. So it does with SIGPIPE, which would end the supervisor before it has disconnected its devices.
func await(child *exec.Cmd, interrupt os.Signal) int {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGPIPE)
	go func() {
		for s := range signals {
			if s != syscall.SIGQUIT {
				s = interrupt
			}
			_ = child.Process.Signal(s) // the child may have exited
		}
	}()
	err := child.Wait()
	var ended *exec.ExitError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &ended) && ended.ExitCode() > 0:
		return ended.ExitCode()
	}
	return reportError(err)
}

func reportError(err error) int {
	fmt.Fprintln(os.Stderr, Prefix+":", err)
	return 1
}

// runHere runs the tests in this process. Tests that need a device are skipped with reason.
func runHere(m interface{ Run() int }, reason string) int {
	if err := os.Setenv(role, reason); err != nil {
		return reportError(err)
	}
	return m.Run()
}

// missingPrerequisite returns why this user or machine cannot create devices, or "".
func missingPrerequisite() string {
	if uid := os.Geteuid(); uid != 0 {
		return fmt.Sprintf("mounting requires root, but the effective UID is %d", uid)
	}
	for _, path := range []string{"/dev/fuse", "/dev/loop-control"} {
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		if err != nil {
			return err.Error()
		}
		_ = f.Close() // nothing was written
	}
	return ""
}

// SkipReason returns why a disk with the given file system cannot be created, or "" if it can.
func SkipReason(kind string) string {
	if reason := missingPrerequisite(); reason != "" {
		return reason
	}
	switch reason := os.Getenv(role); reason {
	case roleTests:
	case "":
		return "TestMain does not call device.Main"
	default:
		return "cannot create PID and mount namespaces: " + reason
	}
	maker, ok := mkfsCommands[kind]
	if !ok {
		return fmt.Sprintf("unsupported file system %q: want ext4 or xfs", kind)
	}
	if _, err := exec.LookPath(maker[0]); err != nil {
		return err.Error()
	}
	known, err := os.ReadFile("/proc/filesystems")
	if err != nil {
		return err.Error()
	}
	if !strings.Contains(string(known), "\t"+kind+"\n") {
		return "the kernel does not support " + kind
	}
	return ""
}

// removeStaleDirs removes temporary directories left by killed runs of Main. Their mounts disappeared with the
// namespace.
func removeStaleDirs() {
	dirs, err := filepath.Glob(filepath.Join(os.TempDir(), Prefix+"-*"))
	if err != nil {
		return
	}
	for _, dir := range dirs {
		pid, _, _ := strings.Cut(strings.TrimPrefix(filepath.Base(dir), Prefix+"-"), "-")
		if n, err := strconv.Atoi(pid); err == nil && errors.Is(syscall.Kill(n, 0), syscall.ESRCH) {
			_ = os.RemoveAll(dir) // the next run retries
		}
	}
}
