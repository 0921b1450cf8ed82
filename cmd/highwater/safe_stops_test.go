package main

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// stopSubjects matches the IDs of the findings about replicas, partitions, coordinators, tiering and the metadata log.
var stopSubjects = regexp.MustCompile(`^(replica|partition|coordinator|transaction|remote|metadata|no-controller)`)

// notStops has those of them during which the cluster still serves.
var notStops = []string{"partitions-under-replicated", "partitions-recovering"}

// declaredFindings returns the IDs that the brokers and `cluster status` can report.
func declaredFindings() map[string]bool {
	ids := map[string]bool{}
	for _, kind := range finding.All() {
		if !kind.Warning {
			ids[kind.ID] = true
		}
	}
	return ids
}

func TestGuide_GivesEverySafeStopAFindingAndACommand(t *testing.T) {
	guide, err := os.ReadFile("../../docs/operating/guide.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(guide), "\n## Safe stops\n")
	_, table, _ := strings.Cut(section, "|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	status, _, err := newRoot().Find([]string{"cluster", "status"})
	if err != nil {
		t.Fatal(err)
	}

	declared, listed := declaredFindings(), map[string]bool{}
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		id := strings.Trim(cells[3], " `")
		listed[id] = true
		if !declared[id] || !strings.Contains(status.Long, "  "+id+" ") {
			t.Errorf("%q is not a finding in the code and the help of cluster status", id)
		}
		commands := regexp.MustCompile("`highwater ([^`]+)`").FindAllStringSubmatch(cells[4], -1)
		if len(commands) == 0 {
			t.Errorf("no command leads out of:%s", cells[2])
		}
		for _, match := range commands {
			checkCommandExists(t, match[1])
		}
	}
	for _, id := range slices.Sorted(maps.Keys(declared)) {
		if stopSubjects.MatchString(id) && !listed[id] && !slices.Contains(notStops, id) {
			t.Errorf("the finding %s needs a row under Safe stops in the operations guide, or an entry in notStops", id)
		}
	}
}

func checkCommandExists(t *testing.T, line string) {
	t.Helper()
	cmd, arguments, err := newRoot().Find(strings.Fields(line))
	if err != nil || cmd.HasSubCommands() {
		t.Errorf("%q is not a command", line)
		return
	}
	for _, argument := range arguments {
		if name, isFlag := strings.CutPrefix(argument, "--"); isFlag && cmd.Flags().Lookup(name) == nil {
			t.Errorf("%q has no flag %s", line, argument)
		}
	}
}
