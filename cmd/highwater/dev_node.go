package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// restartPause is how long a broker that has died stays so, where it is started again.
const restartPause = time.Second

// node is one broker of a local cluster.
type devNode struct {
	id     int
	binary string
	args   []string
	http   string // where it answers probes
	out    *shared
	ended  chan struct{} // closed when it has ended for good
	err    error         // why, set before that
}

// run runs the broker until ctx ends, and until it dies.
func (n *devNode) run(ctx context.Context, restart bool) {
	defer close(n.ended)
	for {
		err := n.live(ctx)
		if ctx.Err() != nil {
			if err != nil {
				n.err = fmt.Errorf("broker %d did not stop cleanly: %w", n.id, err)
			}
			return
		}
		if err == nil {
			err = fmt.Errorf("it was stopped")
		}
		if !restart {
			n.err = fmt.Errorf("broker %d has ended: %w", n.id, err)
			n.out.line("broker %d has ended, and the others go on: %s", n.id, err)
			return
		}
		n.out.line("broker %d has ended, and is started again: %s", n.id, err)
		select {
		case <-time.After(restartPause):
		case <-ctx.Done():
			return
		}
	}
}

// live is one life of the process. It has a process group of its own, so that a Ctrl-C reaches it once, through ctx; if we die, it is told to
// stop by the kernel. That goes by the thread which started it: so that one waits.
func (n *devNode) live(ctx context.Context) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	log := &prefixed{to: n.out, prefix: fmt.Appendf(nil, "%d | ", n.id)}
	defer log.end()
	cmd := exec.CommandContext(ctx, n.binary, n.args...)
	cmd.Stderr = log // what it prints for people who started only one broker is left out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	err := cmd.Run()
	if cmd.ProcessState != nil && cmd.ProcessState.Success() {
		return nil // and err says that ctx has ended
	}
	return err
}

// awaitReady waits until the broker serves requests. It reports false if it has ended, or ctx has.
func (n *devNode) awaitReady(ctx context.Context) bool {
	client := http.Client{Timeout: 5 * time.Second}
	look := time.NewTicker(50 * time.Millisecond)
	defer look.Stop()
	for {
		if resp, err := client.Get("http://" + n.http + "/readyz"); err == nil {
			_ = resp.Body.Close() // its status says it all
			if resp.StatusCode == http.StatusOK {
				return true
			}
		}
		select {
		case <-look.C:
		case <-n.ended:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// shared is an output that several brokers write to, in whole lines.
type shared struct {
	mu sync.Mutex
	w  io.Writer
}

func (s *shared) line(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	say(s.w, format, args...)
}

// prefixed writes whole lines to an output that is shared, each with its prefix.
type prefixed struct {
	to     *shared
	prefix []byte
	begun  []byte // a line whose end has not come
}

// longestLine is the most of a line that is kept until its end comes, in bytes.
const longestLine = 64 << 10

// Write implements io.Writer.
func (p *prefixed) Write(b []byte) (int, error) {
	p.begun = append(p.begun, b...)
	for {
		n := bytes.IndexByte(p.begun, '\n') + 1
		if n == 0 && len(p.begun) < longestLine {
			return len(b), nil
		}
		if n == 0 {
			n = len(p.begun)
		}
		p.print(p.begun[:n])
		p.begun = p.begun[:copy(p.begun, p.begun[n:])]
	}
}

// end writes what is left of a line.
func (p *prefixed) end() {
	if len(p.begun) > 0 {
		p.print(p.begun)
		p.begun = nil
	}
}

func (p *prefixed) print(line []byte) {
	p.to.line("%s%s", p.prefix, bytes.TrimSuffix(line, []byte("\n")))
}
