package verify

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/internal/embedded"
)

func TestReport_GroupsOutagesByCause(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	r := &Report{
		Verdict: Pass, Began: at(0), Ended: at(100), Topics: []Topic{{}},
		Brokers:    []Broker{{ID: 1, Address: "b1:9092"}},
		Operations: []Operation{{Kind: Read, Target: "0"}}, FirstLeaders: map[string]int32{"0": 1},
		Totals: Totals{BrokerFaults: 1},
		Events: []Event{
			{Kind: Unreachable, Broker: 1, From: at(10), To: at(20)},
			{Kind: Unresponsive, Broker: 4, From: at(10), To: at(15)},
			{Kind: LeaderChange, Broker: 2, Target: "0", From: at(13), To: at(13)},
			{Kind: OutOfSync, Broker: 1, From: at(13), To: at(25)},
			{Kind: LeaderChange, Broker: 1, Target: "0", From: at(50), To: at(50)},
			{Kind: OutOfSync, Broker: 3, From: at(90), To: at(100), Unfinished: true},
		},
		Outages: []Outage{
			{From: at(1), To: at(2)}, {From: at(9), To: at(14)}, {From: at(23), To: at(24)}, {From: at(49), To: at(50)},
			{From: at(60), To: at(61)}, {From: at(70), To: at(71), Errors: []string{"NOT_COORDINATOR"}},
		},
	}
	r.groupOutages()
	var got []string
	for _, c := range r.Causes {
		got = append(got, fmt.Sprint(c.Description, ": ", c.LeaderChanges, c.Outages))
	}
	want := []string{
		"broker 1 unreachable for 10.0 s, broker 4 unresponsive for 5.0 s: 1 2",
		"leaders changed: 1 1", "broker 3 out of sync until the end: 0 0",
		"slow responses, no fault seen: 0 2", "errors, no fault seen: 0 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the causes, their leader changes and their outages are %q, want %q", got, want)
	}
	expectOnPage(t, r, "<h1>pass</h1>", "b1:9092", "broker 2 leads", "2 change(s)", "<b>broker 1 unreachable")
	r.Totals = Totals{}
	expectOnPage(t, r, "<h1>pass, no fault seen</h1>", "No fault was seen")
}

func expectOnPage(t *testing.T, r *Report, texts ...string) {
	t.Helper()
	var page strings.Builder
	embedded.Must(t, r.WritePage(&page))
	for _, text := range texts {
		if !strings.Contains(page.String(), text) {
			t.Errorf("the page lacks %q", text)
		}
	}
}
