package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func TestParseQuorum(t *testing.T) {
	c, err := Load("", nil,
		[]Setting{{Key: Listeners, Value: ":9092"}, {Key: Quorum, Value: "3@[::1]:9095, 1@a:9093,2@b:09094"}})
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
	if alone, err := Load("", nil, nil); err != nil || alone.Quorum != nil {
		t.Errorf("without a list: %+v, %v", alone.Quorum, err)
	}
}

func TestParseQuorum_Errors(t *testing.T) {
	for list, want := range map[string]string{
		"2@a:1,3@b:1":    "defaults to 127.0.0.1:9092, which other hosts cannot reach",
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

func TestPeerAddresses(t *testing.T) {
	for _, tc := range []struct{ node, listeners, advertised, wantListen, wantAdvertised string }{
		{"2", ":9092", "", "b:9094", "b:9094"},
		{"2", ":9092,CONTROLLER://:7", "", ":7", "b:9094"},
		{"4", "d:9092", "", "d:9093", "d:9093"},
		{"4", "CONTROLLER://e:7, d:9092", "", "e:7", "e:7"},
		{"4", ":9092", "d:9092,CONTROLLER://nat:8", ":9093", "nat:8"},
	} {
		c, err := Load("", nil, []Setting{
			{Key: NodeID, Value: tc.node}, {Key: Quorum, Value: "1@a:9093,2@b:9094"},
			{Key: Listeners, Value: tc.listeners}, {Key: Advertised, Value: tc.advertised},
		})
		if err != nil {
			t.Fatal(err)
		}
		listen, advertised := c.PeerAddresses()
		if listen.String() != tc.wantListen || advertised.String() != tc.wantAdvertised || len(c.Listen) != 1 {
			t.Errorf("%+v: got %s, advertised as %s, and client listeners %v", tc, listen, advertised, c.Listen)
		}
	}
}

func TestPeerAddresses_InternalListener(t *testing.T) {
	const base = "node.id=2;controller.quorum.voters=1@c:9093;listener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT;"
	for _, tc := range []struct{ text, listen, message string }{
		{"listeners=A://a:1,B://b:2", "a:9093", "[] <nil>"},
		{"listeners=A://a:1,B://b:2;inter.broker.listener.name=b", "b:9093", "[] <nil>"},
		{"listeners=A://a:1,PLAINTEXT://p:2", "p:9093", "[] <nil>"},
		{"listeners=A://a:1,PLAINTEXT://localhost:2", "a:9093", "[] <nil>"},
		{"listeners=A://a:1,PLAINTEXT://p:2;security.inter.broker.protocol=PLAINTEXT", "p:9093", "[] <nil>"},
		{"listeners=A://a:1,CONTROLLER://d:2;inter.broker.listener.name=A", "d:2", "no effect"},
		{"listeners=A://:9093,B://:9092;inter.broker.listener.name=B", ":0", "arbitrary port"},
		{"listeners=A://a:1;inter.broker.listener.name=B", "a:9093", "no listener named B"},
	} {
		c, err := loadLines(t, base+tc.text)
		listen, _ := c.PeerAddresses()
		if got := fmt.Sprint(c.Warnings, err); listen.String() != tc.listen || !strings.Contains(got, tc.message) {
			t.Errorf("%+v: got %s and %s", tc, listen, got)
		}
	}
}
