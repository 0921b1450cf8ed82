package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/load"
)

// asMain is the environment variable that makes the test binary act as highwater, so that commands which re-execute
// themselves start a real broker.
const asMain = "TEST_BINARY_IS_HIGHWATER"

// brokerEnvironment applies to every broker that the tests start. Small files and internal topics make starts fast.
var brokerEnvironment = map[string]string{
	asMain:                    "1",
	"HIGHWATER_JOURNAL_BYTES": "64MiB",
	"HIGHWATER_GROUP_INITIAL_REBALANCE_DELAY_MS":     "0",
	"HIGHWATER_OFFSETS_TOPIC_NUM_PARTITIONS":         "2",
	"HIGHWATER_TRANSACTION_STATE_LOG_NUM_PARTITIONS": "1",
}

// serverTimeout limits the start and the stop of a broker.
const serverTimeout = 20 * time.Second

// shared is the broker of sharedServer.
var shared struct {
	once   sync.Once
	dir    string
	server *load.Server
	err    error
}

func TestMain(m *testing.M) {
	if os.Getenv(asMain) != "" && !slices.Contains(os.Args, "-test.fuzzworker") { // fuzz workers inherit the variable
		main()
		return
	}
	for name, value := range brokerEnvironment {
		if err := os.Setenv(name, value); err != nil {
			panic(err)
		}
	}
	if err := os.Setenv(cli.ProfileEnv, cli.NoProfile); err != nil { // The developer's profile may name a real cluster.
		panic(err)
	}
	code := m.Run()
	if shared.server != nil {
		if err := shared.server.Stop(serverTimeout); err != nil {
			fmt.Fprintln(os.Stderr, "stop the shared broker:", err)
			code = 1
		}
	}
	_ = os.RemoveAll(shared.dir) // best effort
	os.Exit(code)
}

// launchServer starts a broker process with its data in dir.
func launchServer(ctx context.Context, dir string) (*load.Server, error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return load.StartServer(ctx, serverTimeout, binary, "serve", "--data", filepath.Join(dir, "data"),
		"--listen", "127.0.0.1:0", "--http", "off")
}

// sharedServer returns a broker that runs until all tests have ended. Each test must use topics and groups of its own.
func sharedServer(t *testing.T) *load.Server {
	t.Helper()
	shared.once.Do(func() {
		shared.dir, shared.err = os.MkdirTemp("", "highwater-shared-") //nolint:usetesting // outlives the test
		if shared.err == nil {
			shared.server, shared.err = launchServer(context.WithoutCancel(t.Context()), shared.dir)
		}
	})
	if shared.err != nil {
		t.Fatal(shared.err)
	}
	return shared.server
}

// startServer starts a broker that stops when the test ends. It is for tests that signal the broker or check the state
// of the whole cluster.
func startServer(t *testing.T) *load.Server {
	t.Helper()
	s, err := launchServer(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if s.ExitErr() == nil {
			if err := s.Stop(serverTimeout); err != nil {
				t.Error(err)
			}
		}
	})
	return s
}
