package admincmd

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/export"
)

func newClusterExport() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Print the brokers, racks, voters, configs and topics as a file to simulate",
		Long: `Print a YAML file with the brokers, racks, voters, disks, configs, topics and their placement, for
sim sweep --cluster and sim serve --cluster. It has no secrets or records, and changes only when the
cluster does, so it can be kept in git. The cluster may also be Apache Kafka.

If something cannot be read, the file and the error say what, and the exit code is 15.`,
		Example: `  highwater cluster export -b kafka-1:9092 > cluster.yaml
  highwater sim sweep --cluster cluster.yaml --html report.html`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var r *export.Result
			err := o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) (err error) {
				r, err = export.Read(ctx, cl)
				return err
			})
			if err != nil {
				return err
			}
			return o.printExport(cmd.OutOrStdout(), r.File.Format(exportComments(r)...), r.File.Incomplete, r.Omitted)
		},
	}
	o.addCommonFlags(cmd)
	return cmd
}

// printExport prints the text of a file, and fails if something is missing from it. What it omits is deliberate.
func (o *options) printExport(w io.Writer, text string, missing, omitted []string) error {
	report := map[string]any{
		"file": text, "missing": append([]string{}, missing...), "omitted": append([]string{}, omitted...),
	}
	err := o.Print(w, report, func(w io.Writer) { cli.Linef(w, "%s", strings.TrimSuffix(text, "\n")) })
	if err == nil && len(missing) > 0 {
		return cli.WithCode(cli.ExitPartial, "the file is incomplete. It lacks:\n  %s", strings.Join(missing, "\n  "))
	}
	return err
}

func exportComments(r *export.Result) []string {
	comments := []string{"Test this cluster with: highwater sim sweep --cluster FILE"}
	if len(r.Omitted) > 0 {
		comments = append(comments, "Broker configs that are secret, belong to a host or are not simulated:")
	}
	for keys := range slices.Chunk(r.Omitted, 3) {
		comments = append(comments, strings.Join(keys, " "))
	}
	return comments
}
