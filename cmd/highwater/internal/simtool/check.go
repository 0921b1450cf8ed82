package simtool

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/model"
	"github.com/highwater-log/highwater/linearizability/viz"
)

// checkReport is the output of `check`.
type checkReport struct {
	History    string            `json:"history"`
	Operations int               `json:"operations"`
	Logs       int               `json:"logs"`
	Acked      int               `json:"acked"`
	Read       int               `json:"records_read"`
	Violations []check.Violation `json:"violations"`
	Windows    []model.Window    `json:"windows"`
	Offsets    []model.Offset    `json:"committed_offsets,omitempty"`
	Verdict    string            `json:"verdict"` // ok, FAIL or unknown
	HTML       string            `json:"html,omitempty"`
}

// renderTimeout limits the linearization search for one visualization.
const renderTimeout = 5 * time.Second

// NewCheckCommand returns the `check` command.
func NewCheckCommand() *cobra.Command {
	var out cli.Output
	var windows int
	var page string
	var moved bool
	cmd := &cobra.Command{
		Use:   "check HISTORY",
		Short: "Check a recorded history for consistency violations",
		Long: `Read a history (NDJSON with one operation per line, as 'verify' and 'sim run --history' write it)
and check it in two ways: directly, using the offsets that the broker assigned, and with a
linearizability search over windows of each partition. --html visualizes those windows, failing ones
first, with the order found or the point where the search got stuck. Transactions are checked for
aborted reads, partial transactions, lost writes, duplicates, and input that was not consumed exactly
once. Each committed offset of a group must be a linearizable register.

Use --moved if leadership could change. It allows stale responses from a former leader, except in
the final reads.

Exit codes: 0 valid, 11 invariant violated, 14 search timed out.`,
		Example: `  highwater sim run --seed 7 --profile single-broker --history h.ndjson && highwater check h.ndjson
  highwater check run.ndjson --output json --windows 8
  highwater check run.ndjson --html run.html
  highwater check highwater-verify-5f0c2a9e41d7b386/round-00001.ndjson --moved`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := checkHistory(args[0], windows, moved)
			if err != nil {
				return err
			}
			if page != "" {
				r.HTML = page
				write := func(f *os.File) error { return viz.Write(f, r.History, r.Windows, renderTimeout) }
				if err := writeFile(page, write); err != nil {
					return err
				}
			}
			if err := out.Print(cmd.OutOrStdout(), r, r.printText); err != nil {
				return err
			}
			switch r.Verdict {
			case "FAIL":
				return cli.WithCode(cli.ExitIncorrect, "%s violates an invariant", args[0])
			case "unknown":
				return cli.WithCode(cli.ExitCheckerUnknown, "%s: the linearizability search timed out", args[0])
			}
			return nil
		},
	}
	out.AddOutputFlag(cmd)
	cmd.Flags().IntVar(&windows, "windows", 4, "number of windows to search per partition")
	cmd.Flags().BoolVar(&moved, "moved", false, "allow stale reads caused by leader changes")
	cmd.Flags().StringVar(&page, "html", "", "write an HTML visualization of the windows to `FILE`")
	return cmd
}

func checkHistory(name string, windows int, moved bool) (*checkReport, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // read-only
	ops, err := history.Read(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(ops) == 0 {
		return nil, cli.WithCode(cli.ExitCheckerUnknown, "%s has no operations, so nothing was checked", name)
	}
	direct := check.Check(ops, check.Options{LeaderChanged: func(string, int32) bool { return moved }})
	r := &checkReport{
		History: name, Operations: len(ops), Logs: direct.Logs, Acked: direct.Acked, Read: direct.Read,
		Violations: direct.Violations, Windows: model.Check(ops, model.Options{Windows: windows, LeaderChanged: moved}),
		Offsets: model.CheckOffsets(ops, 0), Verdict: "ok",
	}
	found := map[model.Verdict]bool{}
	for _, w := range r.Windows {
		found[w.Verdict] = true
	}
	for _, o := range r.Offsets {
		found[o.Verdict] = true
	}
	switch {
	case len(r.Violations) > 0 || found[model.Illegal]:
		r.Verdict = "FAIL"
	case found[model.Unknown]:
		r.Verdict = "unknown"
	}
	return r, nil
}

func (r *checkReport) printText(w io.Writer) {
	for _, v := range r.Violations {
		cli.Linef(w, "%v", v)
	}
	searched, illegal, unknown := 0, 0, 0
	for _, win := range r.Windows {
		searched += win.Ops
		switch win.Verdict {
		case model.Illegal:
			illegal++
			cli.Linef(w, "window %s-%d [%d, %d): its %d operations are not linearizable",
				win.Topic, win.Partition, win.From,
				win.To, win.Ops)
		case model.Unknown:
			unknown++
		}
	}
	for _, o := range r.Offsets {
		if o.Verdict != model.Legal {
			cli.Linef(w, "offset of group %s in %s-%d: %s", o.Group, o.Topic, o.Partition, o.Text)
		}
	}
	if r.HTML != "" {
		cli.Linef(w, "wrote %d window(s) to %s", len(r.Windows), r.HTML)
	}
	cli.Linef(w,
		"operations=%d logs=%d acked=%d read=%d violations=%d windows=%d searched=%d illegal=%d unknown=%d verdict=%s",
		r.Operations, r.Logs, r.Acked, r.Read, len(r.Violations), len(r.Windows), searched, illegal, unknown, r.Verdict)
}
