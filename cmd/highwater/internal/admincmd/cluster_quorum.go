package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/config"
)

func newClusterQuorum() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "quorum",
		Short: "Describe the metadata quorum's voters, observers and replication lag",
		Args:  cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				q, err := admin.DescribeQuorum(ctx, cl)
				if err != nil {
					return err
				}
				err = o.Print(cmd.OutOrStdout(), q, func(w io.Writer) { printQuorum(w, &q) })
				if err != nil || q.Leader >= 0 {
					return err
				}
				return q.NoLeaderError()
			})
		},
	}
	o.addCommonFlags(cmd)
	return cmd
}

func printQuorum(w io.Writer, q *admin.Quorum) {
	if q.Leader >= 0 {
		cli.Linef(w, "leader: broker %d, epoch %d, high watermark %d", q.Leader, q.Epoch, q.HighWatermark)
	}
	cli.Table(w, func(row func(columns ...any)) {
		row("NODE", "ROLE", "ADDRESS", "DIRECTORY", "END", "LAG", "LAST FETCH", "CAUGHT UP")
		for _, m := range q.Members {
			role := "observer"
			if m.Voter {
				role = "voter"
			}
			if m.Node == q.Leader && m.Voter {
				role = "leader"
			}
			row(m.Node, role, m.Address, m.Directory, m.End, m.Lag, formatAge(m.SinceFetchMs),
				formatAge(m.SinceCaughtUpMs))
		}
	})
}

func addDirectoryFlag(cmd *cobra.Command, m *admin.MemberID) {
	cmd.Flags().StringVar(&m.Directory, "directory", "",
		"data directory `ID`, as printed by 'cluster quorum'; required only if the node has several")
}

func newClusterAddVoter() *cobra.Command {
	var c cli.Client
	var m admin.MemberID
	var at string
	cmd := &cobra.Command{
		Use:   "add-voter NODE",
		Short: "Promote an observer to a voter of the metadata quorum",
		Long: `The node must be running and caught up with the metadata log. Use this for nodes that were never
voters or were removed. A voter that lost its data directory regains its vote automatically.`,
		Example: `  highwater cluster add-voter 4`,
		Args:    cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			m.Node, err = parseNodeID(args[0])
			if err != nil {
				return err
			}
			var listener *config.Address
			if at != "" {
				address, err := config.ParseAddress(at)
				if err != nil {
					return cli.Usagef("--address: %w", err)
				}
				listener = &address
			}
			return c.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				if err := admin.AddVoter(ctx, cl, c.Timeout, m, listener); errors.Is(err, admin.ErrAlreadyVoter) {
					cli.Linef(cmd.OutOrStdout(), "node %d is already a voter", m.Node)
					return nil
				} else if err != nil {
					return err
				}
				cli.Linef(cmd.OutOrStdout(), "node %d is now a voter", m.Node)
				return nil
			})
		},
	}
	c.AddClientFlags(cmd)
	addDirectoryFlag(cmd, &m)
	cmd.Flags().StringVar(&at, "address", "",
		"`HOST:PORT` of the node's inter-broker listener; used only if it has not registered one")
	return cmd
}

func newClusterRemoveVoter() *cobra.Command {
	var o options
	var m admin.MemberID
	cmd := &cobra.Command{
		Use:   "remove-voter NODE",
		Short: "Demote a voter of the metadata quorum to an observer",
		Long: `The node continues as an observer and keeps serving its partitions. The request is rejected if too
few of the remaining voters are reachable to form a majority.`,
		Example: `  highwater cluster remove-voter 3 && highwater cluster unregister-broker 3`,
		Args:    cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			m.Node, err = parseNodeID(args[0])
			if err != nil {
				return err
			}
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				report, text := map[string]any{"node": m.Node}, fmt.Sprintf("node %d is no longer a voter", m.Node)
				if o.IsDryRun() {
					var voters []admin.QuorumMember
					voters, err = admin.PreviewRemoveVoter(ctx, cl, m)
					report["remaining_voters"] = voters
					text = fmt.Sprintf("would remove voter %d, and leave %d voter(s), of which %d must be reachable",
						m.Node, len(voters), len(voters)/2+1)
				} else {
					err = admin.RemoveVoter(ctx, cl, m)
				}
				if err != nil {
					return err
				}
				return o.Print(cmd.OutOrStdout(), report, func(w io.Writer) { cli.Linef(w, "%s", text) })
			})
		},
	}
	o.addCommonFlags(cmd)
	o.AddDryRunFlag(cmd, "show the voters that would remain")
	addDirectoryFlag(cmd, &m)
	return cmd
}

func newClusterUnregister() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "unregister-broker NODE",
		Short: "Unregister a broker that has been permanently shut down",
		Long: `The request is rejected while the broker is running or hosts the only replica of a partition. This
does not remove it from the metadata quorum: see remove-voter.

If each broker has a certificate of its own, the others refuse that of NODE from now on. To admit the
node ID again, run 'cluster config unset cordoned.log.dirs --broker NODE'. Without such certificates,
the broker registers again if it is restarted.`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			node, err := parseNodeID(args[0])
			if err != nil {
				return err
			}
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				report, text := map[string]any{"node": node}, fmt.Sprintf("unregistered broker %d", node)
				if o.IsDryRun() {
					var partitions []string
					partitions, err = admin.PreviewUnregister(ctx, cl, node)
					report["partitions"] = partitions
					text = fmt.Sprintf("would unregister broker %d, which still has replicas of %d partition(s)", node,
						len(partitions))
				} else {
					err = admin.UnregisterBroker(ctx, cl, node)
				}
				if err != nil {
					return err
				}
				return o.Print(cmd.OutOrStdout(), report, func(w io.Writer) { cli.Linef(w, "%s", text) })
			})
		},
	}
	o.addCommonFlags(cmd)
	o.AddDryRunFlag(cmd, "check the broker, and count the partitions that would lack their replica on it")
	return cmd
}

// formatAge formats an age in milliseconds. A negative age means never.
func formatAge(ms int64) string {
	if ms < 0 {
		return "never"
	}
	return (time.Duration(ms) * time.Millisecond).String() + " ago"
}
