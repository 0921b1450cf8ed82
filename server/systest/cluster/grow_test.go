package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/ledger"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// do runs a command line that must succeed.
func (o operator) do(format string, args ...any) string {
	o.t.Helper()
	return o.run(0, "", strings.Fields(fmt.Sprintf(format, args...))...)
}

// quorum returns the voters' directory IDs by node, and the observers. Every member must have an address.
func (o operator) quorum() (voters map[int]string, observers []int) {
	o.t.Helper()
	var q struct {
		Members []struct {
			Node      int    `json:"node"`
			Directory string `json:"directory"`
			Address   string `json:"address"`
			Voter     bool   `json:"voter"`
		} `json:"members"`
	}
	if err := json.Unmarshal([]byte(o.do("cluster quorum --output json")), &q); err != nil {
		o.t.Fatal(err)
	}
	voters = map[int]string{}
	for _, m := range q.Members {
		if m.Address == "" {
			o.t.Errorf("node %d has no address", m.Node)
		}
		if m.Voter {
			voters[m.Node] = m.Directory
		} else {
			observers = append(observers, m.Node)
		}
	}
	slices.Sort(observers)
	return voters, observers
}

// startLoad creates the topic "orders" and produces to it. After each stage, check verifies that every partition
// accepts writes and has all acknowledged records.
func startLoad(t *testing.T, address string) (check func(stage string)) {
	t.Helper()
	l, err := ledger.New(ledger.Config{
		Address: address, Topic: "orders", Partitions: 6, Clients: 2, Window: 500, Filler: 200, Burst: 60,
		Pause: 50 * time.Millisecond,
	})
	target.Must(t, err)
	target.Must(t, l.CreateTopic(t.Context()))
	var running sync.WaitGroup
	var pause context.CancelFunc
	resume := func() {
		var ctx context.Context
		ctx, pause = context.WithCancel(t.Context())
		running.Go(func() { l.Run(ctx) })
	}
	resume()
	t.Cleanup(func() { running.Wait(); l.Close() })
	return func(stage string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		target.Must(t, l.AwaitAck(ctx, 1200))
		pause()
		running.Wait()
		target.Must(t, l.Flush(ctx))
		resume()
		verdict, err := l.Check(ctx)
		target.Must(t, err)
		target.Must(t, l.Err())
		if !verdict.OK() {
			t.Fatalf("%s: %s", stage, verdict)
		}
		t.Logf("stage %q: %s", stage, verdict)
	}
}

// Follows docs/operating/scaling.md under load: from a standalone broker to three, to six, and back to one.
func TestCluster_GrowsAndShrinks(t *testing.T) {
	testsize.Require(t, testsize.CI, "restarts real brokers many times")
	t.Parallel()
	brokers := map[int]*process.Broker{}
	for i, data := range process.DataDirs(t, 6) {
		brokers[i+1] = process.New(t, highwater, data)
	}
	o := operator{t, brokers[1]}
	brokers[1].Start(t)
	check := startLoad(t, brokers[1].Address)
	check("standalone")

	quorum := fmt.Sprintf("1@%s,2@%s,3@%s", process.FreeAddress(t), process.FreeAddress(t), process.FreeAddress(t))
	for n := 2; n <= 6; n++ {
		args := []string{"--node-id", fmt.Sprint(n), "--quorum", quorum, "--shards", "1"}
		if n > 3 {
			args = append(args, "--listen", brokers[n].Address+",CONTROLLER://"+process.FreeAddress(t))
		}
		brokers[n].SetArgs(args...)
	}
	brokers[2].Launch(t)
	brokers[3].Launch(t)
	brokers[1].Stop(t)
	brokers[1].SetArgs("--quorum", quorum)
	brokers[1].Start(t)
	for n := 2; n <= 3; n++ {
		if err := brokers[n].AwaitReady(); err != nil {
			t.Fatal(err)
		}
		o.awaitStatus("quorum-without-spare 1")
		o.do("cluster add-voter %d", n)
	}
	o.do("cluster reassign orders=1,2,3 --wait 1m")
	o.awaitStatus()
	check("three brokers")

	for n := 4; n <= 6; n++ {
		brokers[n].Start(t)
	}
	o.do("cluster reassign orders:0=4,5,6 orders:1=5,1,2 orders:2=6,4,3 --wait 1m")
	o.awaitStatus()
	check("six brokers")

	brokers[5].Kill(t)
	brokers[6].Kill(t)
	o.run(10, "", "cluster", "status")
	o.awaitStatus("broker-fenced 2", "partitions-under-min-isr 1", "partitions-under-replicated 3")
	brokers[5].Start(t)
	brokers[6].Start(t)
	o.awaitStatus()

	o.do("cluster add-voter 4") // no configuration has its address
	o.do("cluster remove-voter 3")
	before, _ := o.quorum()
	brokers[4].Kill(t)
	if err := os.RemoveAll(brokers[4].Data); err != nil {
		t.Fatal(err)
	}
	brokers[4].Start(t)
	o.awaitStatus()
	after, observers := o.quorum()
	if len(after) != 3 || after[4] == before[4] || !slices.Equal(observers, []int{3, 5, 6}) {
		t.Fatalf("healthy with voters %v and observers %v; the voters were %v", after, observers, before)
	}
	check("disk replaced")

	o.do("cluster add-voter 3")
	o.do("cluster remove-voter 4")
	remove := func(n int, findings ...string) {
		brokers[n].Stop(t)
		o.awaitStatus(append(findings, "broker-fenced 1")...)
		o.do("cluster unregister-broker %d", n)
	}
	for n := 6; n >= 4; n-- {
		o.do("cluster drain %d --wait 1m", n)
		remove(n)
	}
	o.awaitStatus()
	check("three brokers again")

	o.do("cluster reassign orders=1 --wait 1m")
	for n := 3; n >= 2; n-- {
		o.do("cluster remove-voter %d", n)
		remove(n, "quorum-without-spare 1")
	}
	brokers[1].Stop(t)
	brokers[1].Start(t)
	o.awaitStatus()
	check("one broker again")
}

// A broker with a wrong advertised address sends heartbeats as usual, but its partitions cannot be written.
func TestCluster_StatusReportsWrongAddresses(t *testing.T) {
	t.Parallel()
	data, quorum := process.DataDirs(t, 2), "1@"+process.FreeAddress(t)
	first := process.New(t, highwater, data[0], "--quorum", quorum, "--shards", "1")
	first.Start(t)
	o, second, file := operator{t, first}, process.New(t, highwater, data[1]), t.TempDir()+"/server.properties"
	second.SetArgs("--node-id", "2", "--quorum", quorum, "--shards", "1", "--config", file,
		"--listen", second.Address+",CONTROLLER://127.0.0.1:0")
	startAdvertising := func(address string) {
		if err := os.WriteFile(file, []byte("advertised.listeners="+address), 0o600); err != nil {
			t.Fatal(err)
		}
		second.Start(t)
	}
	startAdvertising(first.Address)
	o.do("topic create single --partitions 2")
	// Broker 1 rejects a handshake meant for broker 2 (ApiVersions v5), so the probe never reaches a partition.
	o.awaitStatus("broker-unreachable 2", "quorum-without-spare 1")

	second.Stop(t)
	startAdvertising(process.FreeAddress(t))
	o.awaitStatus("broker-unreachable 1", "quorum-without-spare 1")
}
