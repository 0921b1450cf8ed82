package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin/mirrors"
)

func newMirrorList() *cobra.Command {
	var o mirrorOptions
	cmd := &cobra.Command{Use: "list", Short: "List the mirrors with their lag", Example: "  highwater mirror list"}
	return o.command(cmd, func(c mirrors.Client, _ string) error {
		ctx, cancel := context.WithTimeout(cmd.Context(), o.Timeout)
		defer cancel()
		list, err := mirrors.List(ctx, c.Kafka)
		if err != nil {
			return err
		}
		return o.Print(cmd.OutOrStdout(), list, func(w io.Writer) {
			cli.Table(w, func(row func(...any)) {
				row("NAME", "STATE", "SOURCE", "PARTITIONS", "UNHEALTHY", "PROBLEMS", "LAG", "TIME LAG")
				for _, s := range list {
					row(s.Name, s.State, cli.Text(s.Source), len(s.Partitions), s.Unhealthy, len(s.Problems),
						optional(s.Records), formatSeconds(s.Seconds))
				}
			})
		})
	})
}

func newMirrorStatus() *cobra.Command {
	var o mirrorOptions
	cmd := &cobra.Command{
		Use:   "status NAME",
		Short: "Show the state and lag of each partition of a mirror",
		Long: `END is the offset after the last copied record. LAG is the number of offsets that the source had
beyond it when it was last asked, and TIME LAG the age of the oldest of them. The exit code is 10 if a
partition is failing, stopped or unreported, or if something else cannot be mirrored.`,
		Example: "  highwater mirror status east --output json",
	}
	return o.command(cmd, func(c mirrors.Client, name string) error {
		s, err := c.Describe(cmd.Context(), name)
		if errors.Is(err, mirrors.ErrNotFound) { // A failback creates its mirror only after its last check.
			return cmp.Or(checkNoFences(cmd, c, name), err)
		}
		if err != nil {
			return err
		}
		err = o.Print(cmd.OutOrStdout(), s, func(w io.Writer) { printMirrorStatus(w, s) })
		if err == nil && !s.Healthy() && s.State != metadata.MirrorPromoted {
			return cli.WithCode(cli.ExitFinding, "mirror %q has %d unhealthy partition(s) and %d other problem(s)",
				name, s.Unhealthy, len(s.Problems))
		}
		return cmp.Or(err, checkNoFences(cmd, c, name))
	})
}

func printMirrorStatus(w io.Writer, s *mirrors.Status) {
	cli.Table(w, func(row func(...any)) {
		row("mirror", s.Name)
		row("state", s.State)
		row("source", fmt.Sprintf("%s (%s)", cli.Text(s.Source), s.Protocol))
		row("topics", s.Topics)
		rowIfSet := func(name, pattern string) {
			if pattern != "" {
				row(name, pattern)
			}
		}
		rowIfSet("exclude", s.Exclude)
		rowIfSet("skip deleted", s.SkipDeleted)
		rowIfSet("skip compacted", s.SkipCompacted)
		row("groups", s.Groups)
		rowIfSet("exclude groups", s.ExcludeGroups)
		rowIfSet("copy", strings.Join(s.Copy, ", "))
		rowIfSet("local principals", s.Local)
		rowIfSet("schema registry", s.Registry)
		rowIfSet("copied", s.Copied)
		if s.Rate > 0 {
			row("max rate", humanize.Bytes(uint64(s.Rate))+"/s")
		}
		row("lag", optional(s.Records)+" records, "+formatSeconds(s.Seconds))
	})
	cli.Linef(w, "")
	printMirrorPartitions(w, s)
	printMirrorMessages(w, s)
}

func printMirrorPartitions(w io.Writer, s *mirrors.Status) {
	cli.Table(w, func(row func(...any)) {
		row("TOPIC", "PARTITION", "STATE", "END", "SOURCE END", "LAG", "TIME LAG")
		for _, p := range s.Partitions {
			end := optional(p.End)
			if p.State == metadata.MirrorPromoted && !p.Final && p.End != nil {
				end = "at least " + end
			}
			row(p.Topic, p.Partition, p.State, end,
				optional(p.SourceEnd), optional(p.Records), formatSeconds(p.Seconds))
		}
	})
	for _, p := range s.Partitions {
		if p.Skipped != nil {
			cli.Linef(w, "%s-%d: skipped offsets %d to %d, which the source had deleted", p.Topic, p.Partition,
				p.Skipped.First, p.Skipped.Last)
		}
	}
	for i := 0; i < len(s.Partitions); {
		p, same := &s.Partitions[i], 0
		for i++; i < len(s.Partitions) && s.Partitions[i].Topic == p.Topic && s.Partitions[i].Reason == p.Reason; i++ {
			same++
		}
		name := fmt.Sprintf("%s-%d", p.Topic, p.Partition)
		if same > 0 {
			name += fmt.Sprintf(" to %d", int(p.Partition)+same)
		}
		if p.Reason != "" {
			cli.Linef(w, "%s: %s", name, p.Reason)
		}
		if p.Remedy != "" {
			cli.Linef(w, "  %s", p.Remedy)
		}
	}
}

// printAborted lists the transactions that a forced promotion has aborted.
func printAborted(w io.Writer, s *mirrors.Status) {
	for _, p := range s.Partitions {
		if len(p.Aborted) > 0 {
			cli.Linef(w, "%s-%d: aborted the transactions that begin at the offsets %v; they may be committed in "+
				"other partitions", p.Topic, p.Partition, p.Aborted)
		}
	}
	if s.AbortsUnknown > 0 {
		cli.Linef(w, "cannot list the aborted transactions of %d partition(s): that needs their leaders, and Read on "+
			"the topics", s.AbortsUnknown)
	}
}

// printMirrorOmissions prints what a mirror cannot copy, and what it leaves out on purpose.
func printMirrorOmissions(w io.Writer, s *mirrors.Status) {
	for _, text := range s.Problems {
		cli.Linef(w, "problem: %s", text)
	}
	for _, text := range s.Notes {
		cli.Linef(w, "note: %s", text)
	}
}

func printMirrorMessages(w io.Writer, s *mirrors.Status) {
	printMirrorOmissions(w, s)
	if s.Waiting != "" {
		cli.Linef(w, "waiting: %s", s.Waiting)
	}
}

func formatSeconds(s *float64) string {
	if s == nil {
		return "-"
	}
	return time.Duration(*s * float64(time.Second)).Round(100 * time.Millisecond).String()
}
