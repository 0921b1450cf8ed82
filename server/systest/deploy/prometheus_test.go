package deploy

import (
	"slices"
	"strings"
	"testing"

	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/systest/harness/prometheus"
	"github.com/highwater-log/highwater/server/systest/harness/target"
)

func awaitData(t *testing.T, p *prometheus.Server, expr string) {
	t.Helper()
	target.Eventually(t, timeout, func() error { return p.HasData(expr) })
}

// kindsByAlert returns the kinds whose alerts read finding.Metric, by the alert's name without its prefix.
func kindsByAlert() map[string]*finding.Kind {
	kinds := map[string]*finding.Kind{}
	for _, kind := range finding.All() {
		if a, ok := kind.Alert(); ok && strings.Contains(a.Expr, finding.Metric) {
			kinds[strings.TrimPrefix(a.Name, "Highwater")] = kind
		}
	}
	return kinds
}

// awaitAlerts waits until exactly the named alerts fire. The machine's own disk may be low on space. While any alert is
// wanted, the fault may also cause findings that are not named.
func awaitAlerts(t *testing.T, p *prometheus.Server, want ...string) {
	t.Helper()
	slices.Sort(want)
	findings := kindsByAlert()
	target.Eventually(t, timeout, func() error {
		got, err := p.Firing(t)
		if err != nil {
			return err
		}
		got = slices.DeleteFunc(got, func(name string) bool {
			return !slices.Contains(want, name) && (name == "DiskSpaceLow" || len(want) > 0 && findings[name] != nil)
		})
		return target.Expect(slices.Equal(got, want), "alerts: got %v, want %v", got, want)
	})
}
