package main

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/load"
)

// startTwoBrokers starts a cluster whose quorum needs both of its brokers, and kills them when the test ends.
func startTwoBrokers(t *testing.T) (brokers [2]*load.Server) {
	t.Helper()
	binary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	port, dir := freePorts(t, 4), t.TempDir()
	var starting sync.WaitGroup
	for i := range brokers {
		file := filepath.Join(dir, fmt.Sprint(i, ".properties"))
		writeOrFail(t, file, fmt.Appendf(nil, "node.id=%d\nlog.dirs=%s.data\nhttp.listener=off\n"+
			"listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d\n"+
			"controller.quorum.voters=1@127.0.0.1:%d,2@127.0.0.1:%d\n", i+1, file, port+i, port+2+i, port+2, port+3))
		starting.Go(func() {
			s, err := load.StartServer(t.Context(), serverTimeout, binary, "serve", "--config", file, "--shards", "1")
			if err != nil {
				t.Error(err)
				return
			}
			brokers[i] = s
			t.Cleanup(func() { killBroker(s) })
		})
	}
	starting.Wait()
	if t.Failed() {
		t.FailNow()
	}
	return brokers
}

func killBroker(s *load.Server) {
	for s.ExitErr() == nil {
		_ = syscall.Kill(s.PID(), syscall.SIGKILL) // It may have exited meanwhile.
		time.Sleep(10 * time.Millisecond)
	}
}

func TestChanges_WithoutAQuorumNameTheCauseAndTheRemedy(t *testing.T) {
	testsize.Require(t, testsize.CI, "waits for timeouts")
	t.Parallel()
	brokers := startTwoBrokers(t)
	const remedy = "Start a majority of the voters"
	b := " -b " + brokers[0].Address
	expectCommand(t, 0, "", "topic create t --replication-factor 1"+b)
	killBroker(brokers[1])
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		code, stderr := runWithInput(t.Context(), nil, "cluster quorum"+b)
		if code == cli.ExitFinding && strings.Contains(stderr, remedy) && strings.Count(stderr, "no active") == 1 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("cluster quorum: got exit %d and %q, want the lack of a controller and its remedy", code, stderr)
		}
	}
	var running sync.WaitGroup
	for _, line := range []string{
		"topic alter t --partitions 2", "topic alter t --config retention.ms=-1", "topic create new", "topic delete t",
		"user set bob --generate", "quota set --user bob producer_byte_rate=1MB", "cluster unregister-broker 2",
		"cluster config set logging.level=info", "cluster reassign t:0=1,2", "bench produce",
		"group config g share.auto.offset.reset=earliest", "verify --dir " + t.TempDir(),
	} {
		running.Go(func() {
			code, stderr := runWithInput(t.Context(), nil, line+" --timeout 3s"+b)
			if code != cli.ExitTimeout || !strings.Contains(stderr, "has no active controller") ||
				!strings.Contains(stderr, remedy) {
				t.Errorf("%s: got exit %d and %q, want a timeout with its cause and remedy", line, code, stderr)
			}
		})
	}
	running.Wait()
}

func TestReassign_NamesTheBrokerThatIsNotInSync(t *testing.T) {
	testsize.Require(t, testsize.CI, "waits for timeouts")
	t.Setenv("HIGHWATER_BROKER_SESSION_TIMEOUT_MS", "60000") // Nothing can be moved to a fenced broker.
	brokers := startTwoBrokers(t)
	b := " -b " + brokers[0].Address
	expectCommand(t, 0, "", "topic create t --replication-factor 2"+b)
	expectCommand(t, 0, "", "cluster reassign t=1 --wait 1m"+b)
	expectCommand(t, 0, "", "cluster remove-voter 2"+b)
	if err := syscall.Kill(brokers[1].PID(), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	const want = "broker(s) [2] are not in sync"
	expectCommand(t, cli.ExitTimeout, want, "cluster reassign t=1,2 --wait 5s"+b)
	expectCommand(t, 0, want, "cluster reassign --list"+b)
}

// `bench --verify` reads with the raw client, from the leaders that it has found before it wrote.
func TestBench_ReadsBackFromLeadersThatHaveMoved(t *testing.T) {
	testsize.Require(t, testsize.CI, "starts a cluster")
	t.Parallel()
	seed := startTwoBrokers(t)[0].Address
	expectCommand(t, 0, "", "topic create t --partitions 3 --replication-factor 2 -b "+seed)
	expectCommand(t, 0, "", "cluster reassign t=1 --wait 1m -b "+seed)
	plan := &load.Plan{
		Shape: load.Shape{RecordSize: 100, BatchSize: 1000}, Seeds: []string{seed}, Topic: "t", Acks: -1,
		InFlight: 1, MaxBytes: 30_000, Timeout: time.Minute, Producers: 1,
	}
	do := func(run *load.Run, err error) (*load.Result, error) {
		if err != nil {
			t.Fatal(err)
		}
		defer run.Close()
		return run.Do(t.Context(), load.Window{End: math.MaxInt64})
	}
	if err := plan.Prepare(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	wrote, err := do(load.NewProducers(t.Context(), plan))
	if err != nil {
		t.Fatal(err)
	}

	expectCommand(t, 0, "", "cluster reassign t:1=2 --wait 1m -b "+seed)
	ends, err := plan.EndOffsets(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	read, err := do(load.NewConsumers(t.Context(), plan, &load.ConsumeOptions{Consumers: 1, Ends: ends}))
	if err != nil || read.Total.Records != wrote.Total.Records {
		t.Fatalf("got %v and %+v, want %d records", err, read, wrote.Total.Records)
	}

	_, readErr := do(load.NewConsumers(t.Context(), plan, &load.ConsumeOptions{Consumers: 1, Ends: ends, Repeat: true}))
	_, writeErr := do(load.NewProducers(t.Context(), plan))
	for _, err := range []error{readErr, writeErr} {
		if err == nil || !strings.Contains(err.Error(), "use --client kgo") {
			t.Errorf("got %v from a raw client that cannot follow the leaders, want a remedy", err)
		}
	}
}
