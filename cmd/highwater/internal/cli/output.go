package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
)

// Output prints results in the format selected by --output.
type Output struct {
	format string
	dryRun bool
}

// AddOutputFlag registers and validates --output.
func (o *Output) AddOutputFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&o.format, "output", "text", "output format: text or json")
	before := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if o.format != "text" && o.format != "json" {
			return Usagef("--output must be text or json, not %q", o.format)
		}
		if before != nil {
			return before(cmd, args)
		}
		return nil
	}
}

// AddDryRunFlag registers --dry-run. With it, Print ends its text with a line that says that nothing was changed.
func (o *Output) AddDryRunFlag(cmd *cobra.Command, usage string) {
	cmd.Flags().BoolVar(&o.dryRun, dryRunFlag, false, usage)
}

// IsDryRun reports whether the flag of AddDryRunFlag is set.
func (o *Output) IsDryRun() bool { return o.dryRun }

// Verb returns the verb with which to report a change: done, or "would " and planned in a dry run.
func (o *Output) Verb(done, planned string) string {
	if o.dryRun {
		return "would " + planned
	}
	return done
}

// JSON reports whether JSON output was selected.
func (o *Output) JSON() bool { return o.format == "json" }

// Print writes report to w as one JSON value, or calls text to render it.
func (o *Output) Print(w io.Writer, report any, text func(w io.Writer)) error {
	if !o.JSON() {
		var b strings.Builder
		text(&b)
		if o.dryRun {
			Linef(&b, "dry run: nothing was changed")
		}
		_, err := io.WriteString(w, b.String())
		return err
	}
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	return enc.Encode(report)
}

// Table writes aligned columns, and quotes the cells that are not printable. rows calls row once for each row.
func Table(w io.Writer, rows func(row func(columns ...any))) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	rows(func(columns ...any) {
		for i, column := range columns {
			if i > 0 {
				_, _ = t.Write([]byte{'\t'}) // errors are ignored as in Linef
			}
			_, _ = io.WriteString(t, cell(fmt.Sprint(column)))
		}
		_, _ = t.Write([]byte{'\n'})
	})
	_ = t.Flush()
}

// SortedKeys returns the keys of m in order, for deterministic output.
func SortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
