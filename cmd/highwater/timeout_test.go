package main

import (
	"context"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/testsize"
)

// hungBroker returns an address that, like a stopped process, accepts connections and never responds.
func hungBroker(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

// runWithInput runs a command line under ctx and returns its exit code and standard error.
func runWithInput(ctx context.Context, in io.Reader, line string) (code int, stderr string) {
	var errs strings.Builder
	root := newRoot()
	root.SetArgs(strings.Fields(line))
	root.SetIn(in)
	root.SetOut(io.Discard)
	root.SetErr(&errs)
	return cli.ReportError(&errs, root.ExecuteContext(ctx)), errs.String()
}

func TestClients_TimeOutOnHungBroker(t *testing.T) {
	flags := " --timeout 30ms -b " + hungBroker(t)
	for _, line := range []string{"topic create t", "cluster status", "produce t", "consume t", "bench produce"} {
		if code, stderr := runWithInput(t.Context(), nil, line+flags); code != cli.ExitTimeout {
			t.Errorf("%s: exit %d, %q", line, code, stderr)
		}
	}
}

// The timeout is below the 10 s for which franz-go would wait for the first broker.
func TestClients_SkipHungBootstrapBroker(t *testing.T) {
	t.Parallel()
	code, _, stderr := runCommand("topic", "create", "skipping", "--timeout=9s", "-b",
		hungBroker(t)+","+sharedServer(t).Address)
	if code != cli.ExitOK {
		t.Errorf("exit %d, %q", code, stderr)
	}
}

// The broker hangs after produce has connected, and standard input stays open.
func TestProduce_TimesOutWithoutAcknowledgement(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	in, feed := io.Pipe()
	fed := make(chan struct{})
	go func() {
		defer close(fed)
		_, _ = io.WriteString(feed, "first\n") // returns once the command reads its input
		_ = syscall.Kill(s.PID(), syscall.SIGSTOP)
		_, _ = io.WriteString(feed, "second\n")
	}()
	code, stderr := runWithInput(t.Context(), in, "produce t --timeout 2s -b "+s.Address)
	_ = in.Close()
	<-fed
	_ = syscall.Kill(s.PID(), syscall.SIGCONT)
	if code != cli.ExitTimeout || !strings.Contains(stderr, "no acknowledgement within 2s") {
		t.Errorf("exit %d, %q", code, stderr)
	}
}

// stopOnWrite suspends a process at each write.
type stopOnWrite int

func (pid stopOnWrite) Write(p []byte) (int, error) {
	return len(p), syscall.Kill(int(pid), syscall.SIGSTOP)
}

// To a consumer, a broker that hangs after the first fetch looks like one that gives its link to the producers.
func TestConsume_TimeoutMentionsOverload(t *testing.T) {
	testsize.Require(t, testsize.CI, "waits for timeouts")
	t.Parallel()
	s := startServer(t)
	records := strings.NewReader(strings.Repeat(strings.Repeat("x", 100_000)+"\n", 80))
	if code, stderr := runWithInput(t.Context(), records, "produce t -z none -b "+s.Address); code != cli.ExitOK {
		t.Fatalf("produce: exit %d, %q", code, stderr)
	}
	root := newRoot()
	root.SetArgs([]string{"consume", "t", "--timeout", "2s", "-b", s.Address})
	root.SetOut(stopOnWrite(s.PID()))
	err := root.ExecuteContext(t.Context())
	_ = syscall.Kill(s.PID(), syscall.SIGCONT)
	if err == nil || !strings.Contains(err.Error(), "serves older records last: raise --timeout") {
		t.Errorf("got %v, want a timeout that mentions the order of traffic and its remedy", err)
	}
}

func TestSim_InterruptedRunFails(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, line := range []string{"sim sweep --seeds 1-1000", "sim enumerate"} {
		if code, stderr := runWithInput(ctx, nil, line); code != cli.ExitError ||
			!strings.Contains(stderr, "interrupted") {
			t.Errorf("%s: exit %d, %q", line, code, stderr)
		}
	}
}
