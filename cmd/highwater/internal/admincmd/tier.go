package admincmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/time/rate"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/tiered"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/retry"
)

// newTier returns the `tier` command.
func newTier() *cobra.Command {
	return cli.Group("tier", "Inspect, verify and restore tiered storage",
		newTierStatus(), newTierVerify(), newTierRestore(), newTierClaim())
}

type tierOptions struct {
	options
	from    objectstore.Config
	retries retry.Policy
}

func (o *tierOptions) addStoreFlags(cmd *cobra.Command, usage string) {
	cmd.Flags().StringVar(&o.from.URL, "from", "", usage)
	cmd.Flags().StringVar(&o.from.Endpoint, "endpoint", "",
		"`URL` of the S3 server of --from or else of the cluster (default: the cluster's, or $AWS_ENDPOINT_URL)")
	cmd.Flags().StringVar(&o.from.Region, "region", "", "`REGION` of that bucket")
	cmd.Flags().DurationVar(&o.retries.For, "retry-for", 2*time.Minute,
		"how long to retry a request while the object store is unavailable")
	notices := &rate.Sometimes{Interval: backupProgressInterval}
	o.retries.OnRetry = func(err error) { notices.Do(func() { cli.Linef(cmd.ErrOrStderr(), "retrying: %v", err) }) }
}

// clusterStore returns the ID and the store of the cluster. Without --from, the flags override its location.
func (o *tierOptions) clusterStore(ctx context.Context, cl *kgo.Client) (string, objectstore.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	id, c, err := tiered.Cluster(ctx, cl)
	if err != nil {
		return "", nil, err
	}
	if o.from.Endpoint == "" {
		o.from.Endpoint, o.from.Region = c.Endpoint, cmp.Or(o.from.Region, c.Region)
	}
	if o.from.URL == "" {
		c.Endpoint, c.Region = o.from.Endpoint, o.from.Region
	}
	store, err := objectstore.Open(c)
	return id, objectstore.Patient{Store: store, Policy: o.retries}, err
}

func (o *tierOptions) openSource() (objectstore.Store, error) {
	store, err := objectstore.Open(o.from)
	if err != nil {
		return nil, cli.Usagef("--from: %w", err)
	}
	return objectstore.Patient{Store: store, Policy: o.retries}, nil
}

// describe returns the named topics, or all, and the state of their tiered partitions.
func (o *tierOptions) describe(
	ctx context.Context, cl *kgo.Client, names []string,
) ([]admin.Topic, *admin.Tiering, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	topics, err := admin.ListTopics(ctx, cl, false)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range names {
		if !slices.ContainsFunc(topics, func(t admin.Topic) bool { return t.Name == name }) {
			_, err := admin.FindTopic(ctx, cl, name) // tells a hidden topic from a missing one
			return nil, nil, cli.TopicError(cmp.Or(err, error(kerr.UnknownTopicOrPartition)), name)
		}
	}
	topics = slices.DeleteFunc(topics, func(t admin.Topic) bool {
		return len(names) > 0 && !slices.Contains(names, t.Name)
	})
	return topics, admin.DescribeTiering(ctx, cl, topics), nil
}

func newTierStatus() *cobra.Command {
	var o tierOptions
	cmd := &cobra.Command{
		Use:   "status [TOPIC...]",
		Short: "Show which offsets are local and which are remote",
		Long: `Ask the leaders of tiered partitions for their state. Remote storage holds the offsets from START to
REMOTE END, and local disks those from LOCAL START to END. PENDING is what is due for upload. The exit
code is 10 if uploads or remote reads are failing, or a leader does not respond.`,
		Example: "  highwater tier status\n  highwater tier status orders --output json",
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				_, t, err := o.describe(ctx, cl, args)
				if err == nil {
					err = o.Print(cmd.OutOrStdout(), t, func(w io.Writer) { printTierStatus(w, t) })
				}
				if err == nil && len(t.Findings)+len(t.Unknown) > 0 {
					return cli.WithCode(cli.ExitFinding, "tiered storage: %d finding(s), %d partition(s) unknown",
						len(t.Findings), len(t.Unknown))
				}
				return err
			})
		},
	}
	o.addCommonFlags(cmd)
	return cmd
}

func printTierStatus(w io.Writer, t *admin.Tiering) {
	if len(t.Partitions) == 0 {
		cli.Linef(w, "no tiered partitions")
	} else {
		cli.Table(w, func(row func(...any)) {
			row("TOPIC", "PARTITION", "LEADER", "START", "LOCAL START", "REMOTE END", "END", "REMOTE", "PENDING")
			for _, p := range t.Partitions {
				row(p.Topic, p.Partition, p.Leader, p.LogStart, p.LocalStart, p.RemoteEnd, p.HighWatermark,
					formatSize(p.RemoteBytes), formatSize(p.PendingBytes))
			}
		})
	}
	for _, f := range t.Findings {
		cli.Linef(w, "%s (%d partition(s)): %s", f.ID, f.Count, f.Reason)
	}
	for _, p := range t.Unknown {
		cli.Linef(w, "no report for %s", p)
	}
}

func formatSize(bytes int64) string {
	if bytes < 0 {
		return "-"
	}
	return humanize.IBytes(uint64(bytes))
}

func printTierReports(w io.Writer, reports []tiered.Report) {
	if len(reports) == 0 {
		cli.Linef(w, "no tiered partitions")
		return
	}
	cli.Table(w, func(row func(...any)) {
		row("TOPIC", "PARTITION", "START", "END", "SEGMENTS", "SIZE", "UNREFERENCED", "PROBLEMS")
		for _, r := range reports {
			row(cli.Text(r.Topic), r.Partition, r.Start, r.End, r.Segments,
				formatSize(r.Bytes), r.Orphans, len(r.Problems))
		}
	})
	for _, r := range reports {
		for _, text := range slices.Concat(r.Problems, r.Notes) {
			cli.Linef(w, "%s: %s", fmt.Sprint(cli.Text(r.Topic), "-", r.Partition), text)
		}
	}
}

// newTierProgress returns a progress display for the segments of topics.
func newTierProgress(cmd *cobra.Command, topics []*tiered.Topic) *cli.Progress {
	total := 0
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Manifest != nil {
				total += len(p.Manifest.Segments)
			}
		}
	}
	return cli.NewProgress(cmd.ErrOrStderr(), uint64(total))
}
