package diagnostics

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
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
		HasTopic: func(string) bool { return true }, Cordoned: func() []int32 { return nil },
	})
	want := map[event.Diagnostic]event.Code{
		&Query{Subject: SubjectCPU, WindowMs: -1}:         event.CodeInvalidRequest,
		&Query{Subject: SubjectCPU, WindowMs: 1e9}:        event.CodeInvalidRequest,
		&Query{Subject: SubjectHeap, Node: new(int32(2))}: event.CodeClusterAuthorizationFailed,
		report("__canary", ""):                            event.CodeNone,
		report("", ""):                                    event.CodeInvalidRequest,
		report("orders", ""):                              event.CodeInvalidRequest,
		report("__canary\n", ""):                          event.CodeInvalidRequest,
		report("__canary"+strings.Repeat("x", 300), ""):   event.CodeInvalidRequest,
		report("__canary", strings.Repeat(" ", 1<<20)):    event.CodeInvalidRequest,
		report("__canary", `,"TOPIC":"__canary-west"`):    event.CodeInvalidRequest,
		report("__canary", "{"):                           event.CodeInvalidRequest,
		report("__canary-west", "{"):                      event.CodeTopicAuthorizationFailed, // It is not decoded.
	}
	want[report("__canary", `,"brokers":[`+strings.Repeat("{},", maxReportItems)+"{}]")] = event.CodeInvalidRequest
	for _, subject := range []Subject{
		SubjectClients, SubjectCanaries, SubjectProcess, SubjectConfig, SubjectMetrics, SubjectEvents,
		SubjectGoroutines, SubjectHeap, SubjectCPU, "future",
	} {
		want[&Query{Subject: subject}] = event.CodeClusterAuthorizationFailed
	}
	for query, code := range want {
		if f := s.Answer(t.Context(), &event.Identity{Principal: "User:a"}, query); f.Code != code {
			t.Errorf("%.60s: got %+v, want %s", fmt.Sprint(query), f, code)
		}
	}
}

// report returns a report whose JSON object ends with rest.
func report(topic, rest string) *event.ReportCanary {
	return &event.ReportCanary{Topic: topic, Report: fmt.Appendf(nil, `{"topic":%q%s}`, topic, rest)}
}

// Each user has the one operation on the cluster that is its name.
func TestService_SeparatesPermissions(t *testing.T) {
	large := make([]byte, 2*smallResult)
	_, _ = rand.Read(large) // never fails
	s := NewService(Sources{
		Allows: func(client *event.Identity, op event.ACLOperation, _ event.ACLResource, _ string) bool {
			return client.Principal == op.String()
		},
		Traffic: func() []byte { return large },
		Metrics: func(w io.Writer) error {
			_, err := w.Write(large)
			return err
		},
	})
	s.instant.spent, s.instant.periodEnd = resultBudget, time.Now().Add(time.Hour)
	for _, step := range []struct {
		user  event.ACLOperation
		query Query
		want  event.Code
	}{
		{event.ACLAlter, Query{Subject: SubjectConfig}, event.CodeClusterAuthorizationFailed},
		{event.ACLDescribeConfigs, Query{Subject: SubjectConfig}, event.CodeClusterAuthorizationFailed},
		{event.ACLDescribe, Query{Subject: SubjectTraffic, Node: new(int32(2))}, event.CodeClusterAuthorizationFailed},
		{event.ACLDescribe, Query{Subject: SubjectTraffic}, event.CodeThrottlingQuotaExceeded},
		{event.ACLAlter, Query{Subject: SubjectMetrics}, event.CodeNone}, // its class has its own budget
	} {
		f := s.Answer(t.Context(), &event.Identity{Principal: step.user.String()}, &step.query)
		if f.Code != step.want {
			t.Errorf("%+v with %s: got %+v, want %s", step.query, step.user, f, step.want)
		}
	}
}

func TestService_BoundsLargeResults(t *testing.T) {
	s, now := newClass(), time.Now()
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
	m := &measurement{filter: &event.ClientFilter{Limit: 1}, before: before, totals: map[ClientKey]*Client{}}
	for a := range before {
		m.add(a)
	}
	got, _ := json.Marshal(m.summarize(2 * time.Second))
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
