package scrape

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// awaitResponse polls path until the response contains want.
func (h *harness) awaitResponse(t *testing.T, path, want string) {
	t.Helper()
	target.Eventually(t, 3*timeout, func() error {
		_, got := h.get(t, path)
		return target.Expect(strings.Contains(got, want), "%s: got %q, want %q", path, got, want)
	})
}

func (h *harness) awaitLog(t *testing.T, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if h.AwaitOutput(3*timeout, line) == "" {
			t.Fatalf("the log lacks %q", line)
		}
	}
}

// Readiness names the cause of each wait, and the log follows a failover.
func TestCluster_ExplainsItself(t *testing.T) {
	var voters []string
	for i := range 3 {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, process.FreeAddress(t)))
	}
	newBroker := func(id int, voters []string) *harness {
		return newHarness(t, "--node-id", strconv.Itoa(id), "--quorum", strings.Join(voters, ","), "--shards", "1")
	}
	one, two, three := newBroker(1, voters), newBroker(2, voters), newBroker(3, voters)
	one.Launch(t)
	one.awaitResponse(t, "/readyz", "not ready\nbroker: no response from "+voters[1]+","+voters[2])
	mistaken := newBroker(2, voters[:2])
	mistaken.Launch(t)
	one.awaitResponse(t, "/readyz", "broker 2 has controller.quorum.voters=")
	one.awaitLog(t, `msg="not ready yet" reason="broker: `)
	mistaken.Kill(t)
	two.Launch(t)
	three.Launch(t)
	for _, h := range []*harness{one, two, three} {
		h.awaitResponse(t, "/syncz?verbose", `"status":"in sync"`)
	}
	if r := process.Run(t, time.Minute, highwater, "topic", "create", "t", "-p", "6", "-b", one.Address); r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	one.scrapeUntil(t, "the topic is in a sample", func(n samples) bool { return n.sum("highwater_partitions") == 6 })

	three.Kill(t)
	one.awaitLog(t, `msg="active controller elected"`, `refuses connections" broker=3`,
		`msg="partition leaders elected"`, `msg="ISR shrank" removed=3`)
	three.Launch(t)
	one.awaitLog(t, `msg="broker registered" broker=3`, `msg="ISR expanded" added=3`)
	three.awaitResponse(t, "/syncz?verbose", `"status":"in sync"`)
	if r := process.Run(t, time.Minute, highwater, "cluster", "remove-voter", "3", "-b", one.Address); r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	one.awaitLog(t, `msg="voter removed" broker=3`)

	two.Kill(t)
	one.awaitLog(t, `msg="no active controller`)
	one.Kill(t)
	one.Launch(t)
	one.awaitResponse(t, "/readyz", "needs a majority of the voters "+voters[0]+","+voters[1]+"\n")
}

// A broker returns at a new address, as a replaced pod does, while the others still dial its old one. It catches up
// over its own connections, but a rollout must wait until the others can reach it.
func TestSyncz_WaitsUntilOthersCanConnect(t *testing.T) {
	old, moved := process.FreeAddress(t), process.FreeAddress(t)
	voters := fmt.Sprintf("1@%s,2@%s,3@%s", process.FreeAddress(t), process.FreeAddress(t), old)
	var brokers []*harness
	for id := range 3 {
		brokers = append(brokers, newHarness(t, "--node-id", strconv.Itoa(id+1), "--quorum", voters, "--shards", "1"))
		brokers[id].Launch(t)
	}
	for _, h := range brokers {
		h.awaitResponse(t, "/syncz?verbose", `"status":"in sync"`)
	}
	three := brokers[2]
	r := process.Run(t, time.Minute, highwater, "topic", "create", "t", "-p", "3", "-b", three.Address)
	if r.Code != 0 {
		t.Fatal(r.Stderr)
	}

	three.Stop(t)
	three.AddArgs("--listen", "PLAINTEXT://{address},CONTROLLER://"+moved,
		"--advertise", "PLAINTEXT://{address},CONTROLLER://"+old)
	three.Launch(t)
	target.Eventually(t, 6*timeout, func() error {
		code, got := three.get(t, "/syncz")
		if code == 200 {
			t.Fatal("/syncz passes on a broker that no other can reach")
		}
		const want = "not in sync\nreachable: broker 1 has not connected to this broker: "
		return target.Expect(strings.HasPrefix(got, want) && strings.Contains(got, old) &&
			strings.Count(got, "\n") == 2, "got %q, want no other reason than %q", got, want)
	})
	forward(t, old, moved)
	three.awaitResponse(t, "/syncz?verbose", `"status":"in sync"`)

	// A broker that is down cannot connect, and does not hold up the others.
	brokers[0].Kill(t)
	three.Stop(t)
	three.Launch(t)
	three.awaitResponse(t, "/syncz?verbose", `{"name":"reachable","ok":true}`)
}

// forward passes the connections to one address on to another.
func forward(t *testing.T, from, to string) {
	t.Helper()
	l, err := net.Listen("tcp", from)
	target.Must(t, err)
	t.Cleanup(func() { l.Close() })
	pipe := func(a, b net.Conn) {
		defer a.Close()
		io.Copy(a, b)
	}
	go func() {
		for outer, err := l.Accept(); err == nil; outer, err = l.Accept() {
			if inner, err := net.Dial("tcp", to); err != nil {
				outer.Close()
			} else {
				go pipe(inner, outer)
				go pipe(outer, inner)
			}
		}
	}()
}

// The broker reports to systemd over a datagram socket, and claims readiness only when it serves.
func TestSystemd_IsNotified(t *testing.T) {
	name := fmt.Sprintf("@highwater-test-%d", os.Getpid())
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	await := func(want, forbidden string) {
		t.Helper()
		socket.SetReadDeadline(time.Now().Add(3 * timeout))
		for message := make([]byte, 4096); ; {
			n, err := socket.Read(message)
			if got := string(message[:n]); err != nil || strings.Contains(got, forbidden) {
				t.Fatalf("got %q, %v; want %q", got, err, want)
			} else if strings.Contains(got, want) {
				return
			}
		}
	}
	quorum := fmt.Sprintf("1@%s,2@%s", process.FreeAddress(t), process.FreeAddress(t))
	cmd := process.Command(t.Context(), highwater, "serve", "--data", filepath.Join(t.TempDir(), "data"), "--listen",
		process.FreeAddress(t), "--http", "off", "--shards", "1", "--quorum", quorum)
	cmd.Env = append(cmd.Env, "NOTIFY_SOCKET="+name)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	await("STATUS=not ready: broker: no response from 2@", "READY=1")
	newHarness(t, "--node-id", "2", "--shards", "1", "--quorum", quorum).Launch(t)
	await("READY=1", "STOPPING=1")
	await("STATUS=ready\nWATCHDOG=1", "STOPPING=1")
	cmd.Process.Signal(syscall.SIGTERM)
	await("STOPPING=1", "READY=1")
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
}
