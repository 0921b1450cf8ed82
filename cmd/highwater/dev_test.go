package main

import (
	"bytes"
	"context"
	"io"
	"net"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// freePorts is a first port above which a local cluster finds its others free.
func freePorts(t *testing.T, nodes int) int {
	t.Helper()
	for range 100 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		port := l.Addr().(*net.TCPAddr).Port
		_ = l.Close()
		if d := (developing{nodes: nodes, port: port}); port < 65000 && d.free() == nil {
			return port
		}
	}
	t.Fatal("no free ports")
	return 0
}

// heard is an output that tells when something was written to it.
type heard struct {
	mu   sync.Mutex
	text bytes.Buffer
	want string
	said chan struct{}
}

func (h *heard) Write(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := strings.Contains(h.text.String(), h.want)
	h.text.Write(p)
	if !before && strings.Contains(h.text.String(), h.want) {
		close(h.said)
	}
	return len(p), nil
}

// A local cluster starts, says so once all brokers serve, and stops cleanly; its data is there for the next run.
func TestDev_StartsAndStopsAll(t *testing.T) {
	port := freePorts(t, 2)
	data := filepath.Join(t.TempDir(), "dev")
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	out := &heard{want: "consume greetings -b 127.0.0.1:" + strconv.Itoa(port), said: make(chan struct{})}
	log := &heard{want: "\n2 | ", said: make(chan struct{})}
	root := newRoot()
	root.SetArgs([]string{"dev", "--nodes", "2", "--data", data, "--port", strconv.Itoa(port), "--", "--log-format", "json"})
	root.SetOut(out)
	root.SetErr(log)
	ended := make(chan error, 1)
	go func() { ended <- root.ExecuteContext(ctx) }()
	select {
	case <-out.said:
	case err := <-ended:
		t.Fatalf("ended early: %v\n%s", err, log.text.String())
	case <-time.After(time.Minute):
		t.Fatalf("not ready:\n%s", log.text.String())
	}
	if text := out.text.String(); !strings.HasPrefix(text, "2 of 2 brokers are ready: clients at 127.0.0.1:"+strconv.Itoa(port)+",") {
		t.Errorf("it says %q", text)
	}
	if code, _, stderr := try("dev", "--nodes", "2", "--port", strconv.Itoa(port)); code != exitError || !strings.Contains(stderr, "broker 1 needs 127.0.0.1:") {
		t.Errorf("a second one on the same ports: exit %d, %q", code, stderr)
	}
	runTwo(t, "127.0.0.1:"+strconv.Itoa(port))
	stop()
	select {
	case err := <-ended:
		if err != nil {
			t.Errorf("stopped with %v", err)
		}
	case <-time.After(time.Minute):
		t.Fatalf("it does not stop:\n%s", log.text.String())
	}
	if n := strings.Count(log.text.String(), `"msg":"stopped"`); n != 2 {
		t.Errorf("%d brokers stopped cleanly:\n%s", n, log.text.String())
	}
}

// A broker that dies is told of, and stays dead unless it was asked for otherwise.
func TestDev_TellsOfTheDead(t *testing.T) {
	for _, restart := range []bool{false, true} {
		ctx, stop := context.WithCancel(t.Context())
		log := &heard{want: "started again: exit status 3\n7 | one\n7 | two\n7 | last\nbroker 7", said: make(chan struct{})}
		n := &devNode{
			id: 7, binary: "/bin/sh", args: []string{"-c", "printf 'one\\ntw' >&2; printf 'o\\nlast' >&2; exit 3"}, out: &shared{w: log}, ended: make(chan struct{}),
		}
		if restart {
			go func() {
				<-log.said
				stop()
			}()
		}
		n.run(ctx, restart)
		stop()
		text := log.text.String()
		if !strings.HasPrefix(text, "7 | one\n7 | two\n7 | last\nbroker 7 has ended, and ") || !strings.Contains(text, "exit status 3") {
			t.Errorf("restart %v: it says %q", restart, text)
		}
		if again := strings.Count(text, "| one") > 1; again != restart || (n.err == nil) != restart {
			t.Errorf("restart %v: %q, and in the end %v", restart, text, n.err)
		}
	}
}

// A line without an end does not grow for ever.
func TestPrefixed_CutsEndlessLines(t *testing.T) {
	var log bytes.Buffer
	p := &prefixed{to: &shared{w: &log}, prefix: []byte("1 | ")}
	if _, err := io.Copy(p, io.LimitReader(zeros{}, 3*longestLine)); err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(log.String(), "\n"); lines < 2 || len(p.begun) > longestLine {
		t.Errorf("%d lines, %d bytes kept", lines, len(p.begun))
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
