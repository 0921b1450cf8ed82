package deploy

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

const timeout = 90 * time.Second

func TestMain(m *testing.M) {
	os.Exit(device.Main(process.Tests{M: m, Path: &highwater, Size: testsize.CI}))
}

// shipped returns a file of docs/deploy.
func shipped(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../docs/deploy", name))
	target.Must(t, err)
	return string(text)
}

// run returns the output of a command that must succeed.
func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	r := process.Run(t, timeout, program, args...)
	if r.Code != 0 {
		t.Fatalf("%s %q: exit code %d\n%s%s", program, args, r.Code, r.Stdout, r.Stderr)
	}
	return r.Stdout
}
