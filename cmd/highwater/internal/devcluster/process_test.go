package devcluster

import (
	"bytes"
	"context"
	"io"
	"log"
	"strings"
	"sync"
	"testing"
)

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

// A broker's exit is reported, and it is restarted only on request.
func TestBrokerProcess_ReportsExit(t *testing.T) {
	for _, restart := range []bool{false, true} {
		ctx, stop := context.WithCancel(t.Context())
		output := &watchWriter{
			want: "restarting: exit status 3\n7 | one\n7 | two\n7 | last\nbroker 7", seen: make(chan struct{}),
		}
		n := &brokerProcess{
			id: 7, binary: "/bin/sh", args: []string{"-c", "printf 'one\\ntw' >&2; printf 'o\\nlast' >&2; exit 3"},
			out: log.New(output, "", 0), exited: make(chan struct{}),
		}
		if restart {
			go func() {
				<-output.seen
				stop()
			}()
		}
		n.run(ctx, restart)
		stop()
		text := output.text.String()
		if !strings.HasPrefix(text, "7 | one\n7 | two\n7 | last\nbroker 7 exited; ") ||
			!strings.Contains(text, "exit status 3") {
			t.Errorf("restart %v: unexpected output %q", restart, text)
		}
		if again := strings.Count(text, "| one") > 1; again != restart || (n.err == nil) != restart {
			t.Errorf("restart %v: got output %q, error %v", restart, text, n.err)
		}
	}
}

func TestLogLines_SplitsLongLines(t *testing.T) {
	var output bytes.Buffer
	n := &brokerProcess{id: 1, out: log.New(&output, "", 0)}
	n.logLines(io.LimitReader(zeros{}, 3*maxLineBytes))
	if lines := strings.Count(output.String(), "1 | "); lines != 3 {
		t.Errorf("got %d lines, want 3", lines)
	}
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}
