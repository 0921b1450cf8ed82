package compare

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// highwater is the path of the binary under test.
var highwater string

func TestMain(m *testing.M) {
	process.RealCPUs = true
	os.Exit(process.Tests{M: m, Path: &highwater, Size: testsize.CI}.Run())
}

// setup describes the two clusters. Properties are key=value lines.
type setup struct {
	nodes            int
	properties       []string // for both
	kafka, highwater []string // for one side
}

// figure is a measurement. Its name includes the unit.
type figure struct {
	name  string
	value float64
}

// both runs load on a new cluster of each system, one at a time, and prints the figures that it returns.
func both(t *testing.T, s setup, load func(*testing.T, *target.Cluster) []figure) {
	var theirs, ours []figure
	t.Run("kafka", func(t *testing.T) {
		theirs = load(t, target.Kafka(t, s.nodes, slices.Concat(s.properties, s.kafka)...))
	})
	t.Run("highwater", func(t *testing.T) {
		ours = load(t, target.Highwater(t, highwater, s.nodes, slices.Concat(s.properties, s.highwater)...))
	})
	for _, f := range ours {
		fmt.Printf("compare: %s: Highwater %.2f", f.name, f.value)
		if i := slices.IndexFunc(theirs, func(k figure) bool { return k.name == f.name }); i >= 0 {
			fmt.Printf(", Kafka %.2f, ratio %.3g", theirs[i].value, f.value/theirs[i].value)
			theirs = slices.Delete(theirs, i, i+1)
		}
		fmt.Println()
	}
	for _, f := range theirs {
		fmt.Printf("compare: %s: Kafka %.2f\n", f.name, f.value)
	}
}

func TestRestart(t *testing.T) {
	both(t, setup{nodes: 1}, func(t *testing.T, c *target.Cluster) []figure {
		c.Nodes[0].Kill(t)
		return []figure{{"restart of an empty broker after SIGKILL, s", c.Nodes[0].Start(t).Seconds()}}
	})
}
