package config

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestParseQuorum(t *testing.T) {
	c, err := Load("", nil,
		[]Setting{{Key: NodeID, Value: "2"}, {Key: Quorum, Value: "3@[::1]:9095, 1@a:9093,2@b:09094"}})
	if err != nil {
		t.Fatal(err)
	}
	want := []event.Voter{
		{VoterID: event.VoterID{Node: 1}, Address: "a:9093"}, {VoterID: event.VoterID{Node: 2}, Address: "b:9094"},
		{VoterID: event.VoterID{Node: 3}, Address: "[::1]:9095"},
	}
	if !slices.Equal(c.Quorum, want) {
		t.Errorf("got %+v", c.Quorum)
	}
	if own, ok := c.LocalVoter(); !ok || own != want[1] {
		t.Errorf("got local voter %+v", own)
	}
	if alone, err := Load("", nil, nil); err != nil || alone.Quorum != nil {
		t.Errorf("without a list: %+v, %v", alone.Quorum, err)
	}
}

func TestParseQuorum_Errors(t *testing.T) {
	for list, want := range map[string]string{
		"2@a:1,3@b:1":    "lists brokers 2, 3, but this is broker 1",
		"1@a:1,1@b:1":    "broker 1 is listed twice",
		"1@a:1,2@a:1":    "brokers 1 and 2 have the same address a:1",
		"1@a:0":          `invalid port "0"`,
		"1@a:65536":      "1 to 65535",
		"1@a:x":          `invalid port "x"`,
		"1@a":            "not ID@HOST:PORT",
		"1@:9093":        "wildcard host",
		"1@0.0.0.0:9093": "wildcard host",
		"a:9093":         "such as 1@10.0.0.1:9093",
		"-1@a:9093":      "such as 1@10.0.0.1:9093",
		"1@a:1,":         "such as 1@10.0.0.1:9093",
	} {
		if _, err := Load("", nil, []Setting{{Key: Quorum, Value: list, Where: "--quorum"}}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", list, err, want)
		}
	}
}
