package web

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func publishKey(key string) string {
	return `POST /topics/payroll/messages {"messages":[{"key":"` + key + `","value":""}]}`
}

// startWithAlice starts a secured broker with the topic payroll, on which alice:pw may do everything.
func startWithAlice(t *testing.T) (*kgo.Client, caller) {
	cluster, c := startSecure(t)
	cl := cluster.Client(t, kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism()))
	c.basic("admin:secret").createTopic("payroll", 1)
	target.Must(t, admin.SetPassword(t.Context(), cl, "alice", "pw", 4096))
	target.Value(kadm.NewClient(cl).CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").Topics("payroll").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpAll)))
	c.basic("alice:pw").want(200, "", publishKey("before"))
	return cl, c
}

func TestDeletedUser_LosesItsRequests(t *testing.T) {
	t.Parallel()
	cl, c := startWithAlice(t)
	alice := c.basic("alice:pw")
	alice.client = &http.Client{Timeout: time.Minute}
	stream := alice.open("GET /topics/payroll/stream")
	defer stream.Body.Close()

	// The broker asks for the body once it has authenticated the request.
	body, held := io.Pipe()
	url := c.url + "/topics/payroll/messages"
	req := target.Value(http.NewRequestWithContext(t.Context(), http.MethodPost, url, body))
	req.Header = alice.with("Expect", "100-continue").header
	status := make(chan int)
	go func() {
		resp := target.Value(alice.client.Do(req))
		resp.Body.Close()
		status <- resp.StatusCode
	}()
	target.Value(io.WriteString(held, `{"messages":`))

	target.Must(t, admin.DeleteUser(t.Context(), cl, "alice"))
	for _, request := range []string{"GET /topics/payroll/messages", "GET /console/api/session", "GET /subjects"} {
		alice.want(401, "", request)
	}
	target.Must(t, admin.SetPassword(t.Context(), cl, "alice", "pw", 4096))
	alice.want(200, "", publishKey("after"))
	if events, err := io.ReadAll(stream.Body); err != nil || strings.Contains(string(events), "after") {
		t.Errorf("the stream has outlived its user: %v\n%s", err, events)
	}
	target.Value(io.WriteString(held, `[{"value":"late"}]}`))
	held.Close()
	if got := <-status; got != 401 {
		t.Errorf("a body that arrives after the deletion got %d, want 401", got)
	}
}

func TestMetrics_NameNothingWithoutCredentials(t *testing.T) {
	t.Parallel()
	cl, c := startWithAlice(t)
	check := func(who string, c caller, named bool) {
		page := c.want(200, "highwater_ready 1", "GET /metrics")
		if strings.Contains(page, "payroll") != named || strings.Contains(page, "alice") != named ||
			strings.Contains(page, "\nhighwater_metrics_restricted 1") == named {
			t.Errorf("%s: want names: %t, in:\n%s", who, named, page)
		}
	}
	c.basic("metrics:scrape").await(200, "payroll", "GET /metrics")
	check("the collector", c.basic("metrics:scrape"), true)
	check("the administrator", c.basic("admin:secret"), true)
	check("no credentials", c, false)
	check("a tenant", c.basic("alice:pw"), false)
	target.Value(kadm.NewClient(cl).CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").Clusters().
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpDescribe)))
	check("a user who may describe the cluster", c.basic("alice:pw"), true)
	c.basic("metrics:wrong").want(401, "", "GET /metrics")
	c.basic("metrics:scrape").want(401, "", "GET /console/api/topics")
}
