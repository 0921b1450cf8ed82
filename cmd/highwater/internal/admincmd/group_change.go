package admincmd

import (
	"context"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/groups"
)

func newGroupReset() *cobra.Command {
	var (
		o      groupOptions
		reset  groups.ResetOptions
		to     string
		topics []string
	)
	cmd := &cobra.Command{
		Use:   "reset --to POSITION GROUP... | --regex EXPRESSION",
		Short: "Set the committed offsets of groups without members",
		Long: cli.PositionHelp + `

By default, the reset covers all partitions of the topics in which a group has offsets. With --topic,
a group that does not exist is created. The change takes effect at once, unless --dry-run is given.`,
		Example: `  highwater group reset billing --to start
  highwater group reset billing --topic orders:0,3 --to 1200
  highwater group reset --regex 'billing-.*' --to '3h ago' --dry-run`,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			reset.To, err = cli.ParsePosition("to", to, time.Now())
			if err != nil {
				return err
			}
			reset.Topics, err = parseResetTopics(topics)
			if err != nil {
				return err
			}
			return o.forSelected(cmd, args, func(ctx context.Context, cl *kgo.Client, names []string) error {
				results := groups.Reset(ctx, cl, names, reset)
				var f failures
				for _, r := range results {
					f.add(r.Group, r.Err)
					for _, c := range r.Changes {
						if c.Outside {
							cli.Linef(cmd.ErrOrStderr(), "warning: group %s: offset %s is outside the log of %s, "+
								"whose nearer end is %d", r.Group, to, c.TopicPartition, c.To)
						}
					}
				}
				return f.join(o.Print(cmd.OutOrStdout(), results, func(w io.Writer) {
					printOffsetChanges(w, results)
					if reset.DryRun {
						cli.Linef(w, "dry run: no offset was changed")
					}
				}))
			})
		},
	}
	o.addFlags(cmd)
	cmd.Flags().StringVar(&to, "to", "", "new `POSITION`: start, end, OFFSET, TIME or a duration before now")
	cmd.Flags().StringArrayVar(&topics, "topic", nil, "reset only this `TOPIC[:PARTITION,...]`; repeatable")
	cmd.Flags().BoolVar(&reset.DryRun, "dry-run", false, "show the new offsets without committing them")
	return cmd
}

func parseResetTopics(values []string) (set kadm.TopicsSet, err error) {
	for _, value := range values {
		topic, list, some := strings.Cut(value, ":")
		if _, repeated := set[topic]; repeated || topic == "" {
			return nil, cli.Usagef("--topic %q: each --topic must name a different topic", value)
		}
		set.Add(topic)
		if !some {
			continue
		}
		for field := range strings.SplitSeq(list, ",") {
			p, err := strconv.ParseUint(field, 10, 31)
			if err != nil {
				return nil, cli.Usagef("--topic %q: %q is not a partition number", value, field)
			}
			set.Add(topic, int32(p))
		}
	}
	return set, nil
}

func printOffsetChanges(w io.Writer, results []groups.ResetResult) {
	results = slices.DeleteFunc(slices.Clone(results), func(r groups.ResetResult) bool { return r.Err != nil })
	if len(results) == 0 {
		return
	}
	cli.Table(w, func(row func(...any)) {
		row("GROUP", "TOPIC", "PARTITION", "FROM", "TO")
		for _, r := range results {
			for _, c := range r.Changes {
				row(cli.Text(r.Group), c.Topic, c.Partition, optional(c.From), c.To)
			}
		}
	})
	for _, r := range results {
		if len(r.Changes) == 0 {
			cli.Linef(w, "group %s has no offsets: use --topic to set some", cli.Text(r.Group))
		}
	}
}

func newGroupDelete() *cobra.Command {
	var o groupOptions
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "delete GROUP... | --regex EXPRESSION",
		Short: "Delete groups without members, and their offsets",
		Example: `  highwater group delete billing
  highwater group delete --regex 'console-consumer-.*' --dry-run`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.forSelected(cmd, args, func(ctx context.Context, cl *kgo.Client, names []string) error {
				results, verb := groups.Delete(ctx, cl, names, dryRun), "deleted"
				if dryRun {
					verb = "would delete"
				}
				var f failures
				for _, r := range results {
					f.add(r.Group, r.Err)
				}
				return f.join(o.Print(cmd.OutOrStdout(), results, func(w io.Writer) {
					for _, r := range results {
						if r.Err == nil && len(r.Partitions) > 0 {
							cli.Linef(w, "%s group %s and its %d offset(s)", verb, cli.Text(r.Group), len(r.Partitions))
						} else if r.Err == nil {
							cli.Linef(w, "%s group %s", verb, cli.Text(r.Group))
						}
					}
				}))
			})
		},
	}
	o.addFlags(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show which groups would be deleted")
	return cmd
}
