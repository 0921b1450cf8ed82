package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

// undeletion is the result of `topic undelete`.
type undeletion struct {
	admin.MeasuredTopic
	As     string `json:"as"`
	DryRun bool   `json:"dry_run"`
	// Expired counts the offsets that are older than retention.ms.
	Expired int64 `json:"expired_offsets"`
}

func newTopicUndelete() *cobra.Command {
	var o topicOptions
	var id, as string
	var pairs []string
	cmd := &cobra.Command{
		Use:   "undelete TOPIC",
		Short: "Bring back a deleted topic with its records, configuration and group offsets",
		Long: `Restore a topic from the trash, with the same ID and offsets. Retention is suspended in the trash,
and applies again by the records' timestamps. If that would delete every record, the command
requires --config retention.ms.`,
		Example: `  highwater topic undelete orders
  highwater topic undelete orders --as orders-old --config retention.ms=-1`,
	}
	addIDFlag(cmd, &id)
	cmd.Flags().StringVar(&as, "as", "", "give the topic this `NAME`, for example if its own has been reused")
	cmd.Flags().StringArrayVar(&pairs, "config", nil, "`KEY=VALUE` to set in the same step; may be repeated")
	return o.command(cmd, func(ctx context.Context, cl *kgo.Client, name string) error {
		configs, err := parseConfigs(pairs)
		if err != nil {
			return err
		}
		topics, err := selectDeleted(ctx, cl, name, id, false)
		if err != nil {
			return err
		}
		u := undeletion{MeasuredTopic: topics[0], As: cmp.Or(as, name), DryRun: o.IsDryRun()}
		u.Expired, err = u.CheckRetention(ctx, cl, configs["retention.ms"])
		if err != nil {
			return fmt.Errorf("%w\nChoose a retention, as with: --config retention.ms=-1", err)
		}
		switch err := admin.Undelete(ctx, cl, &u.DeletedTopic, u.As, configs, u.DryRun); {
		case errors.Is(err, kerr.TopicAlreadyExists):
			return fmt.Errorf("topic %q already exists\nChoose another name with --as, or delete it first", u.As)
		case err != nil:
			return err
		}
		return o.Print(cmd.OutOrStdout(), u, func(w io.Writer) {
			cli.Linef(w, "%s %s as %s", o.Verb("undeleted", "undelete"), name, u.As)
			printContents(w, &u.Contents)
			if u.Expired > 0 {
				cli.Linef(w, "warning: %d offset(s) are older than retention.ms=%d, so retention may delete them now",
					u.Expired, u.RetentionMs)
			}
		})
	})
}
