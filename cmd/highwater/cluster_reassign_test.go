package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

// testReassignCommands exercises reassign, drain and elect on a two-broker cluster, including their errors.
func testReassignCommands(must func(code int, want string, args ...string) string) {
	reassign := func(code int, want string, args ...string) {
		must(code, want, append([]string{"cluster", "reassign"}, args...)...)
	}
	must(cli.ExitOK, "created", "topic", "create", "moved", "--partitions", "2", "--replication-factor", "1")
	reassign(cli.ExitOK, "no reassignments in progress", "--list")
	reassign(cli.ExitOK, "accepted for 2 partition(s)", "moved=1", "--wait", "1m")
	reassign(cli.ExitOK, "1 partition(s)", "moved:1=2", "--wait", "1m")
	reassign(cli.ExitUsage, "nothing to move")
	reassign(cli.ExitUsage, "only one of", "moved=1", "--list")
	reassign(cli.ExitUsage, "is not TOPIC=NODE", "moved")
	reassign(cli.ExitError, "does not exist", "other=1")
	reassign(cli.ExitError, "has no partition 7", "moved:7=1")
	reassign(cli.ExitError, "broker 9, which is not registered", "moved:1=2,9")
	reassign(cli.ExitError, "names broker 2 twice", "moved:1=2,2")
	reassign(cli.ExitOK, "0 partition(s)", "--cancel")
	must(cli.ExitError, "no broker 9", "cluster", "drain", "9")
	var plan admin.ReassignmentPlan
	text := must(cli.ExitOK, "", "cluster", "drain", "2", "--plan", "--output", "json")
	if err := json.Unmarshal([]byte(text), &plan); err != nil ||
		!slices.ContainsFunc(plan.Partitions, func(s admin.Assignment) bool {
			return s.String() == "moved-1"
		}) {
		panic(fmt.Sprint(err, plan))
	}
	must(cli.ExitOK, "NEW REPLICAS", "cluster", "drain", "2", "--plan")
	must(cli.ExitOK, "reassignment accepted", "cluster", "drain", "2", "--wait", "1m")
	must(cli.ExitOK, "created", "topic", "create", "later", "--partitions", "8", "--replication-factor", "1")
	must(cli.ExitOK, "broker 2 hosts no partitions", "cluster", "drain", "2", "--plan")
	must(cli.ExitOK, "deleted", "topic", "delete", "later")
	const undo = "cluster config unset cordoned.log.dirs --broker 2"
	must(cli.ExitFinding, undo, "cluster", "status")
	must(cli.ExitOK, "", strings.Fields(undo)...)
	must(cli.ExitOK, undo, "cluster", "rebalance", "--exclude", "2", "--execute")
	reassign(cli.ExitError, "cordoned", "moved=1,2")
	must(cli.ExitOK, "", strings.Fields(undo)...)
	reassign(cli.ExitOK, "reassignment accepted", "moved=1,2", "--wait", "1m")
	must(cli.ExitError, "a replica on every other live broker", "cluster", "drain", "2")
	must(cli.ExitOK, "led by its preferred replica", "cluster", "elect", "moved")
	must(cli.ExitOK, "led by its preferred replica", "cluster", "elect")
	must(cli.ExitUsage, "neither TOPIC", "cluster", "elect", "moved:x")
	must(cli.ExitUsage, "explicit topics or partitions", "cluster", "elect", "--unclean-leader", "1")
	must(cli.ExitError, "has all committed records", "cluster", "elect", "moved:0", "--unclean-leader", "1")
	if out := must(cli.ExitOK, "moved", "topic", "describe", "moved"); !strings.Contains(out, "[1 2]") ||
		!strings.Contains(out, "[2 1]") {
		panic(out)
	}
	must(cli.ExitOK, "deleted", "topic", "delete", "moved")
}
