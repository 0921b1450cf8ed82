package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// startTimeout limits broker startup. It is generous, to allow for slow machines.
const startTimeout = 2 * time.Minute

// Broker is `highwater serve` as a child process.
type Broker struct {
	Data    string // the data directory
	Address string // client listener address

	binary       string
	args         []string
	log          *os.File
	launchOffset int // size of log at the last launch, in bytes
	cmd          *exec.Cmd
}

// shardsVariable is the environment variable that sets the shard count of brokers started without --shards.
const shardsVariable = "TEST_SHARDS"

// New returns an unstarted broker with a free address. args are appended to its command line. The HTTP endpoint is
// off unless args include --http.
func New(t testing.TB, binary, data string, args ...string) *Broker {
	t.Helper()
	if n := os.Getenv(shardsVariable); n != "" && !slices.Contains(args, "--shards") {
		args = append(slices.Clone(args), "--shards", n)
	}
	b := &Broker{Data: data, Address: FreeAddress(t), binary: binary, args: args}
	var err error
	b.log, err = os.Create(filepath.Join(t.TempDir(), "log"))
	Must(t, err)
	t.Cleanup(func() {
		b.EnsureKilled()
		if t.Failed() {
			t.Logf("broker output:\n%s", b.OutputTail())
		}
		_ = b.log.Close() // no longer needed
	})
	return b
}

// SetBinary replaces the executable for subsequent starts.
func (b *Broker) SetBinary(path string) { b.binary = path }

// SetArgs replaces the extra arguments for subsequent starts.
func (b *Broker) SetArgs(args ...string) { b.args = args }

// AddArgs appends arguments for subsequent starts.
func (b *Broker) AddArgs(args ...string) { b.args = append(slices.Clip(b.args), args...) }

// OutputTail returns the last 20,000 bytes of the broker's stdout and stderr, across restarts.
func (b *Broker) OutputTail() []byte {
	text, err := os.ReadFile(b.log.Name())
	if err != nil {
		return []byte(err.Error())
	}
	return text[max(0, len(text)-20_000):]
}

// reservations holds a UDP socket on each address chosen by FreeAddress. It keeps all test processes from choosing the
// address again while its broker is down, and does not conflict with the broker's TCP listener.
var reservations sync.Map

// FreeAddress returns an unused loopback address. The port is below the ephemeral range, so that the kernel does not
// assign it to another socket while the broker is down. The tests of the dev command use the ports below 16000.
func FreeAddress(t testing.TB) string {
	t.Helper()
	const least, most = 16_000, 32_767
	for range 1000 {
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(least+rand.N(most-least+1)))
		reservation, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		reservations.Store(address, reservation)
		if l, err := net.Listen("tcp", address); err == nil {
			_ = l.Close() // it was never used
			return address
		}
	}
	t.Fatal("no port is free")
	return ""
}

// Start starts the broker, waits until it is ready and returns how long that took.
func (b *Broker) Start(t testing.TB) time.Duration {
	t.Helper()
	begun := time.Now()
	b.Launch(t)
	Must(t, b.AwaitReady())
	return time.Since(begun)
}

// Launch starts the broker and does not wait.
func (b *Broker) Launch(t testing.TB) {
	t.Helper()
	if info, err := b.log.Stat(); err == nil {
		b.launchOffset = int(info.Size())
	}
	// later flags win
	args := append([]string{"serve", "--data", b.Data, "--listen", b.Address, "--http", "off"}, b.args...)
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "{address}", b.Address)
	}
	ReadInputs()
	b.cmd = exec.Command(b.binary, args...)
	b.cmd.Env = environment()
	b.cmd.Stdout, b.cmd.Stderr = b.log, b.log
	if err := StartChild(b.cmd); err != nil {
		b.cmd = nil
		t.Fatal(err)
	}
}

// AwaitOutput waits until the output since the last launch contains one of texts, and returns that text. It returns
// "" on timeout.
func (b *Broker) AwaitOutput(timeout time.Duration, texts ...string) string {
	for begun := time.Now(); time.Since(begun) < timeout; time.Sleep(time.Millisecond) {
		output := b.Output()
		for _, text := range texts {
			if strings.Contains(output, text) {
				return text
			}
		}
	}
	return ""
}

// AwaitReady waits until the broker responds to requests.
func (b *Broker) AwaitReady() error {
	up, err := b.AwaitReadyOrExit(startTimeout)
	if err == nil && !up {
		err = errors.New("broker exited unexpectedly")
	}
	return err
}

// AwaitReadyOrExit waits until the broker responds or exits, and reports whether it responds. It does not reap the
// process; EnsureKilled does.
func (b *Broker) AwaitReadyOrExit(timeout time.Duration) (up bool, err error) {
	for begun := time.Now(); time.Since(begun) < timeout; time.Sleep(10 * time.Millisecond) {
		if b.ready() {
			return true, nil
		}
		if b.Exited() {
			return false, nil
		}
	}
	return false, fmt.Errorf("broker neither responded nor exited within %s", timeout)
}

// ready reports whether the broker has printed its banner and responds. A response alone can come just before the HTTP
// API stops returning 503. If the arguments place {address} in a listener of their own, which may need credentials, the
// banner is enough.
func (b *Broker) ready() bool {
	responds := strings.Contains(strings.Join(b.args, " "), "{address}") || ping(b.Address) == nil
	return responds && strings.Contains(b.Output(), ": listening on ")
}

// Exited reports whether the process has exited, without reaping it.
func (b *Broker) Exited() bool {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_PID, b.cmd.Process.Pid, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return err == nil && info.Signo == int32(unix.SIGCHLD)
}

// Output returns the broker's stdout and stderr since the last launch.
func (b *Broker) Output() string {
	text, err := os.ReadFile(b.log.Name())
	if err != nil {
		return err.Error()
	}
	return string(text[min(b.launchOffset, len(text)):])
}

// SendKill sends SIGKILL without waiting, because a process blocked on disk I/O cannot exit yet.
func (b *Broker) SendKill() {
	if b.cmd != nil {
		_ = b.cmd.Process.Kill() // may have exited already
	}
}

// EnsureKilled sends SIGKILL and reaps the process. Unlike Kill, it accepts a broker that has already exited.
func (b *Broker) EnsureKilled() {
	if b.cmd == nil {
		return
	}
	b.SendKill()
	_ = b.cmd.Wait() // any exit status is fine
	b.cmd = nil
}

// PID returns the process ID of a running broker.
func (b *Broker) PID() int { return b.cmd.Process.Pid }

// Kill sends SIGKILL and reaps the process. It fails the test if the broker had already exited.
func (b *Broker) Kill(t testing.TB) {
	t.Helper()
	if err := b.cmd.Process.Kill(); err != nil {
		t.Fatalf("broker exited before the kill: %v", err)
	}
	_ = b.cmd.Wait() // the status is checked below
	if b.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Fatalf("broker exited before the kill: %s", b.cmd.ProcessState)
	}
	b.cmd = nil
}

// Stop sends SIGTERM and waits for a clean exit.
func (b *Broker) Stop(t testing.TB) {
	t.Helper()
	Must(t, b.cmd.Process.Signal(syscall.SIGTERM))
	err := b.cmd.Wait()
	b.cmd = nil
	if err != nil {
		t.Fatalf("clean shutdown failed: %v", err)
	}
}
