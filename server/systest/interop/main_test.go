package interop

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

var (
	clusterSizes = flag.String("brokers", testsize.Pick("3", "3", "1,3"), "comma-separated numbers of brokers")
	rowPattern   = flag.String("only", "", "regular expression that selects rows")
	onKafka      = flag.Bool("kafka", false, "replace the shared cluster with Apache Kafka")
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) {
	if _, set := os.LookupEnv("JAVA_TOOL_OPTIONS"); !set { // short-lived processes start faster with these
		os.Setenv("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC")
	}
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.CI}.Run())
}

// scenario is a row of the table. Scenarios run in parallel, once for each cluster size.
type scenario struct {
	name string
	run  func(*env)
	// long runs the scenario only at the nightly size.
	long bool
	// exclusive runs the scenario on its own, because it has timeouts that a busy machine would exceed.
	exclusive bool
}

var scenarios []scenario

func register(s ...scenario) { scenarios = append(scenarios, s...) }

// startCluster starts Highwater, or Apache Kafka if the scenarios themselves are being checked.
func startCluster(t *testing.T, brokers int, properties ...string) *target.Cluster {
	if *onKafka {
		return target.Kafka(t, brokers, properties...)
	}
	return target.Highwater(t, highwater, brokers, properties...)
}

func TestInterop(t *testing.T) {
	only, err := regexp.Compile(*rowPattern)
	if err != nil {
		t.Fatal(err)
	}
	selected := slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool {
		return !only.MatchString(s.name) || s.long && !testsize.AtLeast(testsize.Nightly)
	})
	if len(selected) == 0 {
		t.Fatalf("no scenario matches %q", only)
	}
	slices.SortFunc(selected, func(a, b scenario) int { return cmp.Compare(a.name, b.name) })
	header, rows := "", make([]string, len(selected))
	for size := range strings.SplitSeq(*clusterSizes, ",") {
		brokers, err := strconv.Atoi(size)
		if err != nil || brokers < 1 {
			t.Fatalf("%q is not a number of brokers", size)
		}
		header += fmt.Sprintf("  %-10s", "brokers="+size)
		t.Run(size, func(t *testing.T) {
			cluster := startCluster(t, brokers, "log.cleaner.backoff.ms=500")
			for i, s := range selected {
				t.Run(s.name, func(t *testing.T) {
					if !s.exclusive {
						t.Parallel()
					}
					begun := time.Now()
					t.Cleanup(func() {
						rows[i] += fmt.Sprintf("  %-4s %4.0fs", outcome(t), time.Since(begun).Seconds())
					})
					s.run(newEnv(t, cluster, s.name))
				})
			}
		})
	}
	fmt.Printf("interop: %-36s%s\n", "", header)
	for i, s := range selected {
		fmt.Printf("interop: %-36s%s\n", s.name, rows[i])
	}
}

func outcome(t *testing.T) string {
	switch {
	case t.Failed():
		return "FAIL"
	case t.Skipped():
		return "skip"
	}
	return "ok"
}
