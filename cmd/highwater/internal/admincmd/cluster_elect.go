package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

func newClusterElect() *cobra.Command {
	var o options
	var unclean int32
	cmd := &cobra.Command{
		Use:   "elect [TOPIC[:PARTITION]]...",
		Short: "Run a preferred or unclean leader election",
		Long: `Move leadership to each partition's preferred (first) replica, provided it has all committed
records. Without arguments, this applies to all partitions. Unless
auto.leader.rebalance.enable=false, it also happens automatically once the preferred replica has
been in sync for a few seconds.

If a partition is offline because every replica with all committed records has lost its disk,
--unclean-leader elects another replica. Records missing from that replica are lost permanently,
even if a broker that has them returns later. First start every broker that may have the records,
and compare their logs with 'topic describe'.`,
		Example: `  highwater cluster elect
  highwater cluster elect orders payments:3
  highwater cluster elect orders:2 --unclean-leader 4`,
		RunE: func(cmd *cobra.Command, args []string) error {
			list, err := parseSelectors(args)
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("unclean-leader") && (len(list) == 0 || unclean < 0) {
				return cli.Usagef("--unclean-leader requires a broker ID and explicit topics or partitions")
			}
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				if o.IsDryRun() {
					return previewElections(ctx, cl, cmd.OutOrStdout(), &o.Output, list, unclean)
				}
				leader := "its preferred replica"
				if unclean >= 0 {
					leader = fmt.Sprintf("broker %d", unclean)
				}
				results, err := admin.ElectLeaders(ctx, cl, o.Timeout, list, unclean)
				if err != nil {
					return err
				}
				err = o.Print(cmd.OutOrStdout(), results, func(w io.Writer) {
					if admin.ResultsError(results, "") == nil {
						cli.Linef(w, "every requested partition is led by %s", leader)
					}
				})
				return cmp.Or(err, admin.ResultsError(results, "are not led by "+leader))
			})
		},
	}
	o.addCommonFlags(cmd)
	o.AddDryRunFlag(cmd, "show the changes of leader and, for an unclean election, where each replica's log ends")
	cmd.Flags().Int32Var(&unclean, "unclean-leader", -1,
		"make `BROKER` the leader of offline partitions, even if committed records are lost")
	return cmd
}

func previewElections(
	ctx context.Context, cl *kgo.Client, w io.Writer, out *cli.Output, list []admin.Selector, unclean int32,
) error {
	previews, err := admin.PreviewElections(ctx, cl, list, unclean)
	if err != nil {
		return err
	}
	var results []admin.PartitionResult
	for _, e := range previews {
		results = append(results, e.PartitionResult)
	}
	return cmp.Or(out.Print(w, previews, func(w io.Writer) {
		cli.Linef(w, "%d partition(s) need an election", len(previews))
		for _, e := range previews {
			cli.Linef(w, "%s-%d: leader %d, then %d", e.Topic, e.Partition, e.From, e.To)
			for _, l := range e.Logs {
				if l.Error != "" {
					cli.Linef(w, "  broker %d may have more records: %s", l.Node, l.Error)
				} else {
					cli.Linef(w, "  broker %d has the offsets below %d, up to leader epoch %d", l.Node, l.End, l.Epoch)
				}
			}
		}
	}), admin.ResultsError(results, "would not get that leader"))
}
