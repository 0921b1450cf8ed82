package bench

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/load"
	"github.com/highwater-log/highwater/server/textfile"
)

func newBenchTable() *cobra.Command {
	median := false
	cmd := &cobra.Command{
		Use:   "table FILE...",
		Short: "Format benchmark results as a Markdown table",
		Long: `Read the concatenated JSON output of 'bench everyday', 'produce', 'consume' and 'e2e' and print one
row per run. With --median, print only the median run for each label and workload. A dash marks a
value that was not measured.`,
		Example: `  highwater bench produce --output json --label one >>results.json
  highwater bench produce --output json --label thousand --partitions 1000 >>results.json
  highwater bench table results.json`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usagef("bench table: takes at least one FILE")
			}
			var all []load.Report
			for _, name := range args {
				read, err := readReports(name)
				if err != nil {
					return err
				}
				all = append(all, read...)
			}
			if median {
				all = medians(all)
			}
			_, err := io.WriteString(cmd.OutOrStdout(), formatTable(all))
			return err
		},
	}
	cmd.Flags().BoolVar(&median, "median", false, "print only the median run for each label and workload")
	return cmd
}

// medians returns the median run of each workload, in order of first appearance. For an even count it picks the worse
// of the middle two.
func medians(all []load.Report) (picked []load.Report) {
	var names []string
	runs := map[string][]load.Report{}
	for _, f := range all {
		name := fmt.Sprint(f.Label, f.Command, f.Client, f.Partitions, f.BatchSize, f.RecordSize, f.Producers,
			f.Consumers, f.PollMicros)
		if runs[name] == nil {
			names = append(names, name)
		}
		runs[name] = append(runs[name], f)
	}
	for _, name := range names {
		list := runs[name]
		slices.SortStableFunc(list, func(a, b load.Report) int { return cmp.Compare(score(a), score(b)) })
		picked = append(picked, list[(len(list)-1)/2])
	}
	return picked
}

// score ranks runs of the same workload. Higher is better.
func score(f load.Report) float64 {
	switch {
	case len(f.UnfinishedGroups) > 0:
		return math.Inf(-1)
	case f.FloorRatio != nil:
		return -*f.FloorRatio
	case f.Rate > 0 && f.Latency != nil:
		return -f.Latency.P99
	case f.Ratio != nil:
		return *f.Ratio
	}
	return f.BytesPerS
}

// readReports reads a file of concatenated JSON reports.
func readReports(name string) (all []load.Report, err error) {
	text, err := textfile.Read(name, 64<<20)
	if err != nil {
		return nil, err
	}
	for dec := json.NewDecoder(bytes.NewReader(text)); ; {
		var f load.Report
		if err := dec.Decode(&f); errors.Is(err, io.EOF) {
			return all, nil
		} else if err != nil {
			return nil, fmt.Errorf("%s: decode run %d: %w", name, len(all)+1, err)
		}
		if f.Command == "" {
			return nil, fmt.Errorf("%s: run %d is not a benchmark report: it has no command field", name, len(all)+1)
		}
		all = append(all, f)
	}
}

// formatTable renders the reports as a Markdown table.
func formatTable(all []load.Report) string {
	var b strings.Builder
	row := func(columns ...string) { fmt.Fprintf(&b, "| %s |\n", strings.Join(columns, " | ")) }
	row("label", "client", "load", "MB/s", "limit", "ratio", "ratio (new blocks)", "records/s", "p50 us", "p99 us",
		"p99.9 us", "CPU s/GB client", "server", "disk bytes/byte", "RSS", "verified")
	row("---", "---", "---", "--:", "--:", "--:", "--:", "--:", "--:", "--:", "--:", "--:", "--:", "--:", "--:", "---")
	for _, f := range all {
		row(formatRow(f)...)
	}
	return b.String()
}

func formatRow(f load.Report) []string {
	what := cmp.Or(f.Label, f.Command)
	shape := fmt.Sprintf("%s, %d p, %d x %s, %d c",
		f.Command, f.Partitions, f.PerBatch, humanize.IBytes(uint64(f.RecordSize)), max(f.Producers, f.Consumers))
	if f.Rate > 0 {
		shape += ", at " + humanize.Bytes(f.Rate) + "/s"
	}
	limit := "-"
	if f.Limit != nil {
		limit = fmt.Sprintf("%.0f %s", *f.Limit/1e6, f.LimitName)
	}
	p50, p99, p999 := "-", "-", "-"
	if l := f.Latency; l != nil {
		p50, p99, p999 = fmt.Sprintf("%.0f", l.P50), fmt.Sprintf("%.0f", l.P99), fmt.Sprintf("%.0f", l.P999)
	}
	if f.FloorRatio != nil {
		p50 += fmt.Sprintf(" (%.2f of floor)", *f.FloorRatio)
	}
	moved := f.DiskWrites
	if f.Command == "consume" {
		moved = f.DiskReads
	}
	memory, verified := "-", "-"
	if f.RSS != nil {
		memory = humanize.IBytes(uint64(*f.RSS))
	}
	if v := f.Verified; v != nil {
		verified = "yes"
		if n := len(f.UnfinishedGroups); n > 0 {
			verified = fmt.Sprintf("NO: %d unfinished group(s)", n)
		}
		if v.Lost+v.Duplicated+v.Reordered+v.Altered+v.Unexpected > 0 {
			verified = fmt.Sprintf("NO: lost %d, duplicated %d, reordered %d, altered %d, unexpected %d",
				v.Lost, v.Duplicated, v.Reordered, v.Altered, v.Unexpected)
		}
	}
	return []string{what, f.Client, shape, fmt.Sprintf("%.1f", f.BytesPerS/1e6), limit, formatOptional("%.3f", f.Ratio),
		formatOptional("%.2f", newBlocksRatio(f)), humanize.Comma(int64(f.RecordsPerS)),
		p50, p99, p999, fmt.Sprintf("%.2f", f.ClientCPU), formatOptional("%.2f", f.ServerCPU),
		formatOptional("%.2f", moved), memory, verified}
}

// newBlocksRatio returns throughput relative to the disk's rate for newly allocated blocks, or nil if that was not
// measured.
func newBlocksRatio(f load.Report) *float64 {
	if f.NewBlocks == nil {
		return nil
	}
	share := f.BytesPerS / *f.NewBlocks
	return &share
}

// formatOptional formats *v, or returns a dash if v is nil.
func formatOptional(format string, v *float64) string {
	if v == nil {
		return "-"
	}
	return fmt.Sprintf(format, *v)
}
