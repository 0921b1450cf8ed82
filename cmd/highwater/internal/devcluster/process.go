package devcluster

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/highwater-log/highwater/server/platform"
	"github.com/highwater-log/highwater/server/retry"
)

// restartDelay is how long --restart waits before restarting a broker.
const restartDelay = time.Second

// brokerProcess supervises one broker of the cluster.
type brokerProcess struct {
	id     int
	binary string
	args   []string
	env    []string
	http   string // address of its health endpoints
	out    *log.Logger
	exited chan struct{} // closed when run returns
	err    error         // exit reason; valid once exited is closed

	process atomic.Pointer[os.Process] // the latest one
}

// run runs the broker until ctx is done or, unless restart is set, until it exits.
func (n *brokerProcess) run(ctx context.Context, restart bool) {
	defer close(n.exited)
	for {
		err := n.runOnce(ctx)
		if ctx.Err() != nil {
			if err != nil {
				n.err = fmt.Errorf("broker %d did not stop cleanly: %w", n.id, err)
			}
			return
		}
		if err == nil {
			err = fmt.Errorf("stopped externally")
		}
		if !restart {
			n.err = fmt.Errorf("broker %d exited: %w", n.id, err)
			n.out.Printf("broker %d exited; the others keep running: %s", n.id, err)
			return
		}
		n.out.Printf("broker %d exited; restarting: %s", n.id, err)
		if retry.Sleep(ctx, restartDelay) != nil {
			return
		}
	}
}

// runOnce starts the process and waits for it to exit. It gets its own process group so that Ctrl-C reaches it only
// once, through ctx. Pdeathsig stops it if the parent dies; that signal is tied to the starting thread, so the thread
// stays locked.
func (n *brokerProcess) runOnce(ctx context.Context) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cmd := exec.CommandContext(ctx, n.binary, n.args...)
	cmd.Env = n.env
	cmd.SysProcAttr = platform.ChildAttributes(syscall.SIGTERM)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	stderr, err := cmd.StderrPipe() // stdout carries only the single-broker banner and is discarded
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	n.process.Store(cmd.Process)
	n.logLines(stderr)
	err = cmd.Wait()
	if cmd.ProcessState != nil && cmd.ProcessState.Success() {
		return nil // err can only report that ctx is done
	}
	return err
}

// forwardHangups passes each signal to the running brokers, until hangups is closed. If the signal means that the
// terminal has closed, it stops the cluster instead, unless the user has asked otherwise with nohup.
func forwardHangups(hangups <-chan os.Signal, nodes []*brokerProcess, followsTerminal bool) {
	for hangup := range hangups {
		if followsTerminal && !hasTerminal() {
			followsTerminal = false                        // a second SIGTERM would skip the clean shutdown
			_ = syscall.Kill(os.Getpid(), syscall.SIGTERM) // a process may always signal itself
		}
		for _, n := range nodes {
			if p := n.process.Load(); p != nil {
				_ = p.Signal(hangup) // fails if the broker has exited
			}
		}
	}
}

// hasTerminal reports whether the process has a controlling terminal.
func hasTerminal() bool {
	terminal, err := os.Open("/dev/tty")
	return err == nil && terminal.Close() == nil
}

// awaitReady polls /readyz until the broker is ready. It returns false if the broker exits or ctx is done first.
func (n *brokerProcess) awaitReady(ctx context.Context) bool {
	client := http.Client{Timeout: 5 * time.Second}
	for {
		if resp, err := client.Get("http://" + n.http + "/readyz"); err == nil {
			_ = resp.Body.Close() // only the status matters
			if resp.StatusCode == http.StatusOK {
				return true
			}
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-n.exited:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// maxLineBytes is the length at which an unterminated line is written anyway.
const maxLineBytes = 64 << 10

// logLines writes each line of r after the ID of the broker, until r ends.
func (n *brokerProcess) logLines(r io.Reader) {
	lines := bufio.NewReaderSize(r, maxLineBytes)
	for {
		line, _, err := lines.ReadLine()
		if err != nil {
			return
		}
		n.out.Printf("%d | %s", n.id, line)
	}
}
