package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/retry"
)

// parseMove parses TOPIC=1,2,3 or TOPIC:PARTITION=1,2,3.
func parseMove(arg string) (m admin.Move, err error) {
	name, list, ok := strings.Cut(arg, "=")
	if !ok {
		return m, cli.Usagef("%q is not TOPIC=NODE,NODE... or TOPIC:PARTITION=NODE,NODE...", arg)
	}
	m.Selector, err = parseSelector(name)
	if err != nil {
		return m, err
	}
	for text := range strings.SplitSeq(list, ",") {
		n, err := parseNodeID(strings.TrimSpace(text))
		if err != nil {
			return m, err
		}
		m.Replicas = append(m.Replicas, n)
	}
	return m, nil
}

// reassigner holds the state of `cluster reassign` and `cluster drain`.
type reassigner struct {
	options
	plan         string
	list, cancel bool
	wait         time.Duration
	submitted    []admin.Assignment // the reassignments submitted
}

func newClusterReassign() *cobra.Command {
	r := &reassigner{}
	cmd := &cobra.Command{
		Use:   "reassign [TOPIC[:PARTITION]=NODE,...]...",
		Short: "Move partitions to other brokers without downtime",
		Long: `Assign the listed replicas to each partition, with the first as preferred leader. For a whole topic,
the list is rotated per partition to spread leadership. An old replica is removed, and its files
deleted, only once the new replicas are in sync. The command returns when the reassignments have
started; --wait waits for completion.

--plan FILE reads the format of kafka-reassign-partitions, which 'cluster drain --plan --output json' also writes:
  {"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2, 3]}]}
An entry's log_dirs may only say "any", or the directory in which the replica is.`,
		Example: `  highwater cluster reassign orders=1,2,4
  highwater cluster reassign orders:0=4,2,1 orders:1=2,4,1 --wait 1h
  highwater cluster reassign --plan moves.json
  highwater cluster reassign --list
  highwater cluster reassign --cancel orders`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := r.run(cmd, args); err != nil {
				return err
			}
			return r.awaitCompletion(cmd, func(ctx context.Context, cl *kgo.Client) error {
				return admin.CheckReassigned(ctx, cl, r.submitted)
			})
		},
	}
	r.addCommonFlags(cmd)
	r.AddDryRunFlag(cmd, "show the replicas that each partition would have and lose")
	cmd.Flags().StringVar(&r.plan, "plan", "", "read target assignments from a JSON `FILE`")
	cmd.Flags().BoolVar(&r.list, "list", false, "list reassignments in progress")
	cmd.Flags().BoolVar(&r.cancel, "cancel", false,
		"cancel reassignments in progress for the given topics or partitions, or all if none is given")
	addWaitFlag(cmd, &r.wait)
	return cmd
}

func addWaitFlag(cmd *cobra.Command, wait *time.Duration) {
	cmd.Flags().DurationVar(wait, "wait", 0,
		"how long to wait for the reassignments to complete; exit code 3 on timeout")
}

func (r *reassigner) run(cmd *cobra.Command, args []string) error {
	named := len(args) > 0
	switch {
	case r.list && (r.cancel || r.plan != "" || named), r.plan != "" && (r.cancel || named):
		return cli.Usagef("cluster reassign: specify only one of: partitions, --plan, --list, --cancel")
	case r.list:
		return r.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
			controller := admin.OneBroker(cl)
			list, err := admin.ListReassignments(ctx, controller)
			if err != nil {
				return err
			}
			lagging, err := admin.ListLagging(ctx, controller, list)
			if err != nil {
				return err
			}
			return r.Print(cmd.OutOrStdout(), list, func(w io.Writer) { printReassignments(w, list, lagging) })
		})
	case r.cancel:
		return r.runCancel(cmd, args)
	case r.plan == "" && !named:
		return cli.Usagef("cluster reassign: nothing to move: %s", cmd.UseLine())
	}
	var moves []admin.Assignment
	var err error
	if r.plan != "" {
		plan, err := readPlan(cmd.Context(), &r.Client, r.plan)
		if err != nil {
			return err
		}
		for _, m := range plan.Moves {
			moves = append(moves, m.Assignment)
		}
		if len(moves) == 0 {
			return cli.Usagef("--plan %s: the plan has no partitions", r.plan)
		}
	}
	requested := make([]admin.Move, len(args))
	for i, arg := range args {
		requested[i], err = parseMove(arg)
		if err != nil {
			return err
		}
	}
	return r.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		if named {
			moves, err = admin.PlanMoves(ctx, cl, requested)
			if err != nil {
				return err
			}
		}
		return r.submit(cmd, ctx, cl, moves)
	})
}

func (r *reassigner) runCancel(cmd *cobra.Command, args []string) error {
	list, err := parseSelectors(args)
	if err != nil {
		return err
	}
	return r.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		targets, err := admin.PlanCancel(ctx, cl, list)
		if err != nil {
			return err
		}
		return r.submit(cmd, ctx, cl, targets)
	})
}

// submit starts the reassignments and prints the results.
func (r *reassigner) submit(cmd *cobra.Command, ctx context.Context, cl *kgo.Client, moves []admin.Assignment) error {
	if r.IsDryRun() {
		return r.preview(ctx, cl, cmd.OutOrStdout(), moves)
	}
	results, err := admin.Reassign(ctx, cl, r.Timeout, moves)
	if err != nil {
		return err
	}
	err = r.Print(cmd.OutOrStdout(), results, func(w io.Writer) {
		rejected := 0
		for _, v := range results {
			if v.Error != "" {
				rejected++
			}
		}
		cli.Linef(w,
			"reassignment accepted for %d partition(s)\nCheck progress with: highwater cluster reassign --list",
			len(results)-rejected)
	})
	r.submitted = moves
	return cmp.Or(err, admin.ResultsError(results, "could not be reassigned"))
}

func (r *reassigner) preview(ctx context.Context, cl *kgo.Client, w io.Writer, moves []admin.Assignment) error {
	previews, err := admin.PreviewReassign(ctx, cl, moves)
	if err != nil {
		return err
	}
	return r.Print(w, previews, func(w io.Writer) {
		cli.Table(w, func(row func(columns ...any)) {
			row("PARTITION", "REPLICAS", "NEW REPLICAS", "DELETED FROM")
			for _, p := range previews {
				row(p.String(), p.Before, p.Replicas, p.Deleted)
			}
		})
	})
}

// awaitCompletion polls until the submitted reassignments have ended, if --wait is set. It then checks the goal,
// because a move also ends when it is canceled.
func (r *reassigner) awaitCompletion(cmd *cobra.Command, goal func(context.Context, *kgo.Client) error) error {
	if r.wait == 0 || len(r.submitted) == 0 {
		return nil
	}
	cli.BeginWait(cmd.Context(), r.wait)
	ctx, cancel := context.WithTimeout(cmd.Context(), r.wait)
	defer cancel()
	p, left := cli.NewProgress(cmd.ErrOrStderr(), uint64(len(r.submitted))), len(r.submitted)
	defer p.Clear()
	cause := ""
	for {
		var pending []admin.Reassignment
		var lagging []int32
		err := r.Do(ctx, func(ctx context.Context, cl *kgo.Client) (err error) {
			controller := admin.OneBroker(cl)
			pending, err = admin.ListPending(ctx, controller, r.submitted)
			if err == nil {
				lagging, err = admin.ListLagging(ctx, controller, pending)
			}
			return err
		})
		switch {
		case cmd.Context().Err() != nil:
			return cmd.Context().Err()
		case ctx.Err() != nil:
			return cli.WithCode(cli.ExitTimeout,
				"%d reassignment(s) still in progress after %s; they continue in the background%s", left, r.wait, cause)
		case err != nil:
			return err
		}
		cause = ""
		if len(lagging) > 0 {
			cause = "\n" + describeLagging(lagging)
		}
		for ; left > len(pending); left-- {
			p.Step()
		}
		if len(pending) == 0 {
			return r.Do(cmd.Context(), goal)
		}
		_ = retry.Sleep(ctx, time.Second) // The next iteration reports the end of ctx.
	}
}

func describeLagging(brokers []int32) string {
	return fmt.Sprintf("The replicas on broker(s) %v are not in sync yet. "+
		"Check that those brokers run with: highwater cluster status", brokers)
}

func printReassignments(w io.Writer, list []admin.Reassignment, lagging []int32) {
	if len(list) == 0 {
		cli.Linef(w, "no reassignments in progress")
		return
	}
	cli.Table(w, func(row func(columns ...any)) {
		row("PARTITION", "REPLICAS", "ADDING", "REMOVING")
		for i := range list {
			row(list[i].String(), list[i].Replicas, list[i].Adding, list[i].Removing)
		}
	})
	if len(lagging) > 0 {
		cli.Linef(w, "%s", describeLagging(lagging))
	}
}
