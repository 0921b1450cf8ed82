package admincmd

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

func newGroupConfig() *cobra.Command {
	var o options
	var remove []string
	cmd := &cobra.Command{
		Use:   "config GROUP [KEY=VALUE]...",
		Short: "Show or change the configuration of a group, which need not exist yet",
		Example: `  highwater group config billing
  highwater group config billing share.auto.offset.reset=earliest --delete share.delivery.count.limit`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usagef("group config: give a group name")
			}
			if err := cli.CheckGroupName(args[0]); err != nil {
				return err
			}
			type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
			var changes []change
			for _, arg := range args[1:] {
				key, value, ok := strings.Cut(arg, "=")
				if !ok {
					return cli.Usagef("group config: %q is not KEY=VALUE", arg)
				}
				changes = append(changes, change{Name: key, Value: &value})
			}
			for _, key := range remove {
				changes = append(changes, change{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete})
			}
			return printResult(cmd, &o, func(ctx context.Context, cl *kgo.Client) (map[string]string, error) {
				return admin.GroupConfigs(ctx, cl, args[0], changes)
			}, func(w io.Writer, values map[string]string) {
				for _, key := range cli.SortedKeys(values) {
					cli.Linef(w, "%s", cli.Text(key+"="+values[key]))
				}
			})
		},
	}
	o.addCommonFlags(cmd)
	cmd.Flags().StringArrayVar(&remove, "delete", nil, "`KEY` to reset to the broker's default; repeatable")
	return cmd
}
