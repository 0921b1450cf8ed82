package admin

import (
	"testing"

	"github.com/highwater-log/highwater/server/diagnostics"
)

func TestCheckCanaries_ExpectsTemporaryCanaryToEnd(t *testing.T) {
	for temporary, warnings := range map[bool]int{false: 1, true: 0} {
		report := diagnostics.CanaryReport{Topic: "__canary", Temporary: temporary}
		c := &Cluster{Canaries: []diagnostics.ReceivedReport{{CanaryReport: report, AgeMs: 60_000}}}
		c.checkCanaries()
		if len(c.Warnings) != warnings {
			t.Errorf("temporary=%t: got %v, want %d warning(s)", temporary, c.Warnings, warnings)
		}
	}
}
