package deploy

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// prometheus is a Prometheus process with the shipped configuration and rules. It scrapes every second, and its alerts
// fire without waiting.
type prometheus struct{ address string }

func findProgram(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%v: install Prometheus (apt-get install --no-install-recommends prometheus)", err)
	}
	return path
}

func startPrometheus(t *testing.T, targets ...string) *prometheus {
	t.Helper()
	return launchPrometheus(t, shipped(t, "monitoring/prometheus.yml"), shipped(t, "monitoring/alerts.yml"), targets...)
}

// launchPrometheus is startPrometheus with the given texts of the configuration and the rules.
func launchPrometheus(t *testing.T, config, rules string, targets ...string) *prometheus {
	t.Helper()
	dir, p := t.TempDir(), &prometheus{process.FreeAddress(t)}
	config = strings.ReplaceAll(config, "15s", "1s")
	config = regexp.MustCompile(`targets: .*`).ReplaceAllString(config, "targets: ["+strings.Join(targets, ", ")+"]")
	rules = regexp.MustCompile(`for: \w+`).ReplaceAllString(rules, "for: 0s")
	target.Must(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600))
	target.Must(t, os.WriteFile(filepath.Join(dir, "alerts.yml"), []byte(rules), 0o600))
	cmd := process.Command(t.Context(), findProgram(t, "prometheus"), "--config.file", dir+"/prometheus.yml",
		"--storage.tsdb.path", dir+"/data", "--web.listen-address", p.address, "--log.level", "error")
	cmd.Stderr = os.Stderr
	target.Must(t, cmd.Start())
	t.Cleanup(func() { cmd.Wait() })
	return p
}

// series is one result of an instant query.
type series struct {
	Metric map[string]string
	Value  [2]any // time and value
}

// query evaluates an expression, which must have a result that is a number.
func (p *prometheus) query(expr string) ([]series, error) {
	var response struct{ Data struct{ Result []series } }
	body, err := get("http://" + p.address + "/api/v1/query?query=" + url.QueryEscape(expr))
	if err == nil {
		err = json.Unmarshal(body, &response)
	}
	if err == nil && !slices.ContainsFunc(response.Data.Result, func(s series) bool { return s.Value[1] != "NaN" }) {
		err = fmt.Errorf("%s: no data", expr)
	}
	return response.Data.Result, err
}

func (p *prometheus) awaitData(t *testing.T, expr string) {
	t.Helper()
	target.Eventually(t, timeout, func() error { _, err := p.query(expr); return err })
}

// awaitAlerts waits until exactly the named alerts fire. The machine's own disk may be low on space.
func (p *prometheus) awaitAlerts(t *testing.T, want ...string) {
	t.Helper()
	slices.Sort(want)
	target.Eventually(t, timeout, func() error {
		var response struct {
			Data struct {
				Alerts []struct{ Labels, Annotations map[string]string }
			}
		}
		body, err := get("http://" + p.address + "/api/v1/alerts")
		if err != nil {
			return err
		}
		target.Must(t, json.Unmarshal(body, &response))
		var got []string
		for _, a := range response.Data.Alerts {
			name := strings.TrimPrefix(a.Labels["alertname"], "Highwater")
			if s := a.Annotations["summary"]; s == "" || strings.Contains(" "+s+" ", "  ") || strings.Contains(s, "<") {
				t.Fatalf("%s: a value is missing from the summary %q", name, s)
			}
			if name != "DiskSpaceLow" || slices.Contains(want, name) {
				got = append(got, name)
			}
		}
		slices.Sort(got)
		got = slices.Compact(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("alerts: got %v, want %v", got, want)
		}
		return nil
	})
}
