package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/tiered"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
	"github.com/highwater-log/highwater/server/objectstore"
)

func newTierClaim() *cobra.Command {
	var o tierOptions
	cmd := &cobra.Command{
		Use:   "claim",
		Short: "Resume the use of a store that has lost its owner",
		Long: `Write the cluster's ID to its store, if that has no owner. Brokers do this themselves only while
the cluster has no remote records, because an empty store is otherwise the wrong one, or is not mounted.
Use this command after you have emptied or replaced the store on purpose. It accesses the store itself,
with the credentials in its own environment.`,
		Example: "  highwater tier claim",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				cluster, err := o.claim(ctx, cl, cmd.ErrOrStderr())
				if err != nil {
					return err
				}
				return o.Print(cmd.OutOrStdout(), map[string]string{"owner": cluster}, func(w io.Writer) {
					cli.Linef(w, "the store belongs to cluster %s", cluster)
				})
			})
		},
	}
	o.addCommonFlags(cmd)
	return cmd
}

func (o *tierOptions) claim(ctx context.Context, cl *kgo.Client, stderr io.Writer) (cluster string, err error) {
	cluster, store, err := o.clusterStore(ctx, cl)
	if err != nil {
		return "", err
	}
	switch owner, err := tiered.Claim(ctx, store, cluster); {
	case err != nil:
		return "", err
	case owner != cluster:
		return "", fmt.Errorf("the store belongs to cluster %q, not to this one (%s): choose another prefix, or adopt "+
			"its data with 'highwater tier restore --take-over'", owner, cluster)
	}
	warnIfOverwrites(ctx, stderr, store, finding.RemoteOverwrites.Remedy)
	return cluster, nil
}

// warnIfOverwrites probes a store on whose create-only writes a command has relied. remedy starts with the consequence.
func warnIfOverwrites(ctx context.Context, stderr io.Writer, store objectstore.Store, remedy string) {
	switch err := objectstore.NewProbe(store).Run(ctx); {
	case errors.Is(err, objectstore.ErrOverwrites):
		cli.Linef(stderr, "warning: %v. %s", err, remedy)
	case err != nil:
		cli.Linef(stderr, "warning: the check for create-only writes has failed: %v", err)
	}
}
