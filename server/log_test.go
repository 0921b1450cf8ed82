package server

import (
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/config"
)

func TestLogFileSystems_WarnsOfMemory(t *testing.T) {
	if _, err := os.Stat("/dev/shm"); err != nil {
		t.Skip("needs a tmpfs:", err)
	}
	var out strings.Builder
	logFileSystems(t.Context(), slog.New(slog.NewTextHandler(&out, nil)), &config.Config{DataDir: "/dev/shm"})
	if want := `level=WARN msg="file system: tmpfs`; !strings.Contains(out.String(), want) {
		t.Errorf("got %q, want %q", &out, want)
	}
}
