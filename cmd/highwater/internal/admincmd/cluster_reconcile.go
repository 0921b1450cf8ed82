package admincmd

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

func newClusterReconcile() *cobra.Command {
	var o options
	var opt admin.ReconcileOptions
	cmd := &cobra.Command{
		Use:   "reconcile [TOPIC[:PARTITION]]...",
		Short: "Continue from the longest log where replicas have diverged",
		Long: `A follower stops if it has committed records that its leader lacks, as when the brokers start on
volume snapshots from different moments. 'cluster status' reports that as replicas-diverged. This
command makes the stopped replica with the longest log the leader, and the others copy from it.
Without arguments, it applies to all such partitions.

It refuses a partition in which that may discard records: if the leader has taken writes since, can
still commit some, or a replica does not respond. Transactions that are open in a reconciled
partition are aborted.`,
		Example: `  highwater cluster reconcile --dry-run
  highwater cluster reconcile
  highwater cluster reconcile orders:2 --keep-leader --force`,
		RunE: func(cmd *cobra.Command, args []string) error {
			list, err := parseSelectors(args)
			if err != nil {
				return err
			}
			opt.DryRun = o.IsDryRun()
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				done, err := admin.Reconcile(ctx, cl, list, opt)
				if err != nil {
					return err
				}
				var results []admin.PartitionResult
				for _, r := range done {
					results = append(results, r.PartitionResult)
				}
				err = o.Print(cmd.OutOrStdout(), done, func(w io.Writer) { printReconciliations(w, done) })
				return cmp.Or(err, admin.ResultsError(results, "stay diverged"))
			})
		},
	}
	o.addCommonFlags(cmd)
	o.AddDryRunFlag(cmd, "show where each replica's log ends, which one would continue, and what would be lost")
	cmd.Flags().BoolVar(&opt.KeepLeader, "keep-leader", false, "continue from the current leader's log instead")
	cmd.Flags().BoolVar(&opt.Force, "force", false, "permanently discard the records that the chosen log lacks")
	return cmd
}

func printReconciliations(w io.Writer, done []admin.Reconciliation) {
	cli.Linef(w, "%d partition(s) have diverged", len(done))
	for _, r := range done {
		verb := "continues"
		if r.Error != "" {
			verb = "cannot continue"
		}
		cli.Linef(w, "%s-%d diverges at offset %d, and %s from broker %d",
			r.Topic, r.Partition, r.DivergesAt, verb, r.To)
		for _, l := range r.Logs {
			if l.Error == "" {
				cli.Linef(w, "  broker %d has the offsets below %d, up to leader epoch %d", l.Node, l.End, l.Epoch)
			}
		}
		for _, loss := range r.Losses {
			cli.Linef(w, "  %s", loss)
		}
	}
}
