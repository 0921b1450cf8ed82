package admincmd

import (
	"context"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
)

// newClusterFeatures returns the features command.
func newClusterFeatures() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:     "features",
		Short:   "Show the finalized feature level and what each running broker supports",
		Example: "  highwater cluster features",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return printResult(cmd, &o, admin.DescribeLevels, printFeatureLevels)
		},
	}
	o.addCommonFlags(cmd)
	return cmd
}

func printFeatureLevels(w io.Writer, levels admin.Levels) {
	cli.Linef(w, "%s is finalized at level %d", event.LevelFeature, levels.Finalized)
	cli.Table(w, func(row func(...any)) {
		row("BROKER", "SUPPORTS")
		for _, b := range levels.Brokers {
			row(b.ID, b.Supported)
		}
	})
}

// newClusterFinalize returns the finalize command.
func newClusterFinalize() *cobra.Command {
	var o options
	var report struct {
		Level  int16 `json:"level"`
		DryRun bool  `json:"dry_run"`
	}
	cmd := &cobra.Command{
		Use:   "finalize",
		Short: "Enable the features of an upgrade, which ends the option to roll back",
		Long: `Raises the cluster's feature level. Every registered broker must have run a release that supports it.
The level cannot be lowered, and older releases then refuse to start. See docs/operating/upgrades.md.`,
		Example: "  highwater cluster finalize --dry-run",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				if err := admin.Finalize(ctx, cl, event.Level(report.Level), report.DryRun); err != nil {
					return err
				}
				verb := "is"
				if report.DryRun {
					verb = "can be"
				}
				return o.Print(cmd.OutOrStdout(), report, func(w io.Writer) {
					cli.Linef(w, "%s %s finalized at level %d", event.LevelFeature, verb, report.Level)
				})
			})
		},
	}
	cmd.Flags().Int16Var(&report.Level, "level", int16(event.MaxLevel), "feature `LEVEL` to finalize")
	cmd.Flags().BoolVar(&report.DryRun, "dry-run", false, "only check that every broker supports the level")
	o.addCommonFlags(cmd)
	return cmd
}
