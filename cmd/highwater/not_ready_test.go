package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
)

// The broker waits for a voter that never starts. It closes a connection that has not logged in after 3 s.
func TestClusterStatus_SaysThatABrokerIsNotReady(t *testing.T) {
	t.Parallel()
	port, dir := freePorts(t, 4), t.TempDir()
	writeOrFail(t, filepath.Join(dir, "server"), fmt.Appendf(nil, "node.id=1\nlog.dirs=%s/data\nhttp.listener=off\n"+
		"listeners=PLAINTEXT://127.0.0.1:%d,SASL_PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d\n"+
		"controller.quorum.voters=1@127.0.0.1:%[4]d,2@127.0.0.1:%d\nconnections.first.request.ms=3000\n"+
		"listener.security.protocol.map=CONTROLLER:PLAINTEXT\n",
		dir, port, port+1, port+2, port+3))
	binary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	broker := exec.CommandContext(t.Context(), binary, "serve", "--config", filepath.Join(dir, "server"))
	broker.Stderr = t.Output()
	if err := broker.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = broker.Wait() }) // The end of the context has killed it.

	const want = "is running but not ready"
	plaintext := fmt.Sprintf(" -b 127.0.0.1:%d,127.0.0.1:1", port)
	sasl := fmt.Sprintf(" -b 127.0.0.1:%d --command-config %s", port+1,
		writeClientFile(t, "security.protocol=SASL_PLAINTEXT\nsasl.username=admin\nsasl.password=secret"))
	for range 20 { // The broker may not listen yet.
		_, stderr := runWithInput(t.Context(), nil, "cluster status --wait 2s --timeout 1s"+plaintext)
		if !strings.Contains(stderr, "cannot connect") {
			break
		}
	}
	var running sync.WaitGroup
	for _, line := range []string{
		"cluster status --wait 2s" + plaintext, "cluster status --wait 2s" + sasl, "topic list" + sasl,
	} {
		running.Go(func() {
			code, stderr := runWithInput(t.Context(), nil, line)
			if code != cli.ExitTimeout || !strings.Contains(stderr, want) || strings.Contains(stderr, "security") {
				t.Errorf("%s: got exit %d and %q, want exit 3 and only %q", line, code, stderr, want)
			}
		})
	}
	running.Wait()
}

func TestClusterStatus_EndsACheckWithItsWait(t *testing.T) {
	t.Parallel()
	expectCommand(t, cli.ExitTimeout, "no response within 500ms", "cluster status --wait 500ms -b "+hungBroker(t))
}
