package process

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// startPatience is how long a broker may take until it answers: a machine may be slow, and no test is about time.
const startPatience = 2 * time.Minute

// Broker is `highwater serve` as a child process.
type Broker struct {
	Data    string // the data directory
	Address string // where it listens

	binary string
	args   []string
	log    *os.File
	before int // bytes of log that were said before the last launch
	cmd    *exec.Cmd
}

// shardsVariable sets the number of shards of every broker that a test starts without naming it.
const shardsVariable = "HIGHWATER_TEST_SHARDS"

// New is a broker that does not run yet, on a free address. args follow those that name directory and address. Metrics and probes are
// off, unless args say --http.
func New(t testing.TB, binary, data string, args ...string) *Broker {
	t.Helper()
	if n := os.Getenv(shardsVariable); n != "" && !slices.Contains(args, "--shards") {
		args = append(slices.Clone(args), "--shards", n)
	}
	b := &Broker{Data: data, Address: FreeAddress(t), binary: binary, args: args}
	var err error
	if b.log, err = os.Create(filepath.Join(t.TempDir(), "log")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		b.End()
		if t.Failed() {
			t.Logf("what the broker said:\n%s", b.Said())
		}
		_ = b.log.Close() // it was read already
	})
	return b
}

// SetArgs replaces the arguments that follow those for directory and address, from the next start on.
func (b *Broker) SetArgs(args ...string) { b.args = args }

// Said is the end of what the broker has written to its standard outputs, over all its lives.
func (b *Broker) Said() []byte {
	text, err := os.ReadFile(b.log.Name())
	if err != nil {
		return []byte(err.Error())
	}
	return text[max(0, len(text)-20_000):]
}

// given are the addresses that FreeAddress has chosen in this process: nobody may listen there yet.
var given sync.Map

// FreeAddress is an address of this machine on which nobody listens now. Its port is below those that kernels give away by themselves: no connection
// and no other listener takes it while its broker is dead.
func FreeAddress(t testing.TB) string {
	t.Helper()
	const least, most = 10_000, 32_767
	for range 1000 {
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(least+rand.N(most-least+1)))
		if _, taken := given.LoadOrStore(address, true); taken {
			continue
		}
		if l, err := net.Listen("tcp", address); err == nil {
			_ = l.Close() // it was never used
			return address
		}
	}
	t.Fatal("no port is free")
	return ""
}

// Start starts the broker and waits until it answers. It returns how long that took.
func (b *Broker) Start(t testing.TB) time.Duration {
	t.Helper()
	begun := time.Now()
	b.Launch(t)
	if err := b.Await(); err != nil {
		t.Fatal(err)
	}
	return time.Since(begun)
}

// Launch starts the broker and does not wait.
func (b *Broker) Launch(t testing.TB) {
	t.Helper()
	if info, err := b.log.Stat(); err == nil {
		b.before = int(info.Size())
	}
	args := append([]string{"serve", "--data", b.Data, "--listen", b.Address, "--http", "off"}, b.args...) // the last one counts
	b.cmd = exec.Command(b.binary, args...)
	b.cmd.Env = []string{"PATH=/usr/bin:/bin"}
	b.cmd.Stdout, b.cmd.Stderr = b.log, b.log
	if err := b.cmd.Start(); err != nil {
		b.cmd = nil
		t.Fatal(err)
	}
}

// Hear waits until the broker has said one of the texts since it was launched, and returns the first of them that it said: "" if
// patience was over before.
func (b *Broker) Hear(patience time.Duration, texts ...string) string {
	for begun := time.Now(); time.Since(begun) < patience; time.Sleep(time.Millisecond) {
		said, err := os.ReadFile(b.log.Name())
		if err != nil {
			continue
		}
		for _, text := range texts {
			if bytes.Contains(said[min(b.before, len(said)):], []byte(text)) {
				return text
			}
		}
	}
	return ""
}

// Await waits until the broker answers.
func (b *Broker) Await() error {
	up, err := b.Settle(startPatience)
	if err == nil && !up {
		err = errors.New("the broker ended by itself")
	}
	return err
}

// Settle waits until the broker answers or has ended by itself, and reports whether it answers. It ends neither: End does, after which
// nothing but Told is left of it.
func (b *Broker) Settle(patience time.Duration) (up bool, err error) {
	for begun := time.Now(); time.Since(begun) < patience; time.Sleep(10 * time.Millisecond) {
		if ask(b.Address) == nil {
			return true, nil
		}
		if b.Ended() {
			return false, nil
		}
	}
	return false, fmt.Errorf("after %s the broker neither answers nor ends", patience)
}

// Ended reports whether the process is over, and leaves it to be waited for.
func (b *Broker) Ended() bool {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_PID, b.cmd.Process.Pid, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
	return err == nil && info.Signo == int32(unix.SIGCHLD)
}

// Told is what the broker has written since it was launched.
func (b *Broker) Told() string {
	text, err := os.ReadFile(b.log.Name())
	if err != nil {
		return err.Error()
	}
	return string(text[min(b.before, len(text)):])
}

// Strike sends SIGKILL and does not wait: what waits for a disk cannot end yet. That the broker may have ended by itself is not
// Strike's to judge.
func (b *Broker) Strike() {
	if b.cmd != nil {
		_ = b.cmd.Process.Kill() // see above
	}
}

// End sends SIGKILL and waits for the end. That the broker may have ended by itself is not End's to judge.
func (b *Broker) End() {
	if b.cmd == nil {
		return
	}
	b.Strike()
	_ = b.cmd.Wait() // it was killed, or ended by itself
	b.cmd = nil
}

// PID is the process id of a running broker.
func (b *Broker) PID() int { return b.cmd.Process.Pid }

// Kill sends SIGKILL and waits for the end.
func (b *Broker) Kill(t testing.TB) {
	t.Helper()
	if err := b.cmd.Process.Kill(); err != nil {
		t.Fatalf("the broker ended by itself: %v", err)
	}
	_ = b.cmd.Wait() // it was killed: that is its error
	if !b.cmd.ProcessState.Sys().(syscall.WaitStatus).Signaled() {
		t.Fatalf("the broker ended by itself: %s", b.cmd.ProcessState)
	}
	b.cmd = nil
}

// Stop asks for a clean stop and waits for it.
func (b *Broker) Stop(t testing.TB) {
	t.Helper()
	if err := b.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	err := b.cmd.Wait()
	b.cmd = nil
	if err != nil {
		t.Fatalf("a clean stop ended with %v", err)
	}
}
