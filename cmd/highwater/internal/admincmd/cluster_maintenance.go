package admincmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

// maintenance is the output of the maintenance commands.
type maintenance struct {
	Active bool       `json:"active"`
	Until  *time.Time `json:"until"`
}

func newClusterMaintenance() *cobra.Command {
	var duration time.Duration
	start := newMaintenanceCommand(func(ctx context.Context, cl *kgo.Client) (time.Time, error) {
		until := time.Now().Add(duration).UTC().Truncate(time.Millisecond)
		return until, admin.SetMaintenance(ctx, cl, until)
	})
	start.Use, start.Short = "start", "Pause self-healing and balancing for a while"
	start.Long = `Pause self-healing and continuous balancing, so that a broker can stay down for longer than
replica.replacement.timeout.ms without losing its replicas. Moves in progress continue.

The pause ends by itself, so a forgotten one does not leave the cluster unprotected. Repeat the command
to extend it. A broker that is still down afterwards is replaced without further delay.`
	start.Example = "  highwater cluster maintenance start --for 4h"
	start.Flags().DurationVar(&duration, "for", time.Hour, "how long the pause lasts")
	start.PreRunE = func(*cobra.Command, []string) error {
		if duration <= 0 {
			return cli.Usagef("--for must be positive, not %s", duration)
		}
		return nil
	}

	end := newMaintenanceCommand(func(ctx context.Context, cl *kgo.Client) (time.Time, error) {
		return time.Time{}, admin.SetMaintenance(ctx, cl, time.Time{})
	})
	end.Use, end.Short = "end", "Resume self-healing and balancing"

	status := newMaintenanceCommand(admin.Maintenance)
	status.Use, status.Short = "status", "Show whether self-healing is paused for maintenance"
	return cli.Group("maintenance", "Pause self-healing during planned work", start, end, status)
}

// newMaintenanceCommand returns a command that calls run, and prints until when maintenance lasts afterwards.
func newMaintenanceCommand(run func(context.Context, *kgo.Client) (time.Time, error)) *cobra.Command {
	var o options
	cmd := &cobra.Command{Args: cli.ExactArgs(0), RunE: func(cmd *cobra.Command, _ []string) error {
		return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
			until, err := run(ctx, cl)
			if err != nil {
				return err
			}
			result, text := maintenance{}, "no maintenance is in progress"
			if time.Until(until) > 0 {
				result = maintenance{true, &until}
				text = "self-healing is paused for maintenance until " + until.Format(time.RFC3339)
			}
			return o.Print(cmd.OutOrStdout(), result, func(w io.Writer) { cli.Linef(w, "%s", text) })
		})
	}}
	o.addCommonFlags(cmd)
	return cmd
}

// shownActions is how many of the latest actions the text of `cluster status` has.
const shownActions = 5

// printHealing prints nothing if self-healing is active and has had nothing to do. h may be nil.
func printHealing(w io.Writer, h *admin.Healing) {
	if h == nil {
		return
	}
	describe := func(n admin.HealingNote) string {
		if n.Partitions > 1 {
			return fmt.Sprintf("(%s, %d partitions): %s", n.Kind, n.Partitions, n.Detail)
		}
		return fmt.Sprintf("(%s): %s", n.Kind, n.Detail)
	}
	if h.Paused != nil {
		cli.Linef(w, "self-healing is paused %s", describe(*h.Paused))
	}
	if h.Moves > 0 {
		cli.Linef(w, "self-healing is moving %d partition(s) with %s", h.Moves, formatBytes(h.MoveBytes))
	}
	for _, n := range h.Waits {
		cli.Linef(w, "self-healing waits %s", describe(n))
	}
	for _, n := range h.Actions[max(0, len(h.Actions)-shownActions):] {
		cli.Linef(w, "self-healing at %s %s", n.Time.Format(time.RFC3339), describe(n))
	}
}
