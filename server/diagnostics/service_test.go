package diagnostics

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

func TestService_RejectsBadQueries(t *testing.T) {
	s := NewService(Sources{ // The only permission is WRITE on one topic, and no other source may be called.
		Allows: func(_ *event.Identity, op event.ACLOperation, _ event.ACLResource, name string) bool {
			return op == event.ACLWrite && name == "__canary"
		},
		HasTopic: func(string) bool { return true },
	})
	const report = `{"subject":"canary-report","report":{"topic":%q}}`
	want := map[string]event.Code{
		`{`:                                  event.CodeInvalidRequest,
		`{"subject":"cpu","window_ms":-1}`:   event.CodeInvalidRequest,
		`{"subject":"cpu","window_ms":1e9}`:  event.CodeInvalidRequest,
		`{"subject":"canary-report"}`:        event.CodeInvalidRequest,
		strings.Repeat(" ", 1<<20) + `{}`:    event.CodeInvalidRequest,
		fmt.Sprintf(report, "orders"):        event.CodeInvalidRequest,
		fmt.Sprintf(report, "__canary-west"): event.CodeTopicAuthorizationFailed,
		fmt.Sprintf(report, "__canary"):      event.CodeNone,
		`{"subject":"heap","node":2}`:        event.CodeClusterAuthorizationFailed,
	}
	for _, subject := range []Subject{
		SubjectClients, SubjectCanaries, SubjectProcess, SubjectConfig, SubjectMetrics, SubjectEvents,
		SubjectGoroutines, SubjectHeap, SubjectCPU, "future",
	} {
		want[fmt.Sprintf(`{"subject":%q}`, subject)] = event.CodeClusterAuthorizationFailed
	}
	for query, code := range want {
		if _, f := s.Answer(t.Context(), &event.Identity{Principal: "User:a"}, []byte(query)); f.Code != code {
			t.Errorf("%.60s: got %+v, want %s", query, f, code)
		}
	}
}

func TestService_BoundsLargeResults(t *testing.T) {
	s, now := NewService(Sources{}), time.Now()
	if !s.charge(resultBudget, now) || s.charge(smallResult+1, now) || !s.charge(smallResult, now) ||
		!s.charge(resultBudget, now.Add(2*budgetPeriod)) {
		t.Error("want one budget for each period, which small results do not need")
	}
}

func TestSummarizeClients(t *testing.T) {
	before := map[*Activity]counts{new(Activity): {}} // not authenticated yet
	for i, id := range []string{"a", "a", "b", strings.Repeat("\xff", 1000)} {
		a := &Activity{}
		a.Begin("User:u", "::1", "SSL")
		a.SetNames(id, "lib", "1")
		a.SetNames(id, "", "")
		a.ProducedBytes.Store(100)
		before[a] = a.read()
		a.ProducedBytes.Add(uint64(40 - 10*i))
		a.Requests.Add(2)
	}
	got, _ := json.Marshal(summarizeClients(before, 2*time.Second, &ClientFilter{Limit: 1}))
	const want = `{"clients":[{"principal":"User:u","client_id":"a","software":"lib","software_version":"1",` +
		`"host":"::1","listener":"SSL","connections":2,"age_seconds":0,"requests_per_second":2,` +
		`"produced_bytes_per_second":35,"fetched_bytes_per_second":0}],"connections":4,"omitted_clients":2}`
	if text := regexp.MustCompile(`"age_seconds":\d+`).ReplaceAllString(string(got), `"age_seconds":0`); text != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestCanaryTable(t *testing.T) {
	var table canaryTable
	now := time.Now()
	exists := func(topic string) bool { return topic == "0" }
	for i := range maxCanaries + 1 {
		if err := table.put(now, &CanaryReport{Topic: fmt.Sprint(i)}, exists); (err != nil) != (i == maxCanaries) {
			t.Errorf("report %d: %v", i, err)
		}
	}
	for _, step := range []struct {
		age  time.Duration
		want int
	}{{CanarySilentAfter, maxCanaries}, {reportLifetime, 1}, {reportLifetime + 1, 0}} {
		if got := len(table.list(now.Add(step.age), exists)); got != step.want {
			t.Errorf("got %d reports after %s, want %d", got, step.age, step.want)
		}
	}
}
