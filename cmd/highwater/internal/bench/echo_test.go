package bench

import (
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
)

func TestMeasureRoundTrip(t *testing.T) {
	if us, err := measureRoundTrip(t.Context(), 50*time.Millisecond, 1100); err != nil || us <= 0 {
		t.Errorf("got round trip %g us, error %v; want a positive time", us, err)
	}
}

// TestMain runs the bench command when measureRoundTrip re-executes the test binary as "bench echo".
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "bench" {
		cmd := NewCommand()
		cmd.SetArgs(os.Args[2:])
		signal.Ignore(syscall.SIGTERM) // the peer exits when its connection closes
		os.Exit(cli.ReportError(os.Stderr, cmd.Execute()))
	}
	os.Exit(m.Run())
}
