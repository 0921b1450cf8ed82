package main

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// testClusterCommands runs the cluster commands against a two-broker cluster with bootstrap address b.
func testClusterCommands(t *testing.T, b string) {
	t.Helper()
	must := func(code int, want string, args ...string) (stdout string) {
		t.Helper()
		got, stdout, stderr := runCommand(append(args, "-b", b)...)
		if got != code || !strings.Contains(stdout+stderr, want) {
			t.Errorf("%s: exit %d, %q, %q; want exit %d and %q",
				strings.Join(args, " "), got, stdout, stderr, code, want)
		}
		return stdout
	}
	must(cli.ExitFinding, finding.NoSpareVoter.ID, "cluster", "status")
	must(cli.ExitOK, "BROKER", "cluster", "describe")
	must(cli.ExitOK, "CAUGHT UP", "cluster", "quorum")
	must(cli.ExitOK, "node 2 is already a voter", "cluster", "add-voter", "2")
	must(cli.ExitError, "not among the observers", "cluster", "add-voter", "9")
	must(cli.ExitError, "is still running", "cluster", "unregister-broker", "2")
	must(cli.ExitUsage, "not a valid node ID", "cluster", "remove-voter", "two")
	must(cli.ExitFinding, finding.RestartLosesQuorum.ID, "cluster", "status", "--restart", "2", "--wait", "3s")
	must(cli.ExitUsage, "no broker 9", "cluster", "status", "--restart", "9", "--wait", "1h")
	testReassignCommands(must)
	testRebalance(t, must)
	must(cli.ExitOK, "leave 1 voter(s)", "cluster", "remove-voter", "2", "--dry-run")
	must(cli.ExitOK, "no longer a voter", "cluster", "remove-voter", "2")
	must(cli.ExitError, "not among the voters", "cluster", "remove-voter", "2")
	must(cli.ExitError, "only voter", "cluster", "remove-voter", "1")
	must(cli.ExitOK, "node 2 is now a voter", "cluster", "add-voter", "2")
	var f admin.Cluster
	text := must(cli.ExitFinding, "", "cluster", "status", "--output", "json")
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		t.Fatal(err)
	}
	if len(f.Brokers) != 2 || len(f.Quorum.Voters()) != 2 || f.Quorum.Leader < 1 || len(f.Findings) != 1 ||
		f.Findings[0].ID != finding.NoSpareVoter.ID {
		t.Errorf("%+v", f)
	}
}
