package main

import (
	"io"
	"os"

	"github.com/highwater-log/highwater/server"
)

// handleSignals reloads the certificates at each SIGHUP, and writes the broker's recent events and effects to w at
// each SIGUSR1. It returns when the broker has stopped.
func handleSignals(hangup, trace <-chan os.Signal, w io.Writer, b *server.Broker) {
	for {
		select {
		case <-hangup:
			b.Logger().Info("received SIGHUP: reloading TLS files. Other settings need a restart")
			_ = b.Reload() // The broker logs each failure.
		case <-trace:
			b.WriteTrace(w)
		case <-b.Done():
			return
		}
	}
}
