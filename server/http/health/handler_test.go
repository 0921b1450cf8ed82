package health

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestHandler(t *testing.T) {
	bad := Failed("shard-1", "event loop is stalled")
	for _, c := range []struct {
		name, target, accept string
		checks               []Check
		code                 int
		json                 bool
		want, never          string
	}{
		{"all pass", "/readyz", "", []Check{Passed("shard-0")}, 200, false, "ready\n", "shard-0"},
		{"one fails", "/readyz", "", []Check{Passed("shard-0"), bad}, 503, false,
			"not ready\nshard-1: event loop is stalled\n", "shard-0"},
		{"verbose", "/readyz?verbose", "", []Check{Passed("shard-0"), bad}, 503, true, `"shard-0"`, ""},
		{"accept", "/readyz", "application/json", []Check{Passed("shard-0")}, 200, true, `"ready"`, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, c.target, nil)
			r.Header.Set("Accept", c.accept)
			w := httptest.NewRecorder()
			Handler("ready", func() []Check { return c.checks }, nil).ServeHTTP(w, r)
			text := w.Body.String()
			if w.Code != c.code || !strings.Contains(text, c.want) || c.never != "" && strings.Contains(text, c.never) {
				t.Errorf("%d %q", w.Code, text)
			}
			var got report
			if err := json.Unmarshal(w.Body.Bytes(), &got); (err == nil) != c.json {
				t.Errorf("body %q has the wrong format (JSON error: %v)", text, err)
			} else if c.json && len(got.Checks) != len(c.checks) {
				t.Errorf("got %d checks, want %d", len(got.Checks), len(c.checks))
			}
		})
	}
}

func TestHandler_KeepsNamesPrivate(t *testing.T) {
	checks := func() []Check { return []Check{Failed("replicas", "payroll is behind").WithPublic("1 is behind")} }
	for _, path := range []string{"/", "/?verbose"} {
		for shown, want := range map[bool]string{true: "payroll is behind", false: "1 is behind"} {
			w := httptest.NewRecorder()
			Handler("ready", checks, func(*http.Request) bool { return shown }).
				ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
			if got := w.Body.String(); !strings.Contains(got, want) || strings.Contains(got, "payroll") != shown {
				t.Errorf("%s, with names %t: got %q, want %q", path, shown, got, want)
			}
		}
	}
}
