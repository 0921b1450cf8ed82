package node

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/config"
)

func TestStart_ZeroValues(t *testing.T) {
	if _, err := Start(config.Config{}, Options{}); err == nil {
		t.Error("Start accepted a configuration that was not loaded")
	}
	c, err := config.Load("", nil, parseSettings([]string{"log.dirs=" + t.TempDir(), "listeners=127.0.0.1:0"}))
	if err != nil {
		t.Fatal(err)
	}
	s, err := Start(c, Options{})
	if err != nil {
		t.Fatal(err)
	}
	stopServer(t, s)
}

func TestRecoverFatal_LogsAndContinuesThePanic(t *testing.T) {
	var log strings.Builder
	s := &Server{log: slog.New(slog.NewTextHandler(&log, nil))}
	defer func() {
		if p := recover(); p != "bug" || !strings.Contains(log.String(), "panic=bug") {
			t.Errorf("got panic %v and log %q, want the bug in both", p, &log)
		}
	}()
	defer s.recoverFatal()
	panic("bug")
}
