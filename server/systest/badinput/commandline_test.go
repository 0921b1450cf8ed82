package badinput

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
)

// Documented exit codes.
const (
	exitError   = 1
	exitUsage   = 2
	exitTimeout = 3
	exitConfig  = 78
)

// A usage error is reported immediately, with a suggestion where possible.
func TestMistypedCommands(t *testing.T) {
	data := filepath.Join(t.TempDir(), "data")
	for _, c := range []struct {
		name     string
		args     string
		wantText string
	}{
		{"flag", "serve --dat " + data, `unknown flag --dat: did you mean "--data"?`},
		{"flag of a client", "topic create t --partition 3", `did you mean "--partitions"?`},
		{"command", "serv", `unknown command "serv": did you mean "serve"?`},
		{"subcommand", "topic craete t", `did you mean "create"?`},
		{"no similar command", "zookeeper", `unknown command "zookeeper"`},
		{"too many arguments", "serve " + data, "takes 0 argument(s)"},
		{"key in a file", "serve --data " + data + " --config " + process.ConfigFile(t, "node.idd=1"),
			`unknown key "node.idd": did you mean "node.id"?`},
		{"unsupported Kafka key", "serve --data " + data + " --config " + process.ConfigFile(t, "zookeeper.connect=x"),
			"does not use ZooKeeper"},
		{"value in a file", "serve --data " + data + " --config " + process.ConfigFile(t, "\nnum.partitions=many"),
			`server.properties:2: num.partitions: "many"`},
		{"no file", "serve --data " + data + " --config /nowhere/at.all", "/nowhere/at.all"},
		{"config file is a directory", "serve --data " + data + " --config " + t.TempDir(), "is a directory"},
		{"address", "serve --data " + data + " --listen nowhere", "not HOST:PORT"},
		{"port", "serve --data " + data + " --listen :99999", "0 to 65535"},
		{"node id", "serve --data " + data + " --node-id -1", "out of range"},
		{"batch limit above 64 MiB",
			"serve --data " + data + " --config " + process.ConfigFile(t, "message.max.bytes=67108865"),
			"message.max.bytes: 67108865 bytes is out of range: 1024 to 67108864"},
		{"bootstrap server", "topic list -b nowhere", "HOST:PORT"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := process.Run(t, timeout, highwater, strings.Fields(c.args)...)
			want := exitUsage
			if strings.HasPrefix(c.args, "serve --data ") { // The command line is valid, but a setting is not.
				want = exitConfig
			}
			if r.Code != want || !strings.Contains(r.Stderr, c.wantText) {
				t.Errorf("exit code %d, %q; want %d and %q", r.Code, r.Stderr, want, c.wantText)
			}
			if _, err := os.Stat(data); err == nil {
				t.Errorf("%s was created", data)
			}
		})
	}
}

// message.max.bytes is exact for the largest batch that fits in a journal frame.
func TestMaxMessageBytes_UpperLimit(t *testing.T) {
	b := process.New(t, highwater, filepath.Join(t.TempDir(), "data"), "--config",
		process.ConfigFile(t, "message.max.bytes=3137536"))
	b.Start(t)
	w := dial(t, b.Address)
	if code, reason := create(w, topic(target)); code != 0 {
		t.Fatalf("create: %d %s", code, reason)
	}
	const overhead = 61 + 14 // batch header and record overhead, in bytes
	if p := produce(w, target, largeBatch(3137536-overhead)); p.ErrorCode != 0 {
		t.Errorf("the largest batch: error %d", p.ErrorCode)
	}
	if p := produce(w, target, largeBatch(3137536)); p.ErrorCode != messageTooLarge {
		t.Errorf("oversized batch: got error %d, want MESSAGE_TOO_LARGE", p.ErrorCode)
	}
	b.Stop(t)
}

// If the server is unreachable or is not a broker, a command fails within its timeout and prints the cause.
func TestUnreachableServers(t *testing.T) {
	commands := []string{"topic list", "topic create t", "topic describe t", "topic delete t", "produce t", "consume t"}
	for _, c := range []struct {
		name     string
		address  string
		code     int
		wantText string
	}{
		{"no listener", process.FreeAddress(t), exitError, "--bootstrap-server, or start one with: highwater serve"},
		{"silent server", startSilentServer(t), exitTimeout, "no response within 1s"},
		{"HTTP server", startCannedServer(t, "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"), exitError, ""},
		{"server closes the connection", startCannedServer(t, ""), exitError, ""},
	} {
		for _, command := range commands {
			t.Run(c.name+", "+command, func(t *testing.T) {
				t.Parallel()
				args := append(strings.Fields(command), "-b", c.address, "--timeout", "1s")
				r := process.Run(t, timeout, highwater, args...)
				timely := c.code == r.Code || c.wantText == "" && r.Code == exitTimeout
				if !timely || !strings.Contains(r.Stderr, c.wantText) || r.Stderr == "" || r.Stdout != "" ||
					r.Took > 3*time.Second {
					t.Errorf("exit code %d after %s, %q %q; want %d and %q",
						r.Code, r.Took, r.Stdout, r.Stderr, c.code, c.wantText)
				}
				t.Logf("exit code %d after %s: %s", r.Code, r.Took, r.Stderr)
			})
		}
	}
}

// startSilentServer returns the address of a listener that never responds.
func startSilentServer(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0") // the kernel completes handshakes without Accept
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

// startCannedServer returns the address of a server that sends text on each connection and closes it.
func startCannedServer(t *testing.T, text string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte(text)) // the client may have disconnected
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}
