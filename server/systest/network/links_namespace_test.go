package network

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// outsideVariable holds the inherited descriptor of the namespace that Isolate has left.
	outsideVariable = "TEST_OUTSIDE_NAMESPACE"
	threadNamespace = "/proc/thread-self/ns/net"
	tunDevice       = "/dev/net/tun"
)

// Isolate moves the calling goroutine, and the processes that it starts, to an empty network namespace. In those
// processes it does nothing. An error names a missing prerequisite, and is a reason to skip the tests.
func Isolate() error {
	if os.Getenv(outsideVariable) != "" {
		return nil
	}
	if os.Geteuid() != 0 {
		return errors.New("network namespaces require root")
	}
	for _, program := range []string{"ip", "nsenter", "setsid"} {
		if _, err := exec.LookPath(program); err != nil {
			return err
		}
	}
	if _, err := os.Stat(tunDevice); err != nil {
		return err
	}
	runtime.LockOSThread()
	outside, err := os.Open(threadNamespace)
	if err != nil {
		return err
	}
	defer func() { _ = outside.Close() }() // It was not written.
	// Children inherit the duplicate. Its number is above those that os/exec assigns.
	inherited, err := unix.FcntlInt(outside.Fd(), unix.F_DUPFD, 100)
	if err != nil {
		return fmt.Errorf("keep the network namespace: %w", err)
	}
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("create a network namespace: %w", err)
	}
	// With short time slices, the processes wait less for the same share of a busy machine.
	if attr, err := unix.SchedGetAttr(0, 0); err == nil {
		attr.Runtime = 300_000            // nanoseconds
		_ = unix.SchedSetAttr(0, attr, 0) // It needs Linux 6.12, and only reduces noise.
	}
	return os.Setenv(outsideVariable, strconv.Itoa(inherited))
}

// Outside calls install in the network namespace that Isolate has left, so that its commands can download programs.
func Outside(install func()) error {
	namespace, err := strconv.Atoi(os.Getenv(outsideVariable))
	if err != nil {
		return fmt.Errorf("call Isolate from TestMain: %w", err)
	}
	return inNamespace(namespace, func() error {
		install()
		return nil
	})
}

// newNamespace makes inNamespace create one.
const newNamespace = -1

// inNamespace calls do on this goroutine, in the network namespace with the given descriptor.
func inNamespace(namespace int, do func() error) error {
	runtime.LockOSThread() // After a failure, the thread stays locked and ends with its goroutine.
	home, err := os.Open(threadNamespace)
	if err != nil {
		return err
	}
	defer func() { _ = home.Close() }() // It was not written.
	if namespace == newNamespace {
		err = unix.Unshare(unix.CLONE_NEWNET)
	} else {
		err = unix.Setns(namespace, unix.CLONE_NEWNET)
	}
	if err != nil {
		return fmt.Errorf("enter a network namespace: %w", err)
	}
	result := do()
	if err := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("leave a network namespace: %w", err)
	}
	runtime.UnlockOSThread()
	return result
}

// attach makes the current network namespace host h, with the given address.
func (h *host) attach(address string) (err error) {
	h.namespace, err = unix.Open(threadNamespace, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", threadNamespace, err)
	}
	own, _ := os.Readlink(threadNamespace) // After an error, the check below fails.
	outside, err := os.Readlink("/proc/self/fd/" + os.Getenv(outsideVariable))
	if err != nil || own == "" || own == outside {
		return errors.New("the tests have no network namespace: call Isolate, and run them in a new process")
	}
	h.tun, err = unix.Open(tunDevice, unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", tunDevice, err)
	}
	request, err := unix.NewIfreq("eth0")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(h.tun, unix.TUNSETIFF, request); err != nil {
		return fmt.Errorf("create eth0: %w", err)
	}
	if err := unix.IoctlSetInt(h.tun, unix.TUNSETOFFLOAD, unix.TUN_F_CSUM|unix.TUN_F_TSO4); err != nil {
		return fmt.Errorf("enable segmentation offload: %w", err)
	}
	ip := exec.Command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader(fmt.Sprintf("link set lo up\nlink set eth0 txqueuelen 10000 up\n"+
		"address add %s/32 dev eth0\nroute add %s/24 dev eth0 congctl cubic\n", address, hostIP(0)))
	if output, err := ip.CombinedOutput(); err != nil {
		return fmt.Errorf("configure eth0: %w: %s", err, output)
	}
	// Slow links then get packets as large as fast ones do, and cost less CPU. The setting belongs to the namespace.
	return os.WriteFile("/proc/sys/net/ipv4/tcp_min_tso_segs", []byte("20"), 0)
}
