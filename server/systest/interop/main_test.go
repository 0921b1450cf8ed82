package interop

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) { os.Exit(process.MainIfSet("HIGHWATER_INTEROP", m, &highwater)) }

// scenario is a row of the table. Scenarios run in parallel, once for each cluster size.
type scenario struct {
	name string
	run  func(*env)
	// long leaves the scenario out of the short form.
	long bool
	// exclusive runs the scenario on its own, because it has timeouts that a busy machine would exceed.
	exclusive bool
}

var scenarios []scenario

func register(s ...scenario) { scenarios = append(scenarios, s...) }

// startCluster starts Highwater, or Apache Kafka if the scenarios themselves are being checked.
func startCluster(t *testing.T, brokers int, properties ...string) *target.Cluster {
	if os.Getenv("HIGHWATER_INTEROP_KAFKA") != "" {
		return target.Kafka(t, brokers, properties...)
	}
	return target.Highwater(t, highwater, brokers, properties...)
}

func TestInterop(t *testing.T) {
	if _, set := os.LookupEnv("JAVA_TOOL_OPTIONS"); !set { // short-lived processes start faster with these
		os.Setenv("JAVA_TOOL_OPTIONS", "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC") //nolint:usetesting // parallel test
	}
	only, err := regexp.Compile(os.Getenv("HIGHWATER_INTEROP_ONLY"))
	if err != nil {
		t.Fatal(err)
	}
	selected := slices.DeleteFunc(slices.Clone(scenarios), func(s scenario) bool {
		return !only.MatchString(s.name) || s.long && testing.Short()
	})
	if len(selected) == 0 {
		t.Fatalf("no scenario matches %q", only)
	}
	slices.SortFunc(selected, func(a, b scenario) int { return cmp.Compare(a.name, b.name) })
	header, rows := "", make([]string, len(selected))
	for size := range strings.FieldsSeq(os.Getenv("HIGHWATER_INTEROP")) {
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
