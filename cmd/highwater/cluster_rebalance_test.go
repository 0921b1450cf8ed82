package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
)

// testRebalance exercises cluster rebalance on a two-broker cluster.
func testRebalance(t *testing.T, must func(code int, want string, args ...string) string) {
	run := func(code int, want, command string) string { return must(code, want, strings.Fields(command)...) }
	save := func(plan string) string {
		file := filepath.Join(t.TempDir(), "plan.json")
		if err := os.WriteFile(file, []byte(plan), 0o600); err != nil {
			t.Fatal(err)
		}
		return "cluster rebalance --execute --timeout 2s --plan " + file
	}
	run(cli.ExitOK, "created", "topic create uneven --partitions 20 --replication-factor 1")
	run(cli.ExitOK, "accepted", "cluster reassign uneven=1 --wait 1m")
	run(cli.ExitOK, "Nothing was changed", "cluster rebalance")
	saved := save(run(cli.ExitOK, `"uneven"`, "cluster rebalance --output json"))
	run(cli.ExitOK, "rebalance complete", saved)
	run(cli.ExitOK, "rebalance complete", saved) // every move is done
	run(cli.ExitOK, "\n0 move(s)", "cluster rebalance")
	if text := run(cli.ExitOK, "[2]", "topic describe uneven"); strings.Contains(text, "throttled") {
		t.Errorf("a throttle is left:\n%s", text)
	}
	run(cli.ExitError, "out of date",
		save(`{"version":1,"partitions":[{"topic":"uneven","partition":0,"from":[1,2],"replicas":[2,1]}]}`))
	run(cli.ExitUsage, "at least one replica",
		save(`{"version":1,"partitions":[{"topic":"uneven","partition":0,"replicas":[]}]}`))
	run(cli.ExitUsage, "do not apply to --plan", saved+" --exclude 1")
	run(cli.ExitUsage, "--tolerance must be", "cluster rebalance --tolerance 0.1")
	run(cli.ExitError, "no broker 9", "cluster rebalance --exclude 9")
	run(cli.ExitOK, "canceled 0", "cluster rebalance --cancel")
	run(cli.ExitOK, "deleted", "topic delete uneven")
}
