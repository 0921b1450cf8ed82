package admincmd

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/deadletters"
)

// newDLQ returns the `dlq` command.
func newDLQ() *cobra.Command {
	return cli.Group("dlq", "List dead letters and return them to their topics", newDLQList(), newDLQRedrive())
}

type dlqOptions struct{ options }

func (o *dlqOptions) run(cmd *cobra.Command, fn func(deadletters.Client) error) error {
	cl, err := o.Open(cmd.Context(), deadletters.ClientOptions()...)
	if err != nil {
		return err
	}
	defer cl.Close()
	return o.Explain(fn(deadletters.Client{Kafka: cl, Timeout: o.Timeout}))
}

// addLetterSelection makes cmd fill s from its argument and flags.
func addLetterSelection(cmd *cobra.Command, s *deadletters.Selection, limit int) {
	cmd.Flags().StringVar(&s.Group, "group", "", "only the dead letters of this `GROUP`")
	cmd.Flags().BoolVar(&s.All, "all", false, "include dead letters that were already redriven")
	cmd.Flags().IntVar(&s.Limit, "limit", limit, "stop after this many dead letters; 0 for no limit")
	cmd.Args = cobra.MatchAll(cli.ExactArgs(1), func(_ *cobra.Command, args []string) error {
		s.Topic = args[0]
		if s.Limit < 0 {
			return cli.Usagef("--limit must not be negative")
		}
		return nil
	})
}

func newDLQList() *cobra.Command {
	var o dlqOptions
	var s deadletters.Selection
	cmd := &cobra.Command{
		Use:     "list TOPIC",
		Short:   "List the dead letters in a topic that have not been redriven",
		Long:    "Show the origin and cause of each dead letter. To see their content, use 'highwater consume'.",
		Example: "  highwater dlq list dlq.orders --group billing",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.run(cmd, func(c deadletters.Client) error {
				list, err := c.List(cmd.Context(), s)
				if err != nil {
					return err
				}
				if len(list) > 0 && len(list) == s.Limit {
					cli.Linef(cmd.ErrOrStderr(), "stopped at --limit %d: there may be more", s.Limit)
				}
				return o.Print(cmd.OutOrStdout(), list, func(w io.Writer) { printLetters(w, list) })
			})
		},
	}
	o.addCommonFlags(cmd)
	addLetterSelection(cmd, &s, 1000)
	return cmd
}

func printLetters(w io.Writer, list []deadletters.Letter) {
	cli.Table(w, func(row func(...any)) {
		row("PARTITION", "OFFSET", "TIME", "GROUP", "SOURCE", "DELIVERIES", "COPIED", "REDRIVEN", "CAUSE")
		for _, l := range list {
			row(l.Partition, l.Offset, time.UnixMilli(l.Timestamp).UTC().Format(time.RFC3339), cli.Text(l.Group),
				cli.Text(l.Source.String()), l.Deliveries, l.Copied, l.Redriven, cli.Text(l.Message))
		}
	})
}

func newDLQRedrive() *cobra.Command {
	var o dlqOptions
	var r deadletters.RedriveOptions
	cmd := &cobra.Command{
		Use:   "redrive TOPIC",
		Short: "Append the records of dead letters to their original partitions",
		Long: `Each record keeps its key, value and headers, and every group that reads its topic receives it again.
A dead letter without a copy is read from the original topic. Progress is stored in the consumer group
highwater-redrive.GROUP, so a second run continues after the first.`,
		Example: `  highwater dlq redrive dlq.orders --dry-run
  highwater dlq redrive dlq.orders --group billing --to orders-retry`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.run(cmd, func(c deadletters.Client) error {
				r.Progress = newDLQProgress(cmd.ErrOrStderr())
				result, err := c.Redrive(cmd.Context(), r)
				if errors.Is(err, deadletters.ErrMissing) {
					err = fmt.Errorf("%w\nContinue without it with --skip-missing", err)
				} else if errors.Is(err, deadletters.ErrRefused) {
					err = fmt.Errorf("%w\nSet it aside with --limit 1 --to ANOTHER-TOPIC, and then continue", err)
				}
				return errors.Join(err, o.Print(cmd.OutOrStdout(), result, func(w io.Writer) {
					for _, topic := range cli.SortedKeys(result.Written) {
						cli.Linef(w, "%d record(s) to %s", result.Written[topic], topic)
					}
					if result.Missing > 0 {
						cli.Linef(w, "%d record(s) no longer exist", result.Missing)
					}
					if r.DryRun {
						cli.Linef(w, "dry run: nothing was written")
					} else if len(result.Written) == 0 && err == nil {
						cli.Linef(w, "nothing to redrive")
					}
				}))
			})
		},
	}
	o.addCommonFlags(cmd)
	addLetterSelection(cmd, &r.Selection, 0)
	cmd.Flags().StringVar(&r.To, "to", "", "write to this `TOPIC` instead of the original")
	cmd.Flags().BoolVar(&r.SkipMissing, "skip-missing", false, "pass over dead letters whose records no longer exist")
	cmd.Flags().BoolVar(&r.DryRun, "dry-run", false, "count the records without writing them")
	return cmd
}

// newDLQProgress returns a function that prints a position at most every two seconds.
func newDLQProgress(w io.Writer) func(deadletters.Position) {
	printed := time.Now()
	return func(last deadletters.Position) {
		if time.Since(printed) >= 2*time.Second {
			printed = time.Now()
			cli.Linef(w, "reached %s", last)
		}
	}
}

// newGroupSkip returns the `group skip` command.
func newGroupSkip() *cobra.Command {
	var o dlqOptions
	var s deadletters.SkipOptions
	cmd := &cobra.Command{
		Use:   "skip GROUP TOPIC:PARTITION",
		Short: "Move the record that blocks a consumer group to a dead-letter topic",
		Long: `Copy the record at the group's committed offset to a dead-letter topic, then commit the offset after
it. Stop the group's members first. The dead-letter topic is created if necessary; by default it is the
group's errors.deadletterqueue.topic.name, or else dlq.TOPIC. With --offset, repeating the command
cannot skip a second record.`,
		Example: "  highwater group skip billing orders:3 --offset 1200",
		Args:    cli.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			topic, number, _ := strings.Cut(args[1], ":")
			partition, err := strconv.ParseUint(number, 10, 31)
			if err != nil || topic == "" {
				return cli.Usagef("group skip: %q is not TOPIC:PARTITION", args[1])
			}
			if s.Source.Offset < 0 && cmd.Flags().Changed("offset") {
				return cli.Usagef("--offset must not be negative")
			}
			if err := cli.CheckGroupName(args[0]); err != nil {
				return err
			}
			s.Group, s.Source.Topic, s.Source.Partition = args[0], topic, int32(partition)
			return o.run(cmd, func(c deadletters.Client) error {
				l, err := c.Skip(cmd.Context(), s)
				if err != nil {
					return err
				}
				return o.Print(cmd.OutOrStdout(), l, func(w io.Writer) {
					if s.DryRun {
						cli.Linef(w, "would move %s to %s", l.Source, cli.Text(l.Topic))
					} else {
						cli.Linef(w, "moved %s to %s", l.Source, l.Position)
					}
				})
			})
		},
	}
	o.addCommonFlags(cmd)
	cmd.Flags().StringVar(&s.To, "to", "", "the dead-letter `TOPIC`")
	cmd.Flags().Int64Var(&s.Source.Offset, "offset", -1, "fail unless the record has this `OFFSET`")
	cmd.Flags().BoolVar(&s.Uncommitted, "read-uncommitted", false, "the group also reads aborted transactions")
	cmd.Flags().BoolVar(&s.DryRun, "dry-run", false, "show which record would be moved")
	return cmd
}
