package deploy

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/prometheus"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Every panel and every rule finds its series in a real canary, and a real loss raises the alert.
func TestCanary_Monitoring(t *testing.T) {
	t.Parallel()
	b, _ := newBroker(t, t.TempDir())
	b.Start(t)
	http := process.FreeAddress(t)
	canary := process.Command(t.Context(), highwater, "canary", "-b", b.Address, "--http", http, "--interval", "100ms",
		"--timeout", "1m")
	target.Must(t, canary.Start())
	t.Cleanup(func() { canary.Wait() })
	rules := shipped(t, "monitoring/canary-alerts.yml")
	p := prometheus.Start(t, strings.Replace(shipped(t, "monitoring/prometheus.yml"), "job_name: highwater",
		"job_name: canary", 1), rules, http)
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	target.Must(t, json.Unmarshal([]byte(shipped(t, "monitoring/canary-dashboard.json")), &dashboard))
	variables := strings.NewReplacer("$instance", http, "$__rate_interval", "5m")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			awaitData(t, p, variables.Replace(target.Expr))
		}
	}
	for _, name := range regexp.MustCompile(`highwater_\w+`).FindAllString(rules, -1) {
		awaitData(t, p, name)
	}
	awaitAlerts(t, p)
	run(t, highwater, "topic", "delete-records", "__canary", "--before", "end", "-b", b.Address)
	awaitAlerts(t, p, "CanaryViolation")
}

func TestCanary_Rules(t *testing.T) {
	t.Parallel()
	const file = "testdata/canary_alerts_test.yml"
	run(t, prometheus.Program(t, "promtool"), "test", "rules", file)
	tests := string(target.Value(os.ReadFile(file)))
	for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(
		shipped(t, "monitoring/canary-alerts.yml"), -1) {
		if !strings.Contains(tests, m[1]) {
			t.Errorf("%s has no test", m[1])
		}
	}
}
