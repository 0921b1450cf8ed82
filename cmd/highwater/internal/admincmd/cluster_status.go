package admincmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/retry"
)

// statusCheck holds the flags of `cluster status`.
type statusCheck struct {
	options
	restart int32
	wait    time.Duration
}

func newClusterStatus() *cobra.Command {
	s := &statusCheck{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Check the health of a cluster",
		Long: `Report cluster health, and exit with code 10 if there is a problem. Findings have stable IDs for
scripts:

` + listKinds(func(k *finding.Kind) bool { return !k.Warning && k.Scope != finding.ScopeRestart }) + `
The lines on self-healing say what the controller has done, and what it is waiting for. They do not change the
exit code, and neither do warnings:

` + listKinds(func(k *finding.Kind) bool { return k.Warning }) + `
If there is no finding, but a request for one of these checks has failed or the user may not describe all
topics, the warning checks-incomplete says so and the exit code is 15. With a finding, the exit code is
10, and only hidden topics cause that warning.

With --restart, report instead whether stopping that broker would interrupt service, or whether it would
not work after its next start:

` + strings.TrimSuffix(listKinds(blocksRestart), "\n"),
		Example: `  highwater cluster status
  highwater cluster status --restart 2 --wait 10m && ssh b2 systemctl restart highwater
  highwater cluster status --output json | jq -r '.findings[] | [.id, .count] | @tsv'`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("restart") {
				return s.run(cmd, s.checkHealth)
			}
			return s.run(cmd, s.checkRestart)
		},
	}
	s.addCommonFlags(cmd)
	cmd.Flags().Int32Var(&s.restart, "restart", 0, "check whether `BROKER` is safe to restart")
	cmd.Flags().DurationVar(&s.wait, "wait", 0, "how long to repeat the check until it passes")
	return cmd
}

func blocksRestart(k *finding.Kind) bool {
	return k.Scope == finding.ScopeRestart || k.Blocks == finding.BlocksRestart || k == finding.DuplicateBroker
}

// listKinds returns a line of help for each kind of finding that matches.
func listKinds(match func(*finding.Kind) bool) string {
	var lines strings.Builder
	for _, k := range finding.All() {
		if match(k) {
			fmt.Fprintf(&lines, "  %-29s %s\n", k.ID, k.Meaning)
		}
	}
	return lines.String()
}

// run repeats check until it passes or --wait has elapsed, and prints the last result. A check that the end of --wait
// cuts short does not replace an earlier result, unless it has found that the broker is not ready.
func (s *statusCheck) run(cmd *cobra.Command, check func(context.Context, *kgo.Client, io.Writer) error) error {
	const pause = 500 * time.Millisecond
	var report bytes.Buffer
	var last error
	deadline, timeout := time.Now().Add(s.wait), s.Timeout
	if s.wait > 0 {
		cli.BeginWait(cmd.Context(), s.wait)
	}
	err := retry.Do(cmd.Context(), retry.Every(pause), func() (bool, error) {
		if s.wait > 0 {
			s.Timeout = min(timeout, max(time.Until(deadline).Round(pause), pause))
		}
		var next bytes.Buffer
		began := time.Now()
		err := s.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error { return check(ctx, cl, &next) })
		cutShort := err != nil && s.Timeout < timeout && time.Since(began) >= s.Timeout
		if cutShort && last != nil && !errors.Is(err, cli.ErrNotReady) {
			return false, last
		}
		report = next
		coded, _ := errors.AsType[*cli.CodedError](err)
		if err == nil || time.Until(deadline) < pause || coded != nil && coded.Code == cli.ExitUsage {
			return false, err
		}
		if last == nil {
			cli.Linef(cmd.ErrOrStderr(), "waiting up to %s: %s", s.wait, cli.Message(admin.ErrorText(err)))
		}
		last = err
		return true, err
	})
	if err != nil && cmd.Context().Err() != nil {
		return cmd.Context().Err()
	}
	_, failed := report.WriteTo(cmd.OutOrStdout())
	return errors.Join(err, failed)
}

func (s *statusCheck) checkHealth(ctx context.Context, cl *kgo.Client, w io.Writer) error {
	f, err := admin.CheckHealth(ctx, cl)
	if err != nil {
		return err
	}
	if err := s.Print(w, f, func(w io.Writer) { printClusterStatus(w, f) }); err != nil {
		return err
	}
	return healthError(f)
}

// healthError returns the error that gives `cluster status` its exit code, or nil for a healthy cluster.
func healthError(f *admin.Cluster) error {
	switch {
	case len(f.Findings) > 0:
		return cli.WithCode(cli.ExitFinding, "cluster %s: %d finding(s)", f.ID, len(f.Findings))
	case f.IsIncomplete():
		return cli.WithCode(cli.ExitPartial, "cluster %s: no finding, but some checks are incomplete", f.ID)
	}
	return nil
}

func (s *statusCheck) checkRestart(ctx context.Context, cl *kgo.Client, w io.Writer) error {
	r, err := admin.CheckRestart(ctx, cl, s.restart)
	if err != nil {
		return err
	}
	err = s.Print(w, r, func(w io.Writer) {
		if r.Safe {
			cli.Linef(w, "broker %d is safe to restart", r.Node)
		} else {
			printFindings(w, r.Findings)
		}
	})
	if err != nil || r.Safe {
		return err
	}
	return cli.WithCode(cli.ExitFinding, "broker %d is not safe to restart", r.Node)
}

func printClusterStatus(w io.Writer, f *admin.Cluster) {
	up := 0
	for _, b := range f.Brokers {
		if !b.Fenced {
			up++
		}
	}
	brokers := fmt.Sprintf("%d of %d brokers up", up, len(f.Brokers))
	if f.Quorum.Leader < 0 {
		brokers = fmt.Sprintf("%d brokers (liveness unknown)", len(f.Brokers))
	}
	cli.Linef(w, "cluster %s: %s, %d voter(s), %d topic(s) with %d partition(s)",
		f.ID, brokers, len(f.Quorum.Voters()), f.Topics, f.Partitions)
	switch {
	case len(f.Findings) > 0:
		printFindings(w, f.Findings)
	case f.IsIncomplete():
		cli.Linef(w, "not fully checked: broker %d is the active controller", f.Quorum.Leader)
	default:
		cli.Linef(w, "healthy: broker %d is the active controller", f.Quorum.Leader)
	}
	printCanaries(w, f.Canaries)
	for _, warning := range f.Warnings {
		cli.Linef(w, "warning (%s): %s", warning.ID, warning.Reason)
	}
	printHealing(w, f.Healing)
}

func printFindings(w io.Writer, findings []admin.Finding) {
	cli.Table(w, func(row func(columns ...any)) {
		row("FINDING", "COUNT", "REASON")
		for _, one := range findings {
			row(one.ID, one.Count, one.Reason)
		}
	})
}

func newClusterDescribe() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "describe",
		Short: "List a cluster's brokers with their roles and partition counts",
		Args:  cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				f, err := admin.DescribeCluster(ctx, cl)
				if err != nil {
					return err
				}
				if err := o.Print(cmd.OutOrStdout(), f, func(w io.Writer) { printCluster(w, f) }); err != nil {
					return err
				}
				if err := admin.CheckSeesAllTopics(ctx, cl); err != nil {
					return cli.WithCode(cli.ExitPartial, "the counts may be too low: %w", err)
				}
				return nil
			})
		},
	}
	o.addCommonFlags(cmd)
	return cmd
}

func printCluster(w io.Writer, f *admin.Cluster) {
	cli.Linef(w, "cluster %s, %d topic(s) with %d partition(s), of which %d are offline",
		f.ID, f.Topics, f.Partitions, len(f.Offline))
	cli.Table(w, func(row func(columns ...any)) {
		row("BROKER", "ADDRESS", "RACK", "STATE", "METADATA", "LEADERS", "REPLICAS")
		for _, b := range f.Brokers {
			state, role := "up", "observer"
			if b.Fenced {
				state = "fenced"
			}
			for _, v := range f.Quorum.Voters() {
				if v.Node == b.Node {
					role = "voter"
				}
			}
			if b.Node == f.Quorum.Leader {
				role = "leader"
			}
			row(b.Node, b.Address, b.Rack, state, role, b.Leads, b.Replicas)
		}
	})
}
