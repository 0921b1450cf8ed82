package canary

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
)

// parseView reads brokers such as "1 2a -3", with a rack as a letter and a minus if fenced, and partitions such as
// "123 231".
func parseView(brokers, partitions string) *view {
	v := &view{}
	for _, text := range strings.Fields(brokers) {
		text, fenced := strings.CutPrefix(text, "-")
		v.brokers = append(v.brokers, admin.Broker{Node: int32(text[0] - '0'), Rack: text[1:], Fenced: fenced})
	}
	if partitions != "" {
		v.topic = &logs.Topic{}
	}
	for _, text := range strings.Fields(partitions) {
		var p logs.Partition
		for _, digit := range text {
			p.Replicas = append(p.Replicas, digit-'0')
		}
		p.Leader = p.Replicas[0]
		v.topic.Partitions = append(v.topic.Partitions, p)
	}
	return v
}

func TestPlanner(t *testing.T) {
	type step struct {
		minute                    int
		brokers, partitions, want string
	}
	cordons := map[string][]int32{"cordoned": {3}}
	for name, steps := range map[string][]step{
		"new":    {{0, "1 2 -3 4", "", "create [[1 2 4] [2 4 1] [4 1 2]]"}},
		"racks":  {{0, "1a 2a 3b 4c", "", "create [[1 3 4] [2 3 4] [3 4 1] [4 1 3]]"}},
		"no one": {{0, "-1", "", ""}},
		"restart": {
			{0, "1 2 3", "123 231 312", ""}, {1, "1 -2 3", "123 231 312", ""}, {60, "1 2 3", "123 231 312", ""},
		},
		"joins":      {{0, "1 2 3 4", "123 231 312", "add [[4 1 2]]"}},
		"joins late": {{0, "1 -2 -3 4", "123 231 312", ""}},
		"grows":      {{0, "1 2", "1", "create [[1 2] [2 1]]"}},
		"leaves":     {{0, "1 2 3", "123 231 312 412", "create [[1 2 3] [2 3 1] [3 1 2]]"}},
		"drained": {
			{0, "1 2 3 4", "123 231 312 412", ""}, {59, "1 2 3 4", "123 231 312 312", ""},
			{60, "1 2 3 4", "123 231 312 312", "add [[4 1 2]]"},
		},
		"drained and restarted": {
			{50, "1 2 3 4", "123 231 312 412", ""}, {60, "1 2 3 4", "123 231 312 312", ""},
			{61, "1 2 3 -4", "123 231 312 312", ""}, {62, "1 2 3 4", "123 231 312 312", "add [[4 1 2]]"},
		},
		"rebalanced": {
			{0, "1 2 3", "123 231 312", ""}, {9, "1 2 3", "123 231 132", ""},
			{10, "1 2 3", "123 231 132", "add [[3 1 2]]"},
		},
		"cordoned": {
			{0, "1 2 3", "", "create [[1 2] [2 1]]"}, {1, "1 2 3", "12 21", ""}, {600, "1 2 3", "12 21", ""},
		},
		"bounded": {{0, "1 2", "12 12 12 12", "create [[1 2] [2 1]]"}},
	} {
		var p planner
		for _, s := range steps {
			got := ""
			c := p.plan(parseView(s.brokers, s.partitions), cordons[name], time.Unix(int64(s.minute)*60, 0))
			if len(c.partitions) > 0 {
				got = fmt.Sprint(map[bool]string{true: "create ", false: "add "}[c.create], c.partitions)
			}
			if got != s.want {
				t.Errorf("%s, minute %d: got %q, want %q", name, s.minute, got, s.want)
			}
		}
	}
}

func TestResults_Alarms(t *testing.T) {
	r := newResults(settings{interval: time.Second, alarmAfter: 30 * time.Second}, slog.New(slog.DiscardHandler))
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	refused := errors.New("refused")
	r.recordView(parseView("1 2", "12"), at(0))
	r.recordProbe(&outcome{broker: 1, begun: at(0), total: time.Millisecond})
	r.recordProbe(&outcome{broker: 1, begun: at(1), total: 5 * time.Second, err: refused})
	r.recordConnection(2, refused, at(1))
	check := func(second int, want string) {
		t.Helper()
		var got []string
		for _, b := range r.report(at(second)).Brokers {
			got = append(got, fmt.Sprintf("%d/%d %q %t", b.Failed, b.Probes, b.Problem, b.Unprobed))
		}
		if text := strings.Join(got, ", "); text != want {
			t.Errorf("second %d: got %s, want %s", second, text, want)
		}
	}
	check(29, `5/6 "" false, 0/0 "" false`)
	check(31, `5/6 "failing for 30s: refused" false, 0/0 "failing for 30s: refused" true`)
	r.recordView(parseView("1 -2", "12"), at(32))
	r.recordProbe(&outcome{broker: 1, begun: at(32)})
	check(33, `5/7 "" false, 0/0 "" false`)
	check(330, `0/1 "" false, 0/0 "" false`)
}
