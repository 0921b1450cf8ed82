package deploy

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/device"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// highwater is the path of the binary under test.
var highwater string

const timeout = 90 * time.Second

func TestMain(m *testing.M) {
	os.Setenv("CGO_ENABLED", "0") // the image has no C library
	os.Exit(device.Main(process.Tests{M: m, Path: &highwater, Size: testsize.CI}))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shipped returns a file of docs/deploy.
func shipped(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../../../docs/deploy", name))
	must(t, err)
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

// eventually repeats check until it succeeds.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	for begun := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		if err := check(); err == nil {
			return
		} else if time.Since(begun) > timeout {
			t.Fatal(err)
		}
	}
}

// get returns the body of a response with status 200.
func get(url string) ([]byte, error) {
	r, err := (&http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}).Get(url)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(r.Body)
	if err == nil && r.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", url, r.Status, body)
	}
	return body, err
}
