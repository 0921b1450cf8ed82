package main

import (
	"io"
	"log/slog"
	"os"

	"github.com/highwater-log/highwater/server/node"
)

// handleSignals reloads the certificates at each SIGHUP, and writes the broker's recent events and effects to w at
// each SIGUSR1. It returns when the broker has stopped.
func handleSignals(hangup, trace <-chan os.Signal, w io.Writer, log *slog.Logger, s *node.Server) {
	for {
		select {
		case <-hangup:
			log.Info("received SIGHUP: reloading TLS files. Other settings need a restart")
			s.ReloadCertificates()
		case <-trace:
			s.DumpTrace(w)
		case <-s.Done():
			return
		}
	}
}
