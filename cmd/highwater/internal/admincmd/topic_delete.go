package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
)

type topicOptions struct{ options }

// command adds the common flags to cmd, and makes it call run with the name of its topic.
func (o *topicOptions) command(
	cmd *cobra.Command, run func(ctx context.Context, cl *kgo.Client, name string) error,
) *cobra.Command {
	o.addCommonFlags(cmd)
	o.AddDryRunFlag(cmd, "check the request and show the topic's size, but change nothing")
	cmd.Args = cli.ExactArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if args[0] == "" {
			return cli.Usagef("the topic name is empty: %s", cmd.UseLine())
		}
		return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error { return run(ctx, cl, args[0]) })
	}
	return cmd
}

// deletion is the result of `topic delete`.
type deletion struct {
	Name   string `json:"name"`
	ID     string `json:"id"`
	DryRun bool   `json:"dry_run"`
	// PurgeAt is when the topic leaves the trash. It is nil if the topic is erased at once.
	PurgeAt         *time.Time `json:"purge_at"`
	*admin.Contents            // only in a dry run
}

func newTopicDelete() *cobra.Command {
	var o topicOptions
	var purge bool
	cmd := &cobra.Command{
		Use:   "delete TOPIC",
		Short: "Delete a topic; it can be undeleted for a while",
		Long: `The topic is gone for clients at once, and its name is free. Its records stay in the trash for
topic.trash.retention.ms, one day by default, unless a disk fills. See 'highwater topic undelete'.`,
		Example: "  highwater topic delete orders --dry-run\n  highwater topic delete orders --purge",
	}
	cmd.Flags().BoolVar(&purge, "purge", false, "erase the records at once; this cannot be undone")
	return o.command(cmd, func(ctx context.Context, cl *kgo.Client, name string) error {
		t, err := admin.FindTopic(ctx, cl, name)
		if err != nil {
			return cli.TopicError(err, name)
		}
		d := deletion{Name: name, ID: t.ID, DryRun: o.IsDryRun()}
		if d.DryRun {
			err = d.preview(ctx, cl, &t, purge)
		} else {
			err = d.apply(ctx, cl, &t, purge)
		}
		if err != nil {
			return cli.TopicError(err, name)
		}
		return o.Print(cmd.OutOrStdout(), d, func(w io.Writer) {
			if d.PurgeAt == nil {
				cli.Linef(w, "%s %s", o.Verb("deleted and erased", "delete and erase"), name)
			} else {
				cli.Linef(w, "%s %s\nUntil %s, undo that with: highwater topic undelete %[2]s",
					o.Verb("deleted", "delete"), name, formatTime(*d.PurgeAt))
			}
			if d.Contents != nil {
				printContents(w, d.Contents)
			}
		})
	})
}

func (d *deletion) preview(ctx context.Context, cl *kgo.Client, t *admin.Topic, purge bool) error {
	if err := admin.PurgeLive(ctx, cl, t, true); err != nil && !errors.Is(err, admin.ErrNotHighwater) {
		return err
	}
	d.Contents = &admin.Measure(ctx, cl, *t)[0]
	if purge || metadata.IsCoordinatorTopic(t.Name) {
		return nil
	}
	switch ms, err := admin.TrashRetention(ctx, cl); {
	case err != nil:
		d.Unknown = append(d.Unknown, fmt.Sprintf("the topic may be kept: cannot read %s: %v", metadata.TrashRetention,
			err))
	case ms > 0:
		const centuryMs = 100 * 365 * 86_400_000
		d.PurgeAt = new(time.Now().UTC().Add(time.Duration(min(ms, centuryMs)) * time.Millisecond))
	}
	return nil
}

func (d *deletion) apply(ctx context.Context, cl *kgo.Client, t *admin.Topic, purge bool) error {
	if purge {
		if err := admin.PurgeLive(ctx, cl, t, false); !errors.Is(err, admin.ErrNotHighwater) {
			return err
		}
	}
	if err := admin.DeleteTopic(ctx, cl, t.Name); err != nil {
		return err
	}
	kept, err := admin.AwaitDeletion(ctx, cl, t)
	if err != nil {
		return fmt.Errorf("topic %q is deleted, but the trash cannot be read: %w", t.Name, err)
	}
	if kept != nil {
		d.PurgeAt = &kept.PurgeAt
	}
	return nil
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func printContents(w io.Writer, c *admin.Contents) {
	cli.Linef(w, "%d partition(s), %d offset(s), %d byte(s) on the brokers' disks, %d in remote storage", c.Partitions,
		c.Offsets, c.LocalBytes, c.RemoteBytes)
	for _, reason := range c.Unknown {
		cli.Linef(w, "warning: %s", reason)
	}
}

func listDeleted(ctx context.Context, cl *kgo.Client, w io.Writer, out *cli.Output) error {
	deleted, err := admin.ListDeleted(ctx, cl, "")
	if err != nil {
		return err
	}
	topics := admin.MeasureDeleted(ctx, cl, deleted...)
	return out.Print(w, topics, func(w io.Writer) { printDeleted(w, topics) })
}

func printDeleted(w io.Writer, topics []admin.MeasuredTopic) {
	if len(topics) == 0 {
		cli.Linef(w, "no deleted topics")
		return
	}
	cli.Table(w, func(row func(columns ...any)) {
		row("TOPIC", "ID", "DELETED", "KEPT UNTIL", "PARTITIONS", "OFFSETS", "LOCAL BYTES", "REMOTE BYTES")
		for _, t := range topics {
			row(t.Name, t.ID, formatTime(t.DeletedAt), formatTime(t.PurgeAt), t.Partitions, t.Offsets, t.LocalBytes,
				t.RemoteBytes)
		}
	})
	for _, t := range topics {
		for _, reason := range t.Unknown {
			cli.Linef(w, "warning: %s: %s", t.Name, reason)
		}
	}
}

// selectDeleted returns the deleted topic with a name and, unless that is empty, an ID. There must be exactly one,
// unless all is set.
func selectDeleted(ctx context.Context, cl *kgo.Client, name, id string, all bool) ([]admin.MeasuredTopic, error) {
	deleted, err := admin.ListDeleted(ctx, cl, name)
	if err != nil {
		return nil, err
	}
	deleted = slices.DeleteFunc(deleted, func(d admin.DeletedTopic) bool { return id != "" && d.ID != id })
	if len(deleted) == 0 {
		if _, err := admin.FindTopic(ctx, cl, name); errors.Is(err, kerr.TopicAuthorizationFailed) {
			return nil, fmt.Errorf("look for topic %q in the trash: %w", name, err)
		}
		return nil, fmt.Errorf("the trash has no such topic %q that this user may describe\n"+
			"List its topics with: highwater topic list --deleted", name)
	}
	topics := admin.MeasureDeleted(ctx, cl, deleted...)
	if len(topics) > 1 && !all {
		var list strings.Builder
		printDeleted(&list, topics)
		return nil, fmt.Errorf("%d deleted topics had the name %q\n%sChoose one with --id", len(topics), name, &list)
	}
	return topics, nil
}

func addIDFlag(cmd *cobra.Command, id *string) {
	cmd.Flags().StringVar(id, "id", "", "the topic's `ID`, if several deleted topics had its name")
}

func newTopicPurge() *cobra.Command {
	var o topicOptions
	var id string
	var all bool
	cmd := &cobra.Command{
		Use:   "purge TOPIC",
		Short: "Erase a deleted topic for good",
		Long: `Remove a topic from the trash. The brokers then delete its files and its remote objects in the
background; a broker that is down does so when it starts. An existing topic of that name is not affected.`,
		Example: "  highwater topic purge orders --dry-run\n  highwater topic purge orders --all",
	}
	addIDFlag(cmd, &id)
	cmd.Flags().BoolVar(&all, "all", false, "purge every deleted topic that had this name")
	return o.command(cmd, func(ctx context.Context, cl *kgo.Client, name string) error {
		topics, err := selectDeleted(ctx, cl, name, id, all)
		if err != nil {
			return err
		}
		for i := range topics {
			if err := admin.Purge(ctx, cl, &topics[i].DeletedTopic, o.IsDryRun()); err != nil {
				return fmt.Errorf("purge %s with ID %s, after %d other(s): %w", name, topics[i].ID, i, err)
			}
		}
		return o.Print(cmd.OutOrStdout(), topics, func(w io.Writer) {
			for i, t := range topics {
				cli.Linef(w, "%s %s with ID %s", o.Verb("purged", "purge"), t.Name, t.ID)
				printContents(w, &topics[i].Contents)
			}
		})
	})
}
