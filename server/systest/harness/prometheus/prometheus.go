// Package prometheus runs a real Prometheus server for tests of the shipped alert rules and dashboards.
package prometheus

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/highwater-log/highwater/server/systest/harness/process"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

// Server is a Prometheus process, which ends with its test. It scrapes every second, and its alerts fire without
// waiting.
type Server struct{ address string }

// Program returns the path of prometheus or promtool, and ends the test if it is not installed.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		t.Fatalf("%v: install Prometheus (apt-get install --no-install-recommends prometheus)", err)
	}
	return path
}

// StartShipped starts a server with the shipped configuration and rules. The caller must be a test in a directory of
// server/systest.
func StartShipped(t testing.TB, targets ...string) *Server {
	t.Helper()
	read := func(name string) string {
		return string(target.Value(os.ReadFile("../../../docs/deploy/monitoring/" + name)))
	}
	return Start(t, read("prometheus.yml"), read("alerts.yml"), targets...)
}

// Start starts a server with the given texts of the configuration and the rules.
func Start(t testing.TB, config, rules string, targets ...string) *Server {
	t.Helper()
	dir, p := t.TempDir(), &Server{process.FreeAddress(t)}
	config = strings.ReplaceAll(config, "15s", "1s")
	config = regexp.MustCompile(`targets: .*`).ReplaceAllString(config, "targets: ["+strings.Join(targets, ", ")+"]")
	rules = regexp.MustCompile(`for: \w+`).ReplaceAllString(rules, "for: 0s")
	target.Must(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600))
	target.Must(t, os.WriteFile(filepath.Join(dir, "alerts.yml"), []byte(rules), 0o600))
	cmd := process.Command(t.Context(), Program(t, "prometheus"), "--config.file", dir+"/prometheus.yml",
		"--storage.tsdb.path", dir+"/data", "--web.listen-address", p.address, "--log.level", "error")
	cmd.Stderr = os.Stderr
	target.Must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // The end of the test's context kills it.
	return p
}

func (p *Server) get(path string, response any) error {
	client := &http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	r, err := client.Get("http://" + p.address + path)
	if err != nil {
		return err
	}
	defer func() { _ = r.Body.Close() }() // It was only read.
	if r.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, r.Status)
	}
	return json.NewDecoder(r.Body).Decode(response)
}

// HasData returns an error unless an expression has a result that is a number.
func (p *Server) HasData(expr string) error {
	type series struct{ Value [2]any } // time and value
	var response struct{ Data struct{ Result []series } }
	if err := p.get("/api/v1/query?query="+url.QueryEscape(expr), &response); err != nil {
		return err
	}
	isNumber := func(s series) bool { return s.Value[1] != "NaN" }
	return target.Expect(slices.ContainsFunc(response.Data.Result, isNumber), "%s: no data", expr)
}

// Firing returns the sorted names of the alerts that fire, without the prefix "Highwater". It ends the test if a value
// is missing from a summary.
func (p *Server) Firing(t testing.TB) (names []string, err error) {
	t.Helper()
	var response struct {
		Data struct {
			Alerts []struct{ Labels, Annotations map[string]string }
		}
	}
	if err := p.get("/api/v1/alerts", &response); err != nil {
		return nil, err
	}
	for _, a := range response.Data.Alerts {
		name, s := strings.TrimPrefix(a.Labels["alertname"], "Highwater"), a.Annotations["summary"]
		if s == "" || s[0] == ':' || strings.Contains(" "+s+" ", "  ") || strings.Contains(s, "<") {
			t.Fatalf("%s: a value is missing from the summary %q", name, s)
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}
