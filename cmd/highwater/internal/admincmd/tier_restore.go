package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/tiered"
	"github.com/highwater-log/highwater/server/objectstore"
)

type restoreOptions struct {
	tierOptions
	tiered.Restorer
	name     string
	takeOver bool
	configs  []string
}

// restoreResult is the output for one topic.
type restoreResult struct {
	Topic      string          `json:"topic"`
	Restored   bool            `json:"restored"`
	Error      string          `json:"error,omitempty"`
	Partitions []tiered.Report `json:"partitions"`
	// SkippedConfigs has the stored configs whose keys no longer exist.
	SkippedConfigs []string `json:"skipped_configs,omitempty"`
}

func newTierRestore() *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Use:   "restore [TOPIC...]",
		Short: "Rebuild topics from remote storage alone",
		Long: `Create the topics that a store holds, or the named ones, with their configuration and with every uploaded
record at its original offset. Records that were never uploaded, consumer offsets and ACLs are not restored.

With --from, the objects are verified and copied to the cluster's own store, and the source is not changed.
Without it, the cluster adopts the objects in its own store, which takes seconds. If another cluster owns
that store, stop that cluster for good and add --take-over.

A topic whose retention would delete restored records at once is refused, until you choose a limit with
--config, or add --allow-expiry.

The command reads and writes the stores itself, with the credentials in its own environment. The exit code
is 10 if objects are missing or corrupt, and 15 if a stored config no longer exists.`,
		Example: `  highwater tier restore --take-over
  highwater tier restore orders --from s3://backups/prod --as orders-2024 --config retention.ms=-1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case o.name != "" && len(args) != 1:
				return cli.Usagef("tier restore: --as needs exactly one topic")
			case o.takeOver && o.from.URL != "":
				return cli.Usagef("tier restore: --take-over applies to the cluster's own store, so omit --from")
			}
			o.Configs = map[string]string{}
			for _, entry := range o.configs {
				key, value, ok := strings.Cut(entry, "=")
				o.Configs[key] = value
				if !ok {
					return cli.Usagef("--config %q is not KEY=VALUE", entry)
				}
			}
			return o.Explain(o.run(cmd, args))
		},
	}
	o.addCommonFlags(cmd)
	o.addStoreFlags(cmd, "copy the topics from the store at this `URL`")
	flags := cmd.Flags()
	flags.StringVar(&o.name, "as", "", "give the restored topic this `NAME`")
	flags.BoolVar(&o.takeOver, "take-over", false, "make this cluster the owner of its store, in place of another")
	flags.Int16Var(&o.Replicas, "replicas", -1, "replication factor; -1 for the cluster's default")
	flags.StringArrayVar(&o.configs, "config", nil, "set a topic config, as `KEY=VALUE`; may be repeated")
	flags.BoolVar(&o.AllowMissing, "allow-missing", false,
		"restore despite missing or corrupt objects; without --from, objects that no manifest names are deleted")
	addAllowExpiryFlag(cmd, &o.AllowExpiry)
	flags.BoolVar(&o.DryRun, "dry-run", false, "show what would be restored")
	return cmd
}

func (o *restoreOptions) run(cmd *cobra.Command, names []string) error {
	ctx := cmd.Context()
	cl, err := o.Open(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	cluster, own, err := o.clusterStore(ctx, cl)
	if err != nil {
		return err
	}
	o.Kafka, o.Timeout, o.Source = cl, o.Client.Timeout, own
	if o.from.URL != "" {
		o.Source, err = o.openSource()
		if err != nil {
			return err
		}
		o.Target = own
	}
	topics, err := tiered.Scan(ctx, o.Source, names)
	if err == nil && len(topics) == 0 {
		err = fmt.Errorf("%s holds no topics", cmp.Or(o.from.URL, "the cluster's store"))
	}
	if err == nil {
		err = o.requireOwner(ctx, own, cluster)
	}
	if err != nil {
		return err
	}
	progress := newTierProgress(cmd, topics)
	o.Step = progress.Step
	var results []restoreResult
	var failures []error
	skipped := 0
	for _, t := range topics {
		r := restoreResult{Topic: cmp.Or(o.name, t.Latest.Topic)}
		r.Partitions, err = o.Restore(ctx, t, r.Topic)
		_, r.SkippedConfigs = t.StoredConfigs()
		skipped += len(r.SkippedConfigs)
		r.Restored = err == nil && !o.DryRun
		if err != nil {
			r.Error = admin.ErrorText(err)
			failures = append(failures, fmt.Errorf("topic %q is not restored: %w", r.Topic, err))
		}
		results = append(results, r)
	}
	progress.Clear()
	printed := o.Print(cmd.OutOrStdout(), results, func(w io.Writer) { o.print(w, results) })
	err = errors.Join(append(failures, printed)...)
	if errors.Is(err, tiered.ErrIncomplete) {
		return cli.WithCode(cli.ExitFinding, "%w\nRestore the remaining records with --allow-missing", err)
	}
	return cmp.Or(explainExpiry(err), skippedError(skipped))
}

// requireOwner checks that the cluster owns its store, or makes it the owner.
func (o *restoreOptions) requireOwner(ctx context.Context, store objectstore.Store, cluster string) error {
	switch owner, err := tiered.Owner(ctx, store); {
	case err != nil || owner == cluster:
		return err
	case o.takeOver && o.DryRun:
		return nil
	case o.takeOver:
		return tiered.TakeOver(ctx, store, cluster)
	case owner == "":
		return errors.New("the brokers have not claimed their store, or see another at its URL: check their logs")
	case o.from.URL != "":
		return fmt.Errorf("the cluster's store belongs to cluster %q: give this cluster a prefix of its own", owner)
	default:
		return fmt.Errorf("the store belongs to cluster %q, not to this one (%s)\n"+
			"If that cluster is gone for good, add --take-over", owner, cluster)
	}
}

func (o *restoreOptions) print(w io.Writer, results []restoreResult) {
	var reports []tiered.Report
	for _, r := range results {
		reports = append(reports, r.Partitions...)
	}
	printTierReports(w, reports)
	for _, r := range results {
		if r.Restored {
			cli.Linef(w, "restored topic %s", r.Topic)
		}
		printSkippedConfigs(w, r.SkippedConfigs)
	}
	if o.DryRun {
		cli.Linef(w, "dry run: nothing was changed")
	}
}
