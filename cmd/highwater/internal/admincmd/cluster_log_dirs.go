package admincmd

import (
	"cmp"
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

// newClusterLogDirs returns the log-dirs command.
func newClusterLogDirs() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:     "log-dirs",
		Short:   "Show the state and usage of each data directory",
		Long:    "Lists the data directories of the running brokers. Exits with code 10 if one is offline.",
		Example: "  highwater cluster log-dirs",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var dirs []admin.LogDir
			err := o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) (err error) {
				dirs, err = admin.DescribeLogDirs(ctx, cl)
				return err
			})
			if err == nil {
				report := map[string]any{"dirs": dirs}
				err = o.Print(cmd.OutOrStdout(), report, func(w io.Writer) { printLogDirs(w, dirs) })
			}
			if err == nil && slices.ContainsFunc(dirs, func(d admin.LogDir) bool { return d.Offline }) {
				return cli.WithCode(cli.ExitFinding, "a data directory is offline: see docs/operating/disks.md")
			}
			return err
		},
	}
	o.addCommonFlags(cmd)
	cmd.AddCommand(newLogDirsBalance())
	return cmd
}

func printLogDirs(w io.Writer, dirs []admin.LogDir) {
	cli.Table(w, func(row func(...any)) {
		row("BROKER", "DIRECTORY", "STATE", "REPLICAS", "SIZE", "PREALLOCATED", "RESERVED", "FREE", "TOTAL")
		for _, d := range dirs {
			state := "online"
			if d.Offline {
				state = "offline"
			} else if d.Cordoned {
				state = "cordoned"
			}
			row(d.Broker, cmp.Or(d.Path, "-"), state, d.Replicas, formatSize(d.Bytes),
				formatSize(d.PreallocatedBytes), formatSize(d.ReservedBytes), formatSize(d.FreeBytes),
				formatSize(d.TotalBytes))
		}
	})
}
