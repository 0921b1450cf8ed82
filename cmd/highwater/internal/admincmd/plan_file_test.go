package admincmd

import (
	"strings"
	"testing"
)

func TestParsePlan_NamesEachMistake(t *testing.T) {
	const entry = `{"topic":"t","partition":1,"replicas":[3]}`
	plan := func(entries string) string { return `{"version":1,"partitions":[` + entries + `]}` }
	edited := func(from, to string) string { return plan(strings.Replace(entry, from, to, 1)) }
	for text, want := range map[string]string{
		"":                                  "invalid JSON",
		"{}":                                `"version" is missing`,
		`{"version":1}`:                     `"partitions" is missing`,
		`{"version":2,"partitions":[]}`:     "version 2",
		edited("partition", "partition_id"): `"partitions/0/partition_id" is unknown`,
		edited(`"partition":1,`, ""):        `"partitions/0/partition" is missing`,
		edited("[3]", "null"):               `"partitions/0/replicas" is missing`,
		edited("[3]", "[3,null]"):           `"partitions/0/replicas/1" is null`,
		edited("[3]", "[]"):                 "at least one replica",
		edited("[3]", `[3],"log_dirs":[]`):  "as many log_dirs",
		plan(entry + "," + entry):           "must appear once",
	} {
		if _, _, err := parsePlan([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
	if p, _, err := parsePlan([]byte(plan(entry))); err != nil || p.Moves[0].String() != "t-1" {
		t.Errorf("got %v, %v", p, err)
	}
}
