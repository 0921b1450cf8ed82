package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/groups"
)

func newGroupList() *cobra.Command {
	var o groupOptions
	var lag bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List consumer groups",
		Example: `  highwater group list
  highwater group list --lag --regex 'billing-.*'`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			pattern, err := o.pattern()
			if err != nil {
				return err
			}
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				list, err := groups.List(ctx, cl, pattern)
				if !lag {
					printErr := o.Print(cmd.OutOrStdout(), list, func(w io.Writer) { printGroups(w, list) })
					return errors.Join(err, printErr)
				}
				all := slices.DeleteFunc(groups.Describe(ctx, cl, groups.Names(list)), func(d groups.Description) bool {
					return errors.Is(d.Err, groups.ErrNotFound) // deleted since it was listed
				})
				return failuresOf(all).join(err, o.Print(cmd.OutOrStdout(), all, func(w io.Writer) {
					printGroupLag(w, all)
				}))
			})
		},
	}
	o.addFlags(cmd)
	cmd.Flags().BoolVar(&lag, "lag", false, "also show each group's members and total lag")
	return cmd
}

func printGroups(w io.Writer, list []groups.Listing) {
	cli.Table(w, func(row func(...any)) {
		row("GROUP", "TYPE", "STATE", "COORDINATOR")
		for _, l := range list {
			row(cli.Text(l.Group), cli.Text(l.Type), cli.Text(l.State), l.Coordinator)
		}
	})
}

func printGroupLag(w io.Writer, described []groups.Description) {
	cli.Table(w, func(row func(...any)) {
		row("GROUP", "TYPE", "STATE", "COORDINATOR", "MEMBERS", "LAG", "TIME-LAG")
		for _, d := range described {
			if d.Err == nil {
				row(cli.Text(d.Group), d.Type, d.State, d.Coordinator, len(d.Members), optional(d.Offsets),
					age(d.Seconds))
			}
		}
	})
}

func newGroupDescribe() *cobra.Command {
	var o groupOptions
	cmd := &cobra.Command{
		Use:   "describe GROUP... | --regex EXPRESSION",
		Short: "Show the members, offsets and lag of groups",
		Long: `LAG is the number of offsets that the group has yet to consume and commit. TIME-LAG is the age, by its
timestamp, of the first such record. Both also work for a group without members.`,
		Example: `  highwater group describe billing
  highwater group describe --regex '.*' --output json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.forSelected(cmd, args, func(ctx context.Context, cl *kgo.Client, names []string) error {
				described := groups.Describe(ctx, cl, names)
				return failuresOf(described).join(o.Print(cmd.OutOrStdout(), described, func(w io.Writer) {
					for i := range described {
						if described[i].Err != nil {
							continue
						}
						if i > 0 {
							cli.Linef(w, "")
						}
						printGroup(w, &described[i])
					}
				}))
			})
		},
	}
	o.addFlags(cmd)
	return cmd
}

func printGroup(w io.Writer, d *groups.Description) {
	printGroupLag(w, []groups.Description{*d})
	if len(d.Partitions) > 0 {
		cli.Linef(w, "")
		cli.Table(w, func(row func(...any)) {
			row("TOPIC", "PARTITION", "START", "COMMITTED", "END", "LAG", "TIME-LAG", "MEMBER")
			for _, p := range d.Partitions {
				row(cli.Text(p.Topic), p.Partition, optional(p.Start), optional(p.Committed), optional(p.End),
					optional(p.Offsets), age(p.Seconds), cli.Text(p.Member))
			}
		})
	}
	for _, p := range d.Partitions {
		if p.Blocked != "" {
			cli.Linef(w, "%s: %s", cli.Text(p.String()), cli.Text(p.Blocked))
		}
	}
	if d.Unread > 0 {
		cli.Linef(w, "LAG leaves out %d offset(s) in the partitions without a committed offset", d.Unread)
	}
	if len(d.Members) > 0 {
		cli.Linef(w, "")
		cli.Table(w, func(row func(...any)) {
			row("MEMBER", "INSTANCE", "CLIENT", "HOST", "ASSIGNOR", "PARTITIONS")
			for _, m := range d.Members {
				row(cli.Text(m.ID), optional(m.InstanceID), cli.Text(m.ClientID), cli.Text(m.Host),
					cli.Text(d.Assignor),
					len(m.Assignment))
			}
		})
	}
	if d.Type == groups.TypeStreams {
		printStreamsGroup(w, d)
	}
}

func printStreamsGroup(w io.Writer, d *groups.Description) {
	list := func(names []string) any { return cli.Text(strings.Join(names, ",")) }
	if len(d.Members) > 0 {
		cli.Linef(w, "")
		cli.Table(w, func(row func(...any)) {
			row("MEMBER", "PROCESS", "ENDPOINT", "ACTIVE-TASKS", "STANDBY-TASKS")
			for _, m := range d.Members {
				row(cli.Text(m.ID), cli.Text(m.Streams.ProcessID), cli.Text(m.Streams.Endpoint),
					list(m.Streams.ActiveTasks), list(m.Streams.StandbyTasks))
			}
		})
	}
	cli.Linef(w, "")
	cli.Table(w, func(row func(...any)) {
		row("SUBTOPOLOGY", "INPUTS", "CHANGELOGS")
		for _, s := range d.Subtopologies {
			row(cli.Text(s.ID), list(s.Inputs()), list(s.Changelogs))
		}
	})
}

// failuresOf returns the first error of each group.
func failuresOf(described []groups.Description) *failures {
	f := &failures{}
	for _, d := range described {
		f.add(d.Group, d.Err)
		if i := slices.IndexFunc(d.Partitions, func(p groups.Partition) bool { return p.Err != nil }); i >= 0 {
			p := d.Partitions[i]
			f.add(d.Group, fmt.Errorf("the lag of %s is unknown: %w", cli.Text(p.String()), p.Err))
		}
	}
	return f
}
