package admincmd

import (
	"context"
	"io"
	"math"
	"regexp"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/transactions"
)

// newTxn returns the `txn` command.
func newTxn() *cobra.Command {
	return cli.Group("txn", "Inspect and abort transactions", newTxnList(), newTxnDescribe(), newTxnAbort())
}

const txnStates = "Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit or CompleteAbort"

func newTxnList() *cobra.Command {
	var o options
	var filter transactions.Filter
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List transactional IDs",
		Long:    "List the transactional IDs of all coordinators, with the state of their current or last transaction.",
		Example: "  highwater txn list --state Ongoing",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			for _, s := range filter.States {
				if _, ok := event.ParseTxnState(s); !ok {
					return cli.Usagef("--state %q: use %s", s, txnStates)
				}
			}
			if _, err := regexp.Compile(filter.Pattern); err != nil {
				return cli.Usagef("--regex: %w", err)
			}
			return printResult(cmd, &o, func(ctx context.Context, cl *kgo.Client) ([]transactions.Transaction, error) {
				return transactions.List(ctx, cl, filter)
			}, printTransactions)
		},
	}
	o.addCommonFlags(cmd)
	cmd.Flags().StringSliceVar(&filter.States, "state", nil, "list only these states: "+txnStates)
	cmd.Flags().StringVar(&filter.Pattern, "regex", "", "list only IDs that wholly match this `EXPRESSION` (RE2)")
	return cmd
}

func printTransactions(w io.Writer, list []transactions.Transaction) {
	cli.Table(w, func(row func(...any)) {
		row("TRANSACTIONAL ID", "STATE", "OPEN FOR", "TIMEOUT", "PRODUCER", "EPOCH", "COORDINATOR")
		for _, t := range list {
			age := "-"
			if len(t.Partitions) > 0 {
				age = time.Since(t.Started).Round(time.Millisecond).String()
			}
			timeout := time.Duration(t.TimeoutMs) * time.Millisecond
			row(cli.Text(t.ID), t.State, age, timeout, t.ProducerID, t.Epoch, t.Coordinator)
		}
	})
}

// checkTxnTarget requires either a valid transactional ID or a topic.
func checkTxnTarget(cmd *cobra.Command, args []string, topic string) error {
	switch {
	case (len(args) == 0) == (topic == ""):
		return cli.Usagef("txn %s: give either a transactional ID or --topic", cmd.Name())
	case topic == "" && (args[0] == "" || len(args[0]) > math.MaxInt16):
		return cli.Usagef("the transactional ID has %d bytes: it needs 1 to %d", len(args[0]), math.MaxInt16)
	}
	return nil
}

func newTxnDescribe() *cobra.Command {
	var o options
	var topic string
	cmd := &cobra.Command{
		Use:   "describe [ID]",
		Short: "Show a transaction, or the open transactions of a topic",
		Long: `Show a transactional ID and the partitions of its transaction. With --topic, show the transactions
that hold back read_committed consumers of that topic. One that no coordinator knows is hanging. Only
a user with DESCRIBE on all transactional IDs can tell that.`,
		Example: "  highwater txn describe billing\n  highwater txn describe --topic orders",
		Args:    cli.MaxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := checkTxnTarget(cmd, args, topic); err != nil {
				return err
			}
			if topic != "" {
				return printResult(cmd, &o, func(ctx context.Context, cl *kgo.Client) ([]transactions.Open, error) {
					open, err := transactions.OpenIn(ctx, cl, topic)
					return open, cli.TopicError(err, topic)
				}, printOpenTransactions)
			}
			return printResult(cmd, &o, func(ctx context.Context, cl *kgo.Client) (transactions.Transaction, error) {
				return transactions.Describe(ctx, cl, args[0])
			}, printTransaction)
		},
	}
	o.addCommonFlags(cmd)
	cmd.Flags().StringVar(&topic, "topic", "", "show the open transactions of this `TOPIC`")
	return cmd
}

func printTransaction(w io.Writer, t transactions.Transaction) {
	printTransactions(w, []transactions.Transaction{t})
	for _, topic := range cli.SortedKeys(t.Partitions) {
		cli.Linef(w, "  %s %v", topic, t.Partitions[topic])
	}
}

func printOpenTransactions(w io.Writer, open []transactions.Open) {
	cli.Table(w, func(row func(...any)) {
		row("PARTITION", "START OFFSET", "PRODUCER", "EPOCH", "TRANSACTIONAL ID", "HANGING")
		for _, o := range open {
			var hanging any = o.ID == ""
			if o.Hidden {
				hanging = "unknown"
			}
			row(o.Partition, o.StartOffset, o.ProducerID, o.Epoch, cli.Text(o.ID), hanging)
		}
	})
}

func newTxnAbort() *cobra.Command {
	var o options
	var at transactions.Open
	cmd := &cobra.Command{
		Use:   "abort [ID]",
		Short: "Abort a transaction",
		Long: `Fence the producer of a transactional ID, which aborts its open transaction in all partitions.

With --topic, --partition and --start-offset, abort a hanging transaction in one partition. The command
refuses to do that to a transaction that a coordinator still knows.`,
		Example: "  highwater txn abort billing\n  highwater txn abort --topic orders --partition 3 --start-offset 12",
		Args:    cli.MaxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch err := checkTxnTarget(cmd, args, at.Topic); {
			case err != nil:
				return err
			case (at.Topic == "") != (at.Partition < 0) || (at.Topic == "") != (at.StartOffset < 0):
				return cli.Usagef("txn abort: give --topic, --partition and --start-offset together")
			case at.Topic != "":
				return printResult(cmd, &o, func(ctx context.Context, cl *kgo.Client) (transactions.Open, error) {
					return transactions.AbortHanging(ctx, cl, at.Topic, at.Partition, at.StartOffset, o.IsDryRun())
				}, func(w io.Writer, t transactions.Open) {
					verb := "Aborted"
					if o.IsDryRun() {
						verb = "Would abort"
					}
					cli.Linef(w, "%s the transaction of producer %d in %s-%d.",
						verb, t.ProducerID, t.Topic, t.Partition)
				})
			}
			return printResult(cmd, &o, func(ctx context.Context, cl *kgo.Client) (transactions.Transaction, error) {
				return transactions.Abort(ctx, cl, args[0], o.IsDryRun())
			}, func(w io.Writer, t transactions.Transaction) {
				if !o.IsDryRun() {
					cli.Linef(w, "Fenced the producer of %q and aborted its uncommitted records.", t.ID)
					return
				}
				cli.Linef(w, "Would fence the producer of %q and abort its uncommitted records in:", t.ID)
				for _, topic := range cli.SortedKeys(t.Partitions) {
					cli.Linef(w, "  %s %v", topic, t.Partitions[topic])
				}
			})
		},
	}
	o.addCommonFlags(cmd)
	o.AddDryRunFlag(cmd, "show the transaction that would be aborted")
	cmd.Flags().StringVar(&at.Topic, "topic", "", "`TOPIC` of a hanging transaction")
	cmd.Flags().Int32Var(&at.Partition, "partition", -1, "its partition")
	cmd.Flags().Int64Var(&at.StartOffset, "start-offset", -1, "its first offset")
	return cmd
}
