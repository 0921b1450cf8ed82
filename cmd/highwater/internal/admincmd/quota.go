package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
)

// newQuota returns the `quota` command.
func newQuota() *cobra.Command {
	return cli.Group("quota", "Limit what users, clients and addresses may use",
		newQuotaSubcommand(&cobra.Command{
			Use: "set KEY=VALUE...", Short: "Set quotas of one entity",
			Long: `Set quotas, each per second and per broker. Users and client IDs have producer_byte_rate,
consumer_byte_rate, request_percentage and controller_mutation_rate. Addresses have
connection_creation_rate.`,
			Example: `  highwater quota set --user alice producer_byte_rate=10MB consumer_byte_rate=20MB
  highwater quota set --default-ip connection_creation_rate=50`,
		}),
		newQuotaSubcommand(&cobra.Command{
			Use: "list", Short: "List quotas", Example: "  highwater quota list --user alice", Args: cli.ExactArgs(0),
		}),
		newQuotaSubcommand(&cobra.Command{
			Use: "delete KEY...", Short: "Delete quotas of one entity",
			Example: "  highwater quota delete --user alice producer_byte_rate",
		}))
}

var quotaEntityTypes = []string{event.QuotaUser, event.QuotaClientID, event.QuotaIP}

type quotaOptions struct {
	options
	names    [3]string // parallel to entityTypes
	defaults [3]bool
}

func newQuotaSubcommand(cmd *cobra.Command) *cobra.Command {
	o := &quotaOptions{}
	for i, kind := range quotaEntityTypes {
		cmd.Flags().StringVar(&o.names[i], kind, "", "the "+kind+" with this `NAME`")
		cmd.Flags().BoolVar(&o.defaults[i], "default-"+kind, false, "each "+kind+" without a quota of its own")
	}
	o.addCommonFlags(cmd)
	if cmd.Name() == "delete" {
		o.AddDryRunFlag(cmd, "show the quotas that would be deleted")
	}
	cmd.RunE = o.run
	return cmd
}

func (o *quotaOptions) run(cmd *cobra.Command, args []string) error {
	q, remove, err := o.parse(cmd, args)
	if err != nil {
		return cli.Usagef("quota %s: %w", cmd.Name(), err)
	}
	return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		if o.IsDryRun() {
			return o.previewDelete(ctx, cl, cmd.OutOrStdout(), q, remove)
		}
		quotas := []admin.Quota{q}
		if len(args) == 0 {
			quotas, err = admin.Quotas(ctx, cl, q.Entity)
		} else {
			err = admin.AlterQuota(ctx, cl, q, remove...)
		}
		if err != nil {
			return err
		}
		return o.Print(cmd.OutOrStdout(), quotas, func(w io.Writer) {
			if remove != nil {
				cli.Linef(w, "deleted %s of %s", strings.Join(remove, ", "), describeQuotas(q.Entity))
			} else {
				printQuotas(w, quotas)
			}
		})
	})
}

// previewDelete prints those of the keys that are set for exactly the entity of q.
func (o *quotaOptions) previewDelete(
	ctx context.Context, cl *kgo.Client, w io.Writer, q admin.Quota, keys []string,
) error {
	found, err := admin.Quotas(ctx, cl, q.Entity)
	if err != nil {
		return err
	}
	for _, set := range found {
		for _, key := range keys {
			if value, ok := set.Values[key]; ok && len(set.Entity) == len(q.Entity) {
				q.Values[key] = value
			}
		}
	}
	quotas := []admin.Quota{q}
	return o.Print(w, quotas, func(w io.Writer) {
		cli.Linef(w, "would delete %d quota(s)", len(q.Values))
		printQuotas(w, quotas)
	})
}

func (o *quotaOptions) parse(cmd *cobra.Command, args []string) (q admin.Quota, remove []string, err error) {
	q = admin.Quota{Entity: admin.QuotaEntity{}, Values: map[string]float64{}}
	for i, kind := range quotaEntityTypes {
		switch named := cmd.Flags().Changed(kind); {
		case named && o.defaults[i]:
			return q, nil, fmt.Errorf("use either --%s or --default-%[1]s", kind)
		case named:
			q.Entity[kind] = &o.names[i]
		case o.defaults[i]:
			q.Entity[kind] = nil
		}
	}
	if cmd.Name() != "list" && (len(q.Entity) == 0 || len(args) == 0) {
		return q, nil, errors.New("needs an entity, such as --user NAME, and at least one quota")
	}
	if cmd.Name() == "delete" {
		return q, args, nil
	}
	for _, arg := range args {
		key, text, _ := strings.Cut(arg, "=")
		q.Values[key], err = strconv.ParseFloat(text, 64)
		if err != nil {
			n, err := humanize.ParseBytes(text)
			if err != nil || key != event.QuotaProduce && key != event.QuotaFetch {
				return q, nil, fmt.Errorf("%q is not KEY=NUMBER, such as producer_byte_rate=10MB", arg)
			}
			q.Values[key] = float64(n)
		}
	}
	if cmd.Name() == "set" {
		return q, nil, q.Entity.Check()
	}
	return q, nil, nil
}

func describeQuotas(e admin.QuotaEntity) string {
	var parts []string
	for _, kind := range quotaEntityTypes {
		if name, ok := e[kind]; ok {
			parts = append(parts, kind+"="+*cmp.Or(name, new("<default>")))
		}
	}
	return strings.Join(parts, ",")
}

func printQuotas(w io.Writer, quotas []admin.Quota) {
	cli.Table(w, func(row func(...any)) {
		row("ENTITY", "QUOTA", "VALUE")
		for _, q := range quotas {
			for _, key := range cli.SortedKeys(q.Values) {
				row(describeQuotas(q.Entity), key, strconv.FormatFloat(q.Values[key], 'f', -1, 64))
			}
		}
	})
}
