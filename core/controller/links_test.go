package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// parseLinks parses links such as "1>2", which means that broker 1 cannot reach broker 2.
func parseLinks(text string) (links []event.Link) {
	for l := range strings.FieldsSeq(text) {
		links = append(links, event.Link{From: event.NodeID(l[0] - '0'), To: event.NodeID(l[2] - '0')})
	}
	return links
}

func TestNewLinks_DemotesOneEndOfEachLink(t *testing.T) {
	for _, c := range []struct {
		name, broken string
		brokers      event.NodeID
		previous     []event.NodeID
		want         string
	}{
		{"none", "", 3, []event.NodeID{1}, "[]"},
		{"one way", "2>1", 3, nil, "[1]"},
		{"both ways", "1>2 2>1", 3, nil, "[2]"},
		{"second direction reported later", "1>2 2>1", 3, []event.NodeID{1}, "[1]"},
		{"one direction heals first", "1>2", 3, []event.NodeID{1}, "[1]"},
		{"inbound", "2>1 3>1", 3, nil, "[1]"},
		{"outbound", "1>2 1>3", 3, []event.NodeID{2}, "[1]"},
		{"two links", "1>2 3>4", 5, nil, "[4 2]"},
		{"too many", "1>2 2>3 3>1", 3, nil, "[]"},
	} {
		got := fmt.Sprint(NewLinks(cluster(c.brokers), parseLinks(c.broken), nil, c.previous).Demoted)
		if got != c.want {
			t.Errorf("%s: demoted %s, want %s", c.name, got, c.want)
		}
	}
}

// C-15. Broker 1 leads the replicas 1, 2 and 3. A state has the form "leader ISR ELR".
func TestAvoidBrokenLinks_PassesOverAStoppingBroker(t *testing.T) {
	for _, failure := range findReturnedLeaderships(t) {
		t.Error(failure)
	}
}

// findReturnedLeaderships demotes the leader 1 while the next replica, 2, is stopping.
func findReturnedLeaderships(t *testing.T) (failures []string) {
	inSync := replicatedCluster(t, "2")
	links := Links{Broken: parseLinks("1>3"), Demoted: []event.NodeID{1}}
	for want, im := range map[string]*metadata.Image{
		"3 [2 3] []": inSync,
		"1 [1 2] []": proposeISR(t, inSync, 1, 2),
	} {
		im = im.WithStopping([]event.NodeID{2})
		if got := formatLeadership(Draft(im, controller().AvoidBrokenLinks(im, links))); got != want {
			failures = append(failures, fmt.Sprintf("got %s, want %s", got, want))
		}
	}
	return failures
}

func TestAvoidBrokenLinks(t *testing.T) {
	inSync := replicatedCluster(t, "2")
	for _, c := range []struct {
		name    string
		im      *metadata.Image
		broken  string
		demoted event.NodeID
		want    string
	}{
		{"a follower is demoted", inSync, "1>2", 2, "1 [1 2 3] []"},
		{"the old leader can follow", inSync, "2>1 3>1", 1, "2 [1 2 3] []"},
		{"the old leader cannot follow", inSync, "1>2 2>1", 1, "2 [2 3] []"},
		{"from the ELR", proposeISR(t, inSync, 1), "2>1 3>1", 1, "2 [2] [1 3]"},
		{"not a replica that lacks records", proposeISR(t, inSync, 1, 3), "2>1", 1, "3 [1 3] []"},
		{"no other replica has all records", proposeISR(t, replicatedCluster(t, "1"), 1), "2>1 3>1", 1, "1 [1] []"},
		{"all replicas are required", replicatedCluster(t, "3"), "1>2 2>1", 2, "3 [1 2 3] []"},
		{"only a demoted replica can commit", applyEvents(t, inSync, "-3"), "2>1", 2, "2 [1 2] []"},
		{"no replica can commit", applyEvents(t, inSync, "-3"), "1>2 2>1", 1, "1 [1 2] []"},
	} {
		links := Links{Broken: parseLinks(c.broken), Demoted: []event.NodeID{c.demoted}}
		after := Draft(c.im, controller().AvoidBrokenLinks(c.im, links))
		if got := formatLeadership(after); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
		if len(controller().AvoidBrokenLinks(after, links))+len(controller().Rebalance(after, after, links, 1)) > 0 {
			t.Errorf("%s: the leadership moves again", c.name)
		}
	}
}
