package load

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
)

// Counts totals the data acknowledged or consumed.
type Counts struct {
	Requests int64 // completed requests; always 0 for kgo
	Records  int64
	Bytes    int64 // bytes of record values
	Batches  int64 // bytes of encoded batches
}

// Add adds o to c.
func (c *Counts) Add(o Counts) {
	c.Requests += o.Requests
	c.Records += o.Records
	c.Bytes += o.Bytes
	c.Batches += o.Batches
}

// Result holds the measurements of a run. The embedded Counts cover only the window.
type Result struct {
	Counts
	Total     Counts // whole run, including warm-up
	Latency   Histogram
	Chains    []Chain // set by producers
	Seconds   float64
	Verifiers []*Verifier   // set by verifying consumers
	Groups    []GroupResult // set by consumer groups
}

// meter holds what a worker measures.
type meter struct {
	window         Window
	bytes, records atomic.Int64 // running totals for progress reports
	counts         Counts       // in the window
	total          Counts
	latency        Histogram // from the scheduled send time to the acknowledgement or the receipt

	chains   []*Chain  // of a producer, one per partition; indexed by partition if the plan is keyed
	verifier *Verifier // of a consumer that verifies, or nil
}

func (m *meter) setWindow(w Window)               { m.window = w }
func (m *meter) progress() (bytes, records int64) { return m.bytes.Load(), m.records.Load() }

func (m *meter) collect(r *Result) {
	r.Add(m.counts)
	r.Total.Add(m.total)
	r.Latency.Merge(&m.latency)
	for _, c := range m.chains {
		r.Chains = append(r.Chains, *c)
	}
	if m.verifier != nil {
		r.Verifiers = append(r.Verifiers, m.verifier)
	}
}

// ReportProgress writes a progress line and calls each once per second, until ctx is done or each fails. Lines before
// begin are marked as warm-up.
func ReportProgress(
	ctx context.Context, w io.Writer, what string, begin int64, read func() (bytes, records int64), each func() error,
) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	last, at := int64(0), Now()
	for second := 1; ; second++ {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		bytes, records := read()
		now := Now()
		phase := ""
		if now < begin {
			phase = " (warm-up)"
		}
		_, _ = fmt.Fprintf(w, "%3ds  %s/s  %s records %s%s\n", second,
			// best effort
			humanize.Bytes(uint64(float64(bytes-last)/(float64(now-at)/1e9))), humanize.Comma(records), what, phase)
		last, at = bytes, now
		if err := each(); err != nil {
			return err
		}
	}
}
