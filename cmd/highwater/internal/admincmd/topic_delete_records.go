package admincmd

import (
	"context"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
)

func newTopicDeleteRecords() *cobra.Command {
	var o options
	var before string
	var partitions []int32
	cmd := &cobra.Command{
		Use:   "delete-records TOPIC --before OFFSET|end",
		Short: "Permanently delete a topic's records before an offset",
		Example: `  highwater topic delete-records orders --before 1200 --partition 0
  highwater topic delete-records orders --before end      # all committed records in every partition`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			offset, err := parseBefore(before)
			if err != nil {
				return err
			}
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				if o.IsDryRun() {
					return previewDeleteRecords(ctx, cl, cmd.OutOrStdout(), &o.Output, args[0], offset, partitions)
				}
				report, err := admin.DeleteRecords(ctx, cl, args[0], offset, partitions)
				if err != nil {
					return cli.TopicError(err, args[0])
				}
				err = o.Print(cmd.OutOrStdout(), report, func(w io.Writer) { printStartOffsets(w, report) })
				if err != nil {
					return err
				}
				failed := slices.IndexFunc(report, func(f admin.DeleteRecordsResult) bool { return f.Error != "" })
				if failed >= 0 {
					return cli.WithCode(cli.ExitError, "partition %d of %s: %s",
						report[failed].Partition, args[0], report[failed].Error)
				}
				return nil
			})
		},
	}
	o.addCommonFlags(cmd)
	o.AddDryRunFlag(cmd, "show how many offsets each partition would lose")
	cmd.Flags().StringVar(&before, "before", "", "delete records before this `OFFSET`; end means the high watermark")
	cmd.Flags().Int32SliceVarP(&partitions, "partition", "p", nil, "partitions to delete from (default: all)")
	return cmd
}

func parseBefore(text string) (int64, error) {
	if text == "end" {
		return event.HighWatermark, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, cli.Usagef("--before %q is neither an offset nor end", text)
	}
	return n, nil
}

func printStartOffsets(w io.Writer, report []admin.DeleteRecordsResult) {
	cli.Table(w, func(row func(columns ...any)) {
		row("PARTITION", "START", "ERROR")
		for _, f := range report {
			row(f.Partition, f.Start, f.Error)
		}
	})
}

func previewDeleteRecords(
	ctx context.Context, cl *kgo.Client, w io.Writer, out *cli.Output, topic string, offset int64, partitions []int32,
) error {
	previews, err := admin.PreviewDeleteRecords(ctx, cl, topic, offset, partitions)
	if err != nil {
		return cli.TopicError(err, topic)
	}
	err = out.Print(w, previews, func(w io.Writer) {
		cli.Table(w, func(row func(columns ...any)) {
			row("PARTITION", "START", "DELETED OFFSETS", "ERROR")
			for _, p := range previews {
				row(p.Partition, p.Start, p.Offsets, p.Error)
			}
		})
	})
	for _, p := range previews {
		if err == nil && p.Error != "" {
			err = cli.WithCode(cli.ExitError, "partition %d of %s: %s", p.Partition, topic, p.Error)
		}
	}
	return err
}
