package main

import (
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/highwater-log/highwater/server"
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
	ticker := time.NewTicker(statusInterval)
	defer ticker.Stop()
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
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}
