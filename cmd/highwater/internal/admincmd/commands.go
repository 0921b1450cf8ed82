package admincmd

import (
	"context"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
)

// Commands returns the administrative commands, which the caller adds to the root command.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		newACL(), newApply(), newBackup(), newCluster(), newDLQ(), newExport(), newGroup(), newMirror(), newQuota(),
		newSchema(), newTier(), newTopic(), newTxn(), newUser(),
	}
}

// options holds the flags of every command that contacts a cluster and prints a report.
type options struct {
	cli.Client
	cli.Output
}

func (o *options) addCommonFlags(cmd *cobra.Command) {
	o.AddClientFlags(cmd)
	o.AddOutputFlag(cmd)
}

// printResult prints the result of get, as JSON or with text.
func printResult[T any](
	cmd *cobra.Command, o *options, get func(context.Context, *kgo.Client) (T, error), text func(io.Writer, T),
) error {
	return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		result, err := get(ctx, cl)
		if err != nil {
			return err
		}
		return o.Print(cmd.OutOrStdout(), result, func(w io.Writer) { text(w, result) })
	})
}
