package main

import (
	"bytes"
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/devcluster"
)

// freePorts returns a base port for which all ports of a dev cluster are free.
func freePorts(t *testing.T, nodes int) int {
	t.Helper()
	for range 100 {
		port := 10_000 + rand.N(2_000) // other tests take ports from 16000 on
		if devcluster.CheckPorts(port, nodes) == nil {
			return port
		}
	}
	t.Fatal("no free ports")
	return 0
}

// watchWriter records output and closes seen when it first contains want.
type watchWriter struct {
	mu   sync.Mutex
	text bytes.Buffer
	want string
	seen chan struct{}
}

func (w *watchWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := strings.Contains(w.text.String(), w.want)
	w.text.Write(p)
	if !before && strings.Contains(w.text.String(), w.want) {
		close(w.seen)
	}
	return len(p), nil
}

// A dev cluster prints its banner once all brokers are ready, serves the cluster commands, and shuts down cleanly.
func TestDev_StartsAndStopsAll(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 2)
	data := filepath.Join(t.TempDir(), "dev")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	out := &watchWriter{want: "consume greetings -b 127.0.0.1:" + strconv.Itoa(port), seen: make(chan struct{})}
	log := &watchWriter{want: "reloaded TLS files", seen: make(chan struct{})}
	root := newRoot()
	root.SetArgs([]string{"dev", "--nodes", "2", "--data", data, "--port", strconv.Itoa(port), "--", "--log-format",
		"json"})
	root.SetOut(out)
	root.SetErr(log)
	ended := make(chan error, 1)
	go func() { ended <- root.ExecuteContext(ctx) }()
	select {
	case <-out.seen:
	case err := <-ended:
		t.Fatalf("exited early: %v\n%s", err, log.text.String())
	case <-time.After(time.Minute):
		t.Fatalf("not ready:\n%s", log.text.String())
	}
	if text := out.text.String(); !strings.HasPrefix(text,
		"2 of 2 brokers are ready: clients at 127.0.0.1:"+strconv.Itoa(port)+",") {
		t.Errorf("unexpected banner %q", text)
	}
	if code, _, stderr := runCommand("dev", "--nodes", "2", "--port", strconv.Itoa(port)); code != cli.ExitError ||
		!strings.Contains(stderr, "broker 1 needs 127.0.0.1:") {
		t.Errorf("second cluster on the same ports: exit %d, %q", code, stderr)
	}
	testClusterCommands(t, "127.0.0.1:"+strconv.Itoa(port))
	if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	select {
	case <-log.seen:
	case <-time.After(time.Minute):
		t.Fatal("no broker reloaded its certificates after SIGHUP")
	}
	stop()
	select {
	case err := <-ended:
		if err != nil {
			t.Errorf("stopped with %v", err)
		}
	case <-time.After(time.Minute):
		t.Fatalf("cluster did not stop:\n%s", log.text.String())
	}
	if n := strings.Count(log.text.String(), `"msg":"stopped"`); n != 2 {
		t.Errorf("%d brokers stopped cleanly, want 2:\n%s", n, log.text.String())
	}
}
