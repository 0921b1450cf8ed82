package interop

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/coretest/testsize"
	"github.com/highwater-log/highwater/server/systest/harness/cache"
	"github.com/highwater-log/highwater/server/systest/harness/process"
)

func init() {
	register(
		scenario{name: "franz-go suite: clients", exclusive: true, run: func(e *env) {
			// BrokerMaxReadBytes needs a 5 MB batch. BrokerTooOld skips itself
			// if Produce v2 is advertised, as it is by Kafka.
			out := franzGoSuite(e, "Client|Consume|Issue|Pause|Partition|Ping|Poll|Pooling|Group|848",
				"ETL|Share|BrokerMaxReadBytes|BrokerTooOld|848RegexBrokerResolves")
			e.match(out, 1, `^--- PASS: TestGroupSimple `)
			e.match(franzGoRegexTest(e), 1, `^--- PASS: Test848RegexBrokerResolves `)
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
	out := e.run(franzGoCommand(e, run, skip))
	e.match(out, 0, "--- SKIP")
	return out
}

// franzGoRegexTest runs Test848RegexBrokerResolves and returns its output. In franz-go 1.22.2, that test counts
// __consumer_offsets as one of its two topics, and then fails early if the other one's record has not arrived yet.
// Only that failure is repeated: a record that is really missing takes the test's timeout of 30 seconds.
func franzGoRegexTest(e *env) string {
	for attempt := 1; ; attempt++ {
		r := process.RunCommand(e, 3*timeout, franzGoCommand(e, "^Test848RegexBrokerResolves$", "^$"))
		if r.Code == 0 {
			return r.Stdout
		}
		if !strings.Contains(r.Stdout, "did not consume from") || r.Took >= 30*time.Second || attempt == 10 {
			e.Fatalf("attempt %d: exit code %d\n%s\n%s", attempt, r.Code, tail(r.Stdout), tail(r.Stderr))
		}
	}
}

func franzGoCommand(e *env, run, skip string) *exec.Cmd {
	dir := cache.Dir(e, "franz-go-suite", contents(e, "testdata/go/go.mod"), func(dir string) {
		cache.Run(e, "testdata/go", "go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", dir,
			"github.com/twmb/franz-go/pkg/kgo")
	})
	cmd := exec.Command(dir+"/kgo.test", "-test.v", "-test.parallel=8", "-test.run", run, "-test.skip", skip)
	records := 100_000
	if !testsize.AtLeast(testsize.Nightly) {
		records = 10_000
	}
	cmd.Env = append([]string{"KGO_LOG_LEVEL=none", fmt.Sprint("KGO_TEST_RECORDS=", records)}, os.Environ()...)
	cmd.Env = append(cmd.Env, "KGO_SEEDS="+e.cluster.Bootstrap(), fmt.Sprint("KGO_TEST_RF=", len(e.cluster.Nodes)))
	return cmd
}
