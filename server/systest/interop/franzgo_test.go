package interop

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/cache"
)

func init() {
	register(
		scenario{name: "franz-go suite: clients", exclusive: true, run: func(e *env) {
			// BrokerMaxReadBytes needs a 5 MB batch. BrokerTooOld skips itself
			// if Produce v2 is advertised, as it is by Kafka.
			out := franzGoSuite(e, "Client|Consume|Issue|Pause|Partition|Ping|Poll|Pooling|Group|848",
				"ETL|Share|BrokerMaxReadBytes|BrokerTooOld")
			e.match(out, 2, `^--- PASS: Test(GroupSimple|848RegexBrokerResolves) `)
		}},
		scenario{name: "franz-go suite: groups", run: func(e *env) {
			out := franzGoSuite(e, "^TestGroupETL$", "^$")
			e.match(out, 6, `--- PASS: TestGroupETL/`)
			e.match(out, 3, `--- PASS: TestGroupETL/.*/848`)
		}},
	)
}

// franzGoSuite runs franz-go's own tests, none of which may skip itself, and returns their output.
func franzGoSuite(e *env, run, skip string) string {
	dir := cache.Dir(e, "franz-go-suite", contents(e, "testdata/go/go.mod"), func(dir string) {
		cache.Run(e, "testdata/go", "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", dir,
			"github.com/twmb/franz-go/pkg/kgo")
	})
	cmd := exec.Command(dir+"/kgo.test", "-test.v", "-test.parallel=8", "-test.run", run, "-test.skip", skip)
	records := 100_000
	if testing.Short() {
		records = 10_000
	}
	cmd.Env = append([]string{"KGO_LOG_LEVEL=none", fmt.Sprint("KGO_TEST_RECORDS=", records)}, os.Environ()...)
	cmd.Env = append(cmd.Env, "KGO_SEEDS="+e.cluster.Bootstrap(), fmt.Sprint("KGO_TEST_RF=", len(e.cluster.Nodes)))
	out := e.run(cmd)
	e.match(out, 0, "--- SKIP")
	return out
}
