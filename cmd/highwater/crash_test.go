package main

import (
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestServe_CrashIsNotAUsageError(t *testing.T) {
	s := startServer(t)
	if err := syscall.Kill(s.PID(), syscall.SIGABRT); err != nil { // as systemd's watchdog does
		t.Fatal(err)
	}
	for deadline := time.Now().Add(serverTimeout); s.ExitErr() == nil && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	if err := s.ExitErr(); err == nil || !strings.HasPrefix(err.Error(), "server exited: signal: aborted") {
		t.Errorf("got %.200v, want an end by SIGABRT", err)
	}
}
