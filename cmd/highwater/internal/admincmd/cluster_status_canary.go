package admincmd

import (
	"io"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/diagnostics"
)

// printCanaries prints a line for each running canary that has made probes.
func printCanaries(w io.Writer, reports []diagnostics.ReceivedReport) {
	for _, r := range reports {
		probes, failed := 0, 0
		var slowest diagnostics.CanaryBroker
		for _, b := range r.Brokers {
			probes += b.Probes
			failed += b.Failed
			if b.P99Ms >= slowest.P99Ms {
				slowest = b
			}
		}
		if probes == 0 || time.Duration(r.AgeMs)*time.Millisecond > diagnostics.CanarySilentAfter {
			continue
		}
		cli.Linef(w, "canary %s: %.2f%% of %d recent probes succeeded, highest p99 %.1f ms (broker %d)",
			cli.Text(r.Topic), 100*float64(probes-failed)/float64(probes), probes, slowest.P99Ms, slowest.Node)
	}
}
