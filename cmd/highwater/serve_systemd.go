package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"regexp"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/coreos/go-systemd/v22/journal"

	"github.com/highwater-log/highwater/server"
	"github.com/highwater-log/highwater/server/retry"
)

// statusInterval is the time between two status updates. The watchdog's timeout must be well above it.
const statusInterval = time.Second

// notifySystemd sends a state to the service manager, if there is one. See sd_notify(3).
func notifySystemd(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		slog.Warn("cannot notify systemd", "state", state, "error", err)
	}
}

// reportToSystemd shows the result of /readyz in `systemctl status`, and feeds the watchdog while /livez passes. It
// returns when ctx is done. started returns nil until server.Start has returned.
func reportToSystemd(ctx context.Context, started func() *server.Broker) {
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return
	}
	for {
		b, state := started(), "STATUS=ready"
		if b == nil {
			state = "STATUS=not ready: broker: opening or resharding the data directory"
		} else if err := b.CheckReady(); err != nil {
			state = "STATUS=not ready: " + err.Error()
		}
		if b == nil || b.CheckLive() == nil {
			state += "\n" + daemon.SdNotifyWatchdog
		}
		_, _ = daemon.SdNotify(false, state) // repeated soon, and notifySystemd reports a broken socket
		if retry.Sleep(ctx, statusInterval) != nil {
			return
		}
	}
}

// withPriorities returns w, or a priorityWriter if w is a standard error that leads to the journal.
func withPriorities(w io.Writer) io.Writer {
	if isJournal, _ := journal.StderrIsJournalStream(); isJournal && w == os.Stderr {
		return priorityWriter{w}
	}
	return w
}

// priorityWriter puts the syslog priority before each line, as sd-daemon(3) describes. Each write must be whole lines.
type priorityWriter struct{ out io.Writer }

// levelField matches the start of a log line in either format.
var levelField = regexp.MustCompile(`^(?:time=\S+ level=|\{"time":"[^"]+","level":")([A-Z]+)`)

func (w priorityWriter) Write(p []byte) (int, error) {
	priorities := map[string]journal.Priority{
		"DEBUG": journal.PriDebug, "INFO": journal.PriInfo, "WARN": journal.PriWarning, "ERROR": journal.PriErr,
	}
	var marked []byte
	for line := range bytes.Lines(p) {
		priority := journal.PriErr // Any other line says why the broker exits, or is part of a trace.
		if level := levelField.FindSubmatch(line); level != nil {
			priority = priorities[string(level[1])]
		}
		marked = fmt.Appendf(marked, "<%d>%s", priority, line)
	}
	_, err := w.out.Write(marked)
	return len(p), err
}
