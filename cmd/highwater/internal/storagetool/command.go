package storagetool

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/files/logdirs"
)

// NewCommand returns the storage command.
func NewCommand() *cobra.Command {
	return cli.Group("storage", "Replace a lost disk or recover a lost metadata quorum", newReplace(), newRecover())
}

func newReplace() *cobra.Command {
	var out cli.Output
	var shard uint8
	cmd := &cobra.Command{
		Use:   "replace DIR",
		Short: "Declare that an empty directory replaces a lost one of log.dirs",
		Long: `At its next start, the broker creates its missing shards in DIR and copies their replicas from other
brokers. The lost disk cannot be used again after that, so partitions that had no other replica are lost.

With --shard, DIR is in use and the broker is stopped. Only that shard is created again, and its damaged
store is kept as shard-N.damaged. A cluster member needs this only if the shard holds the last copy of a
partition.`,
		Example: "  highwater storage replace /mnt/nvme2/highwater",
		Args:    cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("shard") {
				return replaceShard(cmd, &out, args[0], int(shard))
			}
			mark, outcome := logdirs.MarkReplacement, "is marked as a replacement. Restart the broker to fill it."
			if out.IsDryRun() {
				mark, outcome = logdirs.CheckReplacement, "is empty, and can be marked as a replacement."
			}
			if err := mark(args[0]); err != nil {
				return err
			}
			return out.Print(cmd.OutOrStdout(), map[string]string{"replacement": args[0]}, func(w io.Writer) {
				cli.Linef(w, "%s %s", args[0], outcome)
			})
		},
	}
	out.AddOutputFlag(cmd)
	out.AddDryRunFlag(cmd, "only check that DIR can be a replacement")
	cmd.Flags().Uint8Var(&shard, "shard", 0, "replace only the damaged shard with this `NUMBER`")
	cmd.MarkFlagsMutuallyExclusive("shard", "dry-run")
	return cmd
}

func replaceShard(cmd *cobra.Command, out *cli.Output, dir string, shard int) error {
	kept, err := logdirs.ReplaceShard(dir, shard)
	if err != nil {
		return err
	}
	return out.Print(cmd.OutOrStdout(), map[string]string{"replacement": dir, "kept": kept}, func(w io.Writer) {
		cli.Linef(w, "shard-%d starts empty. Its former store is now %s. Start the broker to fill it.", shard, kept)
	})
}

func newRecover() *cobra.Command {
	var out cli.Output
	var force bool
	cmd := &cobra.Command{
		Use:   "recover-quorum DIR",
		Short: "Make a stopped broker the only voter, after a majority of voters is lost for good",
		Long: `Prints how far the metadata log in DIR goes. Stop all surviving brokers and run this on each. Then
repeat it with --force on one broker only: that with the highest epoch and, among those, the highest end offset.

Changes that only the lost voters had are lost. See docs/operating/quorum-recovery.md.`,
		Example: "  highwater storage recover-quorum /var/lib/highwater",
		Args:    cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			at, err := logdirs.RecoverQuorum(args[0], force && !out.IsDryRun())
			if err != nil {
				return err
			}
			return out.Print(cmd.OutOrStdout(), at, func(w io.Writer) {
				cli.Linef(w, "broker %d of cluster %s: epoch %d, end offset %d", at.Node, at.Cluster, at.Epoch, at.End)
				if at.Forced {
					cli.Linef(w, "It becomes the only voter when it starts. Start it first, then the other brokers.")
				} else {
					cli.Linef(w, "Nothing was changed. If no surviving broker is further, repeat with --force.")
				}
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "make this broker the only voter at its next start")
	out.AddDryRunFlag(cmd, "only print the position of the log, even with --force")
	out.AddOutputFlag(cmd)
	return cmd
}
