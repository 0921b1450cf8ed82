package compare

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/highwater-log/highwater/server/systest/harness/kafka"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Flags of TestPeers.
var (
	peerLoadNames = flag.String("loads", "", "regular expression that selects loads by name")
	peerSystems   = flag.String("systems", "highwater,baseline,kafka", "any of "+strings.Join(allSystems, ","))
	peerBaseline  = flag.String("baseline", "", "another Highwater binary; without it, that system is skipped")
	peerRuns      = flag.Int("runs", 3, "short runs per load and system")
	peerWindow    = flag.Duration("window", 3*time.Second, "measurement window of a short run")
	peerLong      = flag.Duration("long", 0, "window of one more run, on Highwater and on the load's comparator")
	peerWarmUp    = flag.Duration("jvm-warmup", 15*time.Second, "warm-up of Kafka, per broker")
	peerSettings  = flag.String("set", "", "space-separated key=value settings for the highwater system")
	peerOut       = flag.String("out", "", "directory for peers.{json,md,svg}, which are updated (default out/peers)")
)

const (
	systemHighwater  = "highwater"
	systemBaseline   = "baseline"
	systemKafka      = "kafka"
	systemKafkaFlush = "kafka-flush"
)

var allSystems = []string{systemHighwater, systemBaseline, systemKafka, systemKafkaFlush}

// peerLoad is a row of the comparison.
type peerLoad struct {
	name, title string
	nodes       int    // also the replication factor
	comparator  string // the system that also gets a long run
	args        string // of `highwater bench`, or the class of a Kafka tool
}

const (
	e2eArgs      = "e2e --batch-size 16KiB --partitions 12 --connections 3 --consumers 3 --rate 20MB"
	typicalArgs  = "produce --batch-size 16KiB --partitions 100 --connections 8 --in-flight 5"
	smallArgs    = "produce --batch-size 1KiB --partitions 100 --connections 32 --in-flight 5"
	consumeArgs  = "consume --fill 1GiB --batch-size 128KiB"
	producerTool = "ProducerPerformance"
	consumerTool = "ConsumerPerformance"
)

// peerLoads run in this order on one cluster per size, so those that leave the most data behind come last.
var peerLoads = []peerLoad{
	{"e2e-1", "End-to-end p99 at 20 MB/s, 12 partitions", 1, systemBaseline, e2eArgs},
	{"e2e-3", "End-to-end p99 at 20 MB/s, 12 partitions", 3, systemBaseline, e2eArgs},
	{"lagging", "4 consumers start 1 GiB behind", 1, systemKafka, consumeArgs + " --partitions 4 --consumers 4"},
	{"fan-out", "10 consumers read the same 1 GiB", 1, systemKafka, consumeArgs + " --partitions 1 --consumers 10"},
	{"java-produce", "kafka-producer-perf-test, 12 partitions", 1, systemKafka, producerTool},
	{"java-consume", "kafka-consumer-perf-test, 12 partitions", 1, systemKafka, consumerTool},
	{"small-3", "Produce 1 KiB batches, 100 partitions", 3, systemBaseline, smallArgs},
	{"typical-1", "Produce 16 KiB batches, 100 partitions", 1, systemBaseline, typicalArgs},
	{"typical-3", "Produce 16 KiB batches, 100 partitions", 3, systemBaseline, typicalArgs},
}

func (l peerLoad) isLatency() bool { return l.args == e2eArgs }
func (l peerLoad) isTool() bool    { return l.args == producerTool || l.args == consumerTool }

func (l peerLoad) unit() string {
	if l.isLatency() {
		return "ms"
	}
	return "MB/s"
}

func (l peerLoad) hasLongRun(system string) bool {
	return *peerLong > 0 && !l.isTool() && (system == systemHighwater || system == l.comparator)
}

// TestPeers produces the published comparison; see docs/benchmarks/README.md.
func TestPeers(t *testing.T) {
	selected, err := regexp.Compile(*peerLoadNames)
	if err != nil || !slices.ContainsFunc(peerLoads, func(l peerLoad) bool { return selected.MatchString(l.name) }) {
		t.Fatalf("-loads %q matches no load: see docs/benchmarks/README.md for their names", *peerLoadNames)
	}
	systems := strings.Split(*peerSystems, ",")
	for _, system := range systems {
		if !slices.Contains(allSystems, system) {
			t.Fatalf("-systems: %q is not one of %v", system, allSystems)
		}
	}
	out := cmp.Or(*peerOut, process.OutputDir(t, "peers"))
	results := readPeerResults(t, out)
	for _, nodes := range []int{1, 3} {
		for _, system := range systems {
			loads := slices.DeleteFunc(slices.Clone(peerLoads), func(l peerLoad) bool {
				return l.nodes != nodes || !selected.MatchString(l.name) || *peerRuns < 1 && !l.hasLongRun(system) ||
					system == systemBaseline && (*peerBaseline == "" || l.comparator != system)
			})
			if len(loads) > 0 {
				t.Run(fmt.Sprint(system, "-", nodes), func(t *testing.T) { measurePeer(t, system, loads, results) })
				results.write(t, out)
			}
		}
	}
	for line := range strings.Lines(results.table()) {
		fmt.Print("compare: ", line)
	}
}

// measurePeer runs loads, which have the same number of nodes, on one cluster.
func measurePeer(t *testing.T, system string, loads []peerLoad, results peerResults) {
	c := startPeer(t, system, loads[0].nodes)
	for _, l := range loads {
		var runs []float64
		peak := peakMemory(t, c.Cluster, func() {
			for range *peerRuns {
				runs = append(runs, c.run(t, l, *peerWindow, false))
			}
		})
		if len(runs) > 0 {
			results.add(peerResult{Load: l.name, System: system, Runs: runs, PeakRSS: peak})
		}
		if l.hasLongRun(system) {
			peak = peakMemory(t, c.Cluster, func() { runs = []float64{c.run(t, l, *peerLong, true)} })
			results.add(peerResult{Load: l.name, System: system, Long: peerLong.Seconds(), Runs: runs, PeakRSS: peak})
		}
	}
}

// peakMemory returns the highest resident size of any one broker during f, in bytes.
func peakMemory(t *testing.T, c *target.Cluster, f func()) (most int64) {
	for _, n := range c.Nodes {
		// This resets VmHWM; see proc(5).
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", n.PID()), []byte("5"), 0); err != nil {
			t.Fatal(err)
		}
	}
	f()
	for _, n := range c.Nodes {
		_, peak := process.Memory(t, n.PID())
		most = max(most, peak)
	}
	return most
}

// peerCluster is a cluster with the topics that earlier runs have left on it.
type peerCluster struct {
	*target.Cluster
	runs map[string]int // by peerLoad.args
}

func startPeer(t *testing.T, system string, nodes int) peerCluster {
	c := peerCluster{runs: map[string]int{}}
	switch system {
	case systemHighwater:
		c.Cluster = target.Highwater(t, highwater, nodes, strings.Fields(*peerSettings)...)
	case systemBaseline:
		c.Cluster = target.Highwater(t, *peerBaseline, nodes)
	case systemKafka:
		c.Cluster = target.Kafka(t, nodes, "group.initial.rebalance.delay.ms=0")
	case systemKafkaFlush:
		c.Cluster = target.Kafka(t, nodes, "group.initial.rebalance.delay.ms=0", "log.flush.interval.messages=1")
	}
	if c.IsKafka && *peerWarmUp > 0 {
		// Small requests, with consumers, reach the JVM's compilation thresholds soonest.
		runBench(t, c.Cluster, fmt.Sprintf("e2e --batch-size 1KiB --partitions 12 --connections 6 --consumers 3 "+
			"--in-flight 5 --rate %dKB", 6000/nodes/nodes), time.Duration(nodes)**peerWarmUp)
	}
	return c
}

// run returns the figure of one run. A short consumer run reads new data once; a long one rereads it for the window.
func (c peerCluster) run(t *testing.T, l peerLoad, window time.Duration, long bool) float64 {
	if c.IsKafka || len(c.runs) == 0 {
		syscall.Sync() // so that this run does not pay for earlier writes
	}
	if l.isTool() {
		return c.runTool(t, l.args)
	}
	args := l.args
	if long && strings.HasPrefix(args, consumeArgs) {
		args += " --from memory"
		if c.runs[l.args] > 0 {
			args += " --existing"
			c.runs[l.args]--
		}
	}
	c.runs[l.args]++
	report := runBench(t, c.Cluster, fmt.Sprintf("%s --topic %s-%d", args, l.name, c.runs[l.args]), window)
	if l.isLatency() {
		return report.Latency.P99 / 1e3
	}
	return report.Rate / 1e6
}

// benchReport is part of the output of `highwater bench`.
type benchReport struct {
	Rate    float64                    `json:"bytes_per_s"`
	Latency struct{ P50, P99 float64 } `json:"latency_us"`
}

// runBench runs `highwater bench` with a replica on every node, and keeps the topic.
func runBench(t *testing.T, c *target.Cluster, args string, window time.Duration) benchReport {
	t.Helper()
	return runBenchAfter(t, c, args, time.Second, window)
}

// runBenchAfter is runBench with the given warm-up.
func runBenchAfter(t *testing.T, c *target.Cluster, args string, warmup, window time.Duration) (report benchReport) {
	t.Helper()
	r := process.Run(t, warmup+window+5*time.Minute, highwater, append(strings.Fields("bench "+args),
		"-b", c.Bootstrap(), "-r", strconv.Itoa(len(c.Nodes)), "--data", t.TempDir(), "--limits-for", "0", "--keep",
		"--warmup", warmup.String(), "--duration", window.String(), "--output", "json")...)
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil || r.Code != 0 {
		t.Fatalf("bench %s: exit code %d, %v\n%s", args, r.Code, err, r.Stderr)
	}
	return report
}

// runTool runs one of Kafka's performance tools with its default client settings, and returns MB/s.
func (c peerCluster) runTool(t *testing.T, class string) float64 {
	const topic, records, size = "java", "300000", 1000
	args := []string{"--bootstrap-server", c.Bootstrap(), "--topic", topic, "--num-records", records}
	rate := `(?m), 3\d{5}, .*, ([\d.]+)$` // fetch.nMsg.sec, which leaves out joining the group
	if class == producerTool {
		args = append(args, "--record-size", strconv.Itoa(size), "--throughput", "-1")
		rate = records + ` records sent, ([\d.]+) records/sec`
	}
	switch {
	case c.runs[producerTool] > 0:
	case class == consumerTool:
		c.runTool(t, producerTool)
	default:
		if _, err := kadm.NewClient(c.Client(t)).CreateTopic(t.Context(), 12, -1, nil, topic); err != nil {
			t.Fatal(err)
		}
	}
	c.runs[class]++
	r := process.RunCommand(t, 5*time.Minute, kafka.Tool(t, class, args...))
	match := regexp.MustCompile(rate).FindStringSubmatch(r.Stdout)
	if match == nil || r.Code != 0 {
		t.Fatalf("%s did not report %s records: exit code %d\n%s%s", class, records, r.Code, r.Stdout, r.Stderr)
	}
	perSecond, err := strconv.ParseFloat(match[1], 64)
	if err != nil {
		t.Fatal(err)
	}
	return perSecond * size / 1e6
}
