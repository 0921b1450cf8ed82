package load

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/highwater-log/highwater/server/platform"
)

// A Server is a broker in a child process, isolated from the load generator.
type Server struct {
	Address string
	Startup time.Duration // time from process start until it was serving

	cmd    *exec.Cmd
	exited chan struct{}
	err    error // result of Wait; valid once exited is closed
	stderr tail  // valid once exited is closed
}

// hostAndPort finds the first address in a line, whatever the words around it.
var hostAndPort = regexp.MustCompile(`[^\s,]+:\d+\b`)

// StartServer starts binary and waits up to timeout for it to print its address. The child is killed if this process
// exits.
func StartServer(ctx context.Context, timeout time.Duration, binary string, args ...string) (*Server, error) {
	s := &Server{exited: make(chan struct{})}
	start := time.Now()
	s.cmd = exec.Command(binary, args...)
	s.cmd.Stderr = &s.stderr
	// A separate process group keeps Ctrl-C away from the server; the benchmark stops it.
	s.cmd.SysProcAttr = platform.ChildAttributes(syscall.SIGKILL)
	stdout, err := s.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	begin := make(chan error, 1)
	banner := make(chan string, 1)
	go func() {
		// Pdeathsig fires when the thread that started the child exits, so keep that thread alive.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := s.cmd.Start()
		begin <- err
		if err != nil {
			return
		}
		lines := bufio.NewReader(stdout)
		line, _ := lines.ReadString('\n') // Wait reports an early exit
		banner <- line
		_, _ = io.Copy(io.Discard, lines) // as above
		s.err = s.cmd.Wait()
		close(s.exited)
	}()
	if err := <-begin; err != nil {
		return nil, fmt.Errorf("start the server: %w", err)
	}
	select {
	case line := <-banner:
		s.Startup = time.Since(start)
		s.Address = hostAndPort.FindString(line)
		if s.Address != "" {
			return s, nil
		}
		err = fmt.Errorf("server did not print its address: %q", line)
	case <-time.After(timeout):
		err = fmt.Errorf("server was not ready within %s: %w", timeout, os.ErrDeadlineExceeded)
	case <-ctx.Done():
		err = ctx.Err()
	}
	_ = s.cmd.Process.Kill() // may have exited already
	<-s.exited
	return nil, errors.Join(err, s.stderrError())
}

// PID is the server's process id.
func (s *Server) PID() int { return s.cmd.Process.Pid }

// ExitErr returns nil while the server is running, and afterwards an error with its exit status and last log output.
func (s *Server) ExitErr() error {
	select {
	case <-s.exited:
		return errors.Join(fmt.Errorf("server exited: %w", cmp.Or(s.err, errors.New("exit status 0"))),
			s.stderrError())
	default:
		return nil
	}
}

// stderrError returns the end of the server's standard error as an error, or nil if it is empty.
func (s *Server) stderrError() error {
	if text := strings.TrimSpace(string(s.stderr.text)); text != "" {
		return errors.New("server output:\n" + text)
	}
	return nil
}

// Stop sends SIGTERM and waits for the server to exit, killing it after timeout.
func (s *Server) Stop(timeout time.Duration) error {
	if err := s.ExitErr(); err != nil {
		return err
	}
	_ = s.cmd.Process.Signal(syscall.SIGTERM) // may have just exited
	select {
	case <-s.exited:
		if s.err != nil {
			return errors.Join(fmt.Errorf("server exited: %w", s.err), s.stderrError())
		}
		return nil
	case <-time.After(timeout):
		_ = s.cmd.Process.Kill()
		<-s.exited
		return fmt.Errorf("the server did not stop within %s and was killed", timeout)
	}
}

// tail is a writer that keeps the last tailSize bytes.
type tail struct {
	text []byte
}

const tailSize = 4 << 10

func (t *tail) Write(p []byte) (int, error) {
	t.text = append(t.text, p...)
	t.text = slices.Delete(t.text, 0, max(0, len(t.text)-tailSize))
	return len(p), nil
}
