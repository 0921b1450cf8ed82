package admincmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/groups"
	"github.com/highwater-log/highwater/server/retry"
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
	var watch bool
	var interval time.Duration
	cmd := &cobra.Command{
		Use:   "describe GROUP... | --regex EXPRESSION",
		Short: "Show the members, offsets and lag of groups",
		Long: `LAG is the number of offsets that the group has yet to consume and commit. TIME-LAG is the age, by its
timestamp, of the first such record. Both also work for a group without members.

--watch prints a line for each group at every interval, until it is interrupted. CHANGE/S is the growth
of the lag over the last 30 seconds, TREND says what that means, and DONE-IN is when the lag would be 0.
With --output json, each line is one object.`,
		Example: `  highwater group describe billing
  highwater group describe billing --watch
  highwater group describe --regex '.*' --output json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if watch || cmd.Flags().Changed("interval") {
				return o.watch(cmd, args, interval)
			}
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
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "keep printing each group's total lag and its trend")
	cmd.Flags().DurationVar(&interval, "interval", 5*time.Second, "time between the lines of --watch, which it implies")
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

const (
	minWatchInterval = 100 * time.Millisecond
	// trendWindow spans several of the commits that clients make every five seconds.
	trendWindow = 30 * time.Second
	watchRow    = "%-8s  %-19s  %7v  %10s  %9s  %9s  %-14s  %9s  %s"
)

// lagSample is one line of `group describe --watch`.
type lagSample struct {
	Time    time.Time `json:"time"`
	Group   string    `json:"group"`
	State   string    `json:"state"`
	Members int       `json:"members"`
	groups.Lag
	Change *float64 `json:"lag_change_per_second"`
	Trend  string   `json:"trend"`
	// Remaining is the time until the lag is 0, if it keeps falling at that rate.
	Remaining *float64 `json:"seconds_to_catch_up"`

	committed, partitions int64 // the sum and the number of the committed offsets
}

func newLagSample(now time.Time, d *groups.Description) lagSample {
	s := lagSample{Time: now, Group: d.Group, State: d.State, Members: len(d.Members), Lag: d.Lag, Trend: "unknown"}
	for _, p := range d.Partitions {
		if p.Committed != nil {
			s.committed, s.partitions = s.committed+*p.Committed, s.partitions+1
		}
	}
	return s
}

// compare sets the trend of s from the earlier samples of its group. It returns those to keep for the next one.
func (s *lagSample) compare(earlier []lagSample) []lagSample {
	if s.Offsets == nil {
		return earlier
	}
	// Totals over different partitions cannot be compared.
	for len(earlier) > 0 && earlier[0].partitions != s.partitions ||
		len(earlier) > 1 && s.Time.Sub(earlier[1].Time) >= trendWindow {
		earlier = earlier[1:]
	}
	if len(earlier) > 0 {
		s.Change = new(float64(*s.Offsets-*earlier[0].Offsets) / s.Time.Sub(earlier[0].Time).Seconds())
	}
	switch {
	case *s.Offsets == 0 && s.partitions > 0:
		s.Trend = "caught up"
	case s.Change == nil || s.partitions == 0:
	case s.committed == earlier[0].committed: // Retention can lower the lag of a group that does nothing.
		s.Trend = "not committing"
	case *s.Change < 0:
		s.Trend, s.Remaining = "catching up", new(math.Ceil(float64(*s.Offsets)/-*s.Change))
	case *s.Change > 0:
		s.Trend = "falling behind"
	default:
		s.Trend = "steady"
	}
	return append(earlier, *s)
}

func (s *lagSample) describeChange() string {
	if s.Change == nil {
		return "-"
	}
	return fmt.Sprintf("%+.1f", *s.Change)
}

// watch prints the lag of the selected groups at every interval, until it is interrupted. Only a failure of the first
// round ends it, because an outage is what one watches for.
func (o *groupOptions) watch(cmd *cobra.Command, args []string, interval time.Duration) error {
	if interval < minWatchInterval {
		return cli.Usagef("--interval must be at least %s, not %s", minWatchInterval, interval)
	}
	w := cmd.OutOrStdout()
	var history map[string][]lagSample
	printHeader := sync.OnceFunc(func() {
		cli.Linef(w, watchRow, "TIME", "STATE", "MEMBERS", "LAG", "TIME-LAG", "CHANGE/S", "TREND", "DONE-IN", "GROUP")
	})
	round := func(ctx context.Context, cl *kgo.Client, names []string) error {
		described, now, kept := groups.Describe(ctx, cl, names), time.Now(), map[string][]lagSample{}
		for i := range described {
			if described[i].Err != nil {
				continue
			}
			s := newLagSample(now, &described[i])
			kept[s.Group] = s.compare(history[s.Group])
			if !o.JSON() {
				printHeader()
				cli.Linef(w, watchRow, s.Time.Format(time.TimeOnly), s.State, s.Members, optional(s.Offsets),
					age(s.Seconds), s.describeChange(), s.Trend, age(s.Remaining), s.Group)
			} else if err := json.NewEncoder(w).Encode(s); err != nil {
				return err
			}
		}
		history = kept
		return failuresOf(described).join()
	}
	for first := true; ; first = false {
		switch err := o.forSelected(cmd, args, round); {
		case cmd.Context().Err() != nil:
			return nil
		case err != nil && first && len(history) == 0:
			return err
		case err != nil:
			cli.ReportError(cmd.ErrOrStderr(), err)
		}
		_ = retry.Sleep(cmd.Context(), interval) // The next round notices an interrupt.
	}
}
