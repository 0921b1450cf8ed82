package simproc

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	switch os.Args[len(os.Args)-1] {
	case "child":
		panic(Serve(misbehave))
	case "parent":
		panic((&Pool{Args: []string{"child"}}).Call(generous, "loop", new(int), os.Stdout))
	case "killed-once":
		if err := os.Mkdir("killed", 0o755); err == nil {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL) // The process ends.
		}
		panic(Serve(misbehave))
	case "broken":
		os.Exit(1)
	}
	os.Exit(m.Run())
}

var generous = Limits{CPU: time.Minute, Memory: 1 << 30}

var retained [][]byte

func recurse(n int) int {
	if n < 0 {
		return 0
	}
	return recurse(n+1) + 1
}

// misbehave does what the request names, and returns the process ID.
func misbehave(what *string, c *Call) int {
	c.SetProgress(7)
	fmt.Fprint(c, "started")
	switch *what {
	case "recurse":
		return recurse(0)
	case "panic":
		panic("on purpose")
	case "kill":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL) // the process ends
	case "sleep":
		time.Sleep(4 * watchInterval)
	case "garbage":
		for began := time.Now(); time.Since(began) < 3*watchInterval; {
			retained = [][]byte{make([]byte, 1<<10)}
		}
	}
	for *what == "leak" {
		retained = append(retained, make([]byte, 1<<20))
		time.Sleep(time.Millisecond)
	}
	for *what == "loop" {
		c.SetProgress(7)
	}
	return os.Getpid()
}

func TestCall_SurvivesTheDeathOfAChild(t *testing.T) {
	for _, c := range []struct {
		what           string
		limits         Limits
		cause          Cause
		reason, stderr string
	}{
		{"recurse", generous, Crashed, "fatal error: stack overflow", "simproc.recurse"},
		{"panic", generous, Crashed, "panic: on purpose", "simproc.misbehave"},
		{"kill", generous, Killed, "signal: killed", ""},
		{"loop", Limits{50 * time.Millisecond, 1 << 30}, CPULimit, "50ms of CPU time", "simproc.misbehave"},
		{"leak", Limits{time.Minute, 8 << 20}, MemoryLimit, "8 MiB of memory", "simproc.misbehave"},
	} {
		t.Run(c.what, func(t *testing.T) {
			t.Parallel()
			p := Pool{Args: []string{"child"}}
			defer p.Close()
			var death *DeathError
			if err := p.Call(c.limits, c.what, new(int), io.Discard); !errors.As(err, &death) {
				t.Fatalf("got %v, want the death of the child", err)
			}
			if death.Cause != c.cause || !strings.Contains(death.Reason, c.reason) || death.Progress != 7 ||
				!strings.Contains(death.Stderr, c.stderr) {
				t.Errorf("got %+v, want %+v", *death, c)
			}
			if err := p.Call(generous, "", new(int), io.Discard); err != nil {
				t.Errorf("the next call: %v", err)
			}
		})
	}
}

func TestCall_CountsNeitherWaitingNorGarbage(t *testing.T) {
	t.Setenv("GOGC", "off")
	p := Pool{Args: []string{"child"}}
	defer p.Close()
	var first, second int
	var output bytes.Buffer
	err := errors.Join(
		p.Call(Limits{2 * watchInterval, 1 << 30}, "sleep", &first, &output),
		p.Call(Limits{time.Minute, 32 << 20}, "garbage", &second, &output),
	)
	if err != nil || first != second || output.String() != "startedstarted" {
		t.Errorf("got processes %d and %d, output %q and error %v; want one process", first, second, &output, err)
	}
}

func TestCall_RepeatsAfterAnUnrelatedKill(t *testing.T) {
	p := Pool{Args: []string{"child"}}
	defer p.Close()
	var pid int
	if err := p.Call(generous, "", &pid, io.Discard); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(syscall.Kill(pid, syscall.SIGKILL), p.Call(generous, "", &pid, io.Discard)); err != nil {
		t.Error(err)
	}
}

func TestCall_DoesNotBlameACallForAFailedStart(t *testing.T) {
	var death *DeathError
	if err := (&Pool{Args: []string{"broken"}}).Call(generous, "", new(int), io.Discard); err == nil ||
		errors.As(err, &death) {
		t.Errorf("got %#v, want an ordinary error", err)
	}
}

// The child inherits the parent's standard error, so that pipe closes only when both have ended.
func TestChild_EndsWithItsParent(t *testing.T) {
	parent := exec.Command(os.Args[0], "parent")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	parent.Stdout, parent.Stderr = w, w
	if err := errors.Join(parent.Start(), w.Close(), r.SetDeadline(time.Now().Add(generous.CPU/2))); err != nil {
		t.Fatal(err)
	}
	_, err = io.ReadFull(r, make([]byte, len("started")))
	if err := errors.Join(err, parent.Process.Kill()); err != nil {
		t.Fatal(err)
	}
	_ = parent.Wait() // it was killed
	if _, err := io.ReadAll(r); err != nil {
		t.Errorf("the child still runs its endless loop: %v", err)
	}
}

func TestCall_RepeatsAfterAKillDuringTheStart(t *testing.T) {
	t.Chdir(t.TempDir())
	p := Pool{Args: []string{"killed-once"}}
	defer p.Close()
	if err := p.Call(generous, "", new(int), io.Discard); err != nil {
		t.Error(err)
	}
}
