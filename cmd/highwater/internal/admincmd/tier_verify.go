package admincmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/tiered"
	"github.com/highwater-log/highwater/server/retry"
)

func newTierVerify() *cobra.Command {
	var o tierOptions
	var v tiered.Verifier
	cmd := &cobra.Command{
		Use:   "verify [TOPIC...]",
		Short: "Check that every remote object exists and is intact",
		Long: `Download the objects of tiered topics and check them against the committed manifests.
With --from, check what a restore from that store would find; no cluster is needed. The command reads
the store itself, with the credentials in its own environment, and changes nothing. The exit code is 10
if an object is missing or corrupt.`,
		Example: `  highwater tier verify orders
  highwater tier verify --from s3://backups/prod --quick`,
		RunE: func(cmd *cobra.Command, args []string) error {
			run := verifyTierCluster
			if o.from.URL != "" {
				run = verifyTierStore
			}
			reports, err := run(cmd, &o, &v, args)
			if err != nil {
				return o.Explain(err)
			}
			problems := 0
			for _, r := range reports {
				problems += len(r.Problems)
			}
			err = o.Print(cmd.OutOrStdout(), append([]tiered.Report{}, reports...), func(w io.Writer) {
				printTierReports(w, reports)
			})
			if err == nil && problems > 0 {
				return cli.WithCode(cli.ExitFinding, "%d problem(s) in remote storage", problems)
			}
			return err
		},
	}
	o.addCommonFlags(cmd)
	o.addStoreFlags(cmd, "check the store at this `URL` instead of a cluster's")
	cmd.Flags().BoolVar(&v.Quick, "quick", false, "check only the sizes of data objects, without downloading them")
	return cmd
}

func verifyTierStore(
	cmd *cobra.Command, o *tierOptions, v *tiered.Verifier, names []string,
) (all []tiered.Report, err error) {
	v.Store, err = o.openSource()
	if err != nil {
		return nil, err
	}
	topics, err := tiered.Scan(cmd.Context(), v.Store, names)
	if err == nil && len(topics) == 0 {
		err = fmt.Errorf("%s holds no topics", o.from.URL)
	}
	if err != nil {
		return nil, err
	}
	progress := newTierProgress(cmd, topics)
	defer progress.Clear()
	v.Step = progress.Step
	for _, t := range topics {
		for _, p := range t.Partitions {
			r, err := v.Verify(cmd.Context(), t.Latest.Topic, p)
			if err != nil {
				return nil, err
			}
			all = append(all, r)
		}
	}
	return all, nil
}

// describeWhenLed is describe, but waits for every partition to have a leader that responds.
func (o *tierOptions) describeWhenLed(
	ctx context.Context, cl *kgo.Client, names []string,
) (topics []admin.Topic, state *admin.Tiering, err error) {
	waiting, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	err = retry.Do(waiting, retry.Every(250*time.Millisecond), func() (again bool, err error) {
		topics, state, err = o.describe(ctx, cl, names)
		if err != nil || len(state.Unknown) == 0 {
			return false, err
		}
		return true, fmt.Errorf("no leader reports on %s: try again, or use --from", state.Unknown[0])
	})
	return topics, state, err
}

func verifyTierCluster(
	cmd *cobra.Command, o *tierOptions, v *tiered.Verifier, names []string,
) ([]tiered.Report, error) {
	ctx := cmd.Context()
	cl, err := o.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	_, v.Store, err = o.clusterStore(ctx, cl)
	if err != nil {
		return nil, err
	}
	topics, state, err := o.describeWhenLed(ctx, cl, names)
	if err != nil {
		return nil, err
	}
	var all []tiered.Report
	for i, p := range state.Partitions {
		if p.RemoteBytes > 64<<20 {
			cli.Linef(cmd.ErrOrStderr(), "verifying %s-%d (%s), partition %d of %d", p.Topic, p.Partition,
				formatSize(p.RemoteBytes), i+1, len(state.Partitions))
		}
		topic := topics[slices.IndexFunc(topics, func(t admin.Topic) bool { return t.Name == p.Topic })]
		r, err := v.VerifyLive(ctx, cl, topic, p.Partition)
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}
