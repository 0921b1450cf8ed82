package verifycmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/verify"
)

const (
	pageFile         = "report.html"
	progressInterval = 5 * time.Second
	// maxRows limits the anomalies and the causes in the text. The page and the JSON have more.
	maxRows = 15
)

// watch prints the progress until the duration has passed or ctx or the run is done, and returns how long that took.
func (c *command) watch(ctx context.Context, run *verify.Run, w io.Writer) time.Duration {
	begun, until := time.Now(), "until Ctrl-C"
	var over <-chan time.Time
	if c.duration > 0 {
		over = time.After(c.duration)
		until = "for " + c.duration.String()
	}
	cli.Linef(w, "running %s with %s: inject faults now", until, run.Status().Topics[0])
	ticker := time.NewTicker(progressInterval)
	defer ticker.Stop()
	for printed := 0; ; {
		select {
		case <-ctx.Done():
			return time.Since(begun)
		case <-run.Done():
			return time.Since(begun)
		case <-over:
			return c.duration
		case <-ticker.C:
		}
		r := run.Status()
		for _, a := range r.Anomalies[printed:] {
			cli.Linef(w, "anomaly: %s in %s: %s", a.Property, r.Label(a.Target), a.Detail)
		}
		printed = len(r.Anomalies)
		cli.Linef(w, "%s: %s", time.Since(begun).Round(time.Second), progressLine(r))
	}
}

func progressLine(r *verify.Report) string {
	succeeded, waiting := map[verify.Kind]int64{}, 0
	longest := r.Operations[0]
	for _, op := range r.Operations {
		succeeded[op.Kind] += op.Succeeded
		if r.Ended.Sub(op.LastSuccess) < time.Second {
			continue
		}
		if waiting == 0 || op.LastSuccess.Before(longest.LastSuccess) {
			longest = op
		}
		waiting++
	}
	line := fmt.Sprintf("writes=%d transactions=%d commits=%d anomalies=%d outages=%d", succeeded[verify.Write],
		succeeded[verify.Transact], succeeded[verify.Commit], r.Totals.Anomalies, r.Totals.Outages)
	if waiting > 0 {
		line += fmt.Sprintf("; %d waiting, the longest a %s of %s for %s", waiting, longest.Kind,
			r.Label(longest.Target), r.Ended.Sub(longest.LastSuccess).Round(time.Second))
	}
	return line
}

func printReport(w io.Writer, r *verify.Report, saved bool) {
	cli.Linef(w, "Provoked and compared:")
	for _, c := range r.Comparisons {
		count := fmt.Sprint(c.Count)
		if c.Skipped {
			count = "skipped"
		}
		cli.Linef(w, "%9s  %s", count, c.Description)
	}
	cli.Linef(w, "")
	if len(r.Causes) > 0 {
		printCauses(w, r)
	}
	if len(r.Anomalies) > 0 {
		shown := r.Anomalies[:min(len(r.Anomalies), maxRows)]
		cli.Linef(w, "Anomalies (%d of %d):", len(shown), r.Totals.Anomalies)
		cli.Table(w, func(row func(columns ...any)) {
			row("FOUND", "PROPERTY", "TARGET", "DETAIL")
			for _, a := range shown {
				row(r.Clock(a.To), a.Property, r.Label(a.Target), a.Detail)
			}
		})
		cli.Linef(w, "")
	}
	for _, text := range slices.Concat(r.ClientErrors, r.Unknown, r.Omissions) {
		cli.Linef(w, "%s", cli.Text(text))
	}
	t := r.Totals
	cli.Linef(w, "Checked %d records, %d transactions and %d offset commits in %s.", t.Records, t.Transactions,
		t.Commits, r.Length())
	cli.Linef(w, "Longest write wait: %s. Longest wait of any operation: %s.", r.LongestWriteWait, r.LongestWait)
	if saved {
		cli.Linef(w, "Report: %s", filepath.Join(r.Dir, pageFile))
	}
	cli.Linef(w, "%s: %s", r.Verdict, r.Summary())
}

// printCauses prints the causes with the longest outages.
func printCauses(w io.Writer, r *verify.Report) {
	shown := slices.Clone(r.Causes)
	slices.SortStableFunc(shown, func(a, b verify.Cause) int { return cmp.Compare(b.Longest, a.Longest) })
	shown = shown[:min(len(shown), maxRows)]
	slices.SortStableFunc(shown, func(a, b verify.Cause) int { return a.From.Compare(b.From) })
	cli.Linef(w, "Faults and outages (%d of %d causes):", len(shown), len(r.Causes))
	cli.Table(w, func(row func(columns ...any)) {
		row("BEGAN", "CAUSE", "LEADER-CHANGES", "OUTAGES", "LONGEST", "ERRORS")
		for _, c := range shown {
			row(r.Clock(c.From), c.Description, c.LeaderChanges, c.Outages, c.Longest, cli.Text(c.ErrorText()))
		}
	})
	if r.Totals.Outages > len(r.Outages) {
		cli.Linef(w, "Only the %d longest of %d outages are counted; raise --min-outage.", len(r.Outages),
			r.Totals.Outages)
	}
	cli.Linef(w, "")
}
