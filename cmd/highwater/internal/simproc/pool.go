package simproc

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// Limits bounds one call. Both fields must be positive.
type Limits struct {
	CPU    time.Duration // user and system time
	Memory uint64        // bytes by which the live heap may grow
}

// Cause says why a child died.
type Cause int

// Causes of death.
const (
	Crashed Cause = iota
	CPULimit
	MemoryLimit
	Killed // by a signal from outside, in both attempts of a call
)

// DeathError is the error of a call during which the child died.
type DeathError struct {
	Cause    Cause
	Reason   string // one line, such as "fatal error: stack overflow"
	Stderr   string // the end of what the child wrote during the call, which includes its stack traces
	Progress uint64 // the last value that the handler gave to Call.SetProgress, or 0
}

func (e *DeathError) Error() string { return e.Reason }

// request is a message to a child.
type request[Body any] struct {
	Limits Limits
	Body   Body
}

// message is a message from a child. The first one is empty, and says that the child has started.
type message struct {
	Output   []byte          `json:",omitempty"`
	Response json.RawMessage `json:",omitempty"` // ends the call
}

// Pool has as many children as it has had concurrent calls. It is safe for concurrent use.
type Pool struct {
	// Args are the arguments with which this executable calls Serve.
	Args []string

	mu   sync.Mutex
	idle []*child
}

// Call passes body to the handler of a child, and decodes its result into response. Both travel as JSON. What the
// handler writes to its Call goes to output. If the child dies, the error is a *DeathError.
func (p *Pool) Call(limits Limits, body, response any, output io.Writer) error {
	line, err := json.Marshal(request[any]{limits, body})
	if err != nil {
		return fmt.Errorf("encode a request for a child process: %w", err)
	}
	for retried := false; ; retried = true {
		c, err := p.take()
		if err != nil {
			return fmt.Errorf("start a child process: %w", err)
		}
		result, err := c.call(line, output)
		if err == nil {
			p.put(c)
			return json.Unmarshal(result, response)
		}
		death := c.stop(limits)
		if !errors.Is(err, errChildGone) {
			return err
		}
		// An operator or the kernel's OOM killer may have chosen the child for reasons unrelated to this call.
		if death.Cause == Killed && !retried {
			continue
		}
		if !c.started {
			return fmt.Errorf("a child process ended before its first call: %s: %s", death.Reason, death.Stderr)
		}
		return death
	}
}

// Close ends the children and waits for them. No call may be in progress. A later call starts a new child.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.idle {
		_ = c.stop(Limits{}) // an idle child has no call whose failure could be reported
	}
	p.idle = nil
}

func (p *Pool) take() (*child, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return startChild(p.Args)
	}
	c := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	return c, nil
}

func (p *Pool) put(c *child) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, c)
}

// child is the parent's end of one process.
type child struct {
	cmd      *exec.Cmd
	requests io.WriteCloser
	pipe     *os.File
	messages *json.Decoder // reads pipe
	shared   *os.File      // holds the progress counter
	stderr   tail
	started  bool // its first message has arrived
}

var errChildGone = errors.New("the child process has ended")

func startChild(args []string) (*child, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	c := &child{cmd: exec.Command(self, args...)}
	if runtime.GOOS == "linux" {
		c.cmd.Path = "/proc/self/exe" // a build may replace the file during a long sweep
	}
	c.shared, err = createShared()
	if err != nil {
		return nil, err
	}
	var childEnd *os.File
	c.pipe, childEnd, err = os.Pipe()
	if err != nil {
		return nil, errors.Join(err, c.shared.Close())
	}
	defer func() { _ = childEnd.Close() }() // the child has its own copy
	c.messages = json.NewDecoder(c.pipe)
	c.cmd.ExtraFiles = []*os.File{childEnd, c.shared}
	c.cmd.Stdout, c.cmd.Stderr = os.Stderr, &c.stderr
	// A child with one thread gains nothing from concurrent garbage collection, and would pay for its write barriers.
	// The last value of a variable counts, so the user's setting takes precedence.
	c.cmd.Env = append([]string{"GOMAXPROCS=1", "GODEBUG=gcstoptheworld=1"}, os.Environ()...)
	// In its own process group, the child does not receive the interrupt that a terminal sends to the parent.
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.requests, err = c.cmd.StdinPipe()
	if err == nil {
		err = c.cmd.Start()
	}
	if err != nil {
		return nil, errors.Join(err, c.shared.Close(), c.pipe.Close())
	}
	return c, nil
}

// createShared returns a file without a name that has room for the progress counter.
func createShared() (*os.File, error) {
	f, err := os.CreateTemp("", "highwater-sim-")
	if err != nil {
		return nil, fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	_, err = f.Write(make([]byte, progressSize))
	if err = errors.Join(err, os.Remove(f.Name())); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// call sends one encoded request and returns the response.
func (c *child) call(line []byte, output io.Writer) (json.RawMessage, error) {
	if !c.started {
		if err := c.messages.Decode(&message{}); err != nil {
			return nil, errChildGone
		}
		c.started = true
	}
	if _, err := c.requests.Write(append(line, '\n')); err != nil {
		return nil, errChildGone
	}
	for {
		var m message
		if err := c.messages.Decode(&m); err != nil {
			return nil, errChildGone
		}
		if m.Response != nil {
			_, _ = os.Stderr.Write(c.stderr.take()) // best effort: debugging output and race reports
			return m.Response, nil
		}
		if _, err := output.Write(m.Output); err != nil {
			return nil, err
		}
	}
}

var fatalLine = regexp.MustCompile(`(?m)^(fatal error|panic): .*`)

// stop ends the process if it still runs, releases its files, and describes how it ended.
func (c *child) stop(limits Limits) *DeathError {
	_ = c.requests.Close() // it fails only if the child has already ended
	_ = c.cmd.Wait()       // ProcessState has the outcome
	death := &DeathError{Stderr: string(c.stderr.take()), Reason: c.cmd.ProcessState.String()}
	if progress, unmap, err := mapProgress(c.shared); err == nil {
		death.Progress = *progress
		unmap()
	}
	_, _ = c.shared.Close(), c.pipe.Close() // the parent wrote nothing that must last
	switch code := c.cmd.ProcessState.ExitCode(); {
	case code == exitCPULimit:
		death.Cause, death.Reason = CPULimit, fmt.Sprintf("used more than %s of CPU time", limits.CPU)
	case code == exitMemoryLimit:
		death.Cause, death.Reason = MemoryLimit, fmt.Sprintf("used more than %d MiB of memory", limits.Memory>>20)
	case fatalLine.MatchString(death.Stderr):
		death.Reason = fatalLine.FindString(death.Stderr)
	case code < 0:
		death.Cause = Killed
	}
	return death
}

// maxStderr is the number of bytes of a child's standard error that the parent keeps.
const maxStderr = 256 << 10

// tail keeps the last maxStderr bytes that were written to it.
type tail struct {
	mu   sync.Mutex
	data bytes.Buffer
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data.Write(p)
	t.data.Next(max(0, t.data.Len()-maxStderr))
	return len(p), nil
}

// take returns the bytes and forgets them.
func (t *tail) take() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return bytes.Clone(t.data.Next(t.data.Len()))
}
