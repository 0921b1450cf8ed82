package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/backup"
)

type backupRestoreOptions struct {
	backupOptions
	restore backup.RestoreOptions
	until   string
	configs []string
	cancel  bool
}

func newBackupRestore() *cobra.Command {
	var o backupRestoreOptions
	cmd := &cobra.Command{
		Use:   "restore [TOPIC...] --from URL",
		Short: "Restore a backup into an empty cluster, or some topics into any",
		Long: `Without names, restore everything into a cluster of any size that has no topics. With names, restore
those topics and their groups' offsets into a cluster that may be in use. Nothing is overwritten.

Records keep their offsets. The topics become writable together, when all is in place. After an
interruption, repeat the command to continue. Start applications only when it has finished.

If retention could delete restored records at once, the command changes nothing until you choose a
limit with --config, or add --allow-expiry.

The exit code is 10 if the backup is damaged, or may lack records of the time --until. It is 15 if
the restore has finished without something that it lists: from a partial backup, with --allow-inexact,
because the newest backup excludes a topic that an earlier one has, or because a config no longer exists.` +
			clusterstate.Restore.Help(),
		Example: `  highwater backup restore --from s3://backups/prod
  highwater backup restore orders --as orders-before --until 2030-01-31T09:00:00Z --from s3://backups/prod`,
		RunE: func(cmd *cobra.Command, topics []string) error {
			if o.cancel {
				return o.runCancel(cmd, topics)
			}
			if err := o.parse(topics); err != nil {
				return err
			}
			return o.withCluster(cmd, func(r *backup.Repository, c backup.Cluster, rate int64) error {
				o.restore.Rate = rate
				result, err := r.Restore(cmd.Context(), c, o.restore)
				if err != nil {
					return explainExpiry(err)
				}
				err = o.Print(cmd.OutOrStdout(), result, func(w io.Writer) { printRestored(w, result) })
				return cmp.Or(err, partialError("the restore", result.Omissions),
					skippedError(len(result.SkippedConfigs)))
			})
		},
	}
	o.addFlags(cmd, "from")
	o.addClusterFlags(cmd, "0")
	flags := cmd.Flags()
	flags.StringVar(&o.restore.ID, "backup", "", "`ID` of the backup (default: the newest, or those around --until)")
	flags.StringVar(&o.restore.As, "as", "", "give the restored topic this `NAME`")
	flags.StringVar(&o.until, "until", "", "restore the state at this `TIME`, such as 3h or a timestamp")
	flags.BoolVar(&o.restore.AllowInexact, "allow-inexact", false,
		"with --until, continue although compaction or deletion may have removed records of that time")
	addAllowExpiryFlag(cmd, &o.restore.AllowExpiry)
	flags.StringSliceVar(&o.restore.Without, "without", nil,
		"leave out these `PARTS`: offsets, users, acls, quotas, configs")
	flags.IntVar(&o.restore.Replicas, "replicas", 0,
		"replication factor (default: as before, or the number of brokers)")
	flags.StringArrayVar(&o.configs, "config", nil, "set a config of every topic, as `KEY=VALUE`; may be repeated")
	flags.BoolVar(&o.cancel, "cancel", false, "instead, delete the topics of all unfinished restores")
	flags.BoolVar(&o.restore.DryRun, "dry-run", false, "show what would be restored, or deleted by --cancel")
	return cmd
}

func (o *backupRestoreOptions) parse(topics []string) (err error) {
	r := &o.restore
	r.Topics, r.Configs = topics, map[string]string{}
	switch {
	case r.As != "" && len(topics) != 1:
		return cli.Usagef("backup restore: --as needs exactly one topic")
	case r.As != "" && metadata.InternalTopic(r.As):
		return cli.Usagef("--as: %s is an internal topic", r.As)
	case r.Replicas < 0 || r.Replicas > math.MaxInt16:
		return cli.Usagef("--replicas must be from 1 to %d, not %d", math.MaxInt16, r.Replicas)
	}
	parts := []string{backup.PartOffsets, backup.PartUsers, backup.PartACLs, backup.PartQuotas, backup.PartConfigs}
	for _, part := range r.Without {
		if !slices.Contains(parts, part) {
			return cli.Usagef("--without: %q is not one of %s", part, strings.Join(parts, ", "))
		}
	}
	for _, entry := range o.configs {
		key, value, ok := strings.Cut(entry, "=")
		if !ok {
			return cli.Usagef("--config %q is not KEY=VALUE", entry)
		}
		r.Configs[key] = value
	}
	if o.until != "" {
		r.Until, err = cli.ParseTime("until", o.until, time.Now())
	}
	return err
}

func (o *backupRestoreOptions) runCancel(cmd *cobra.Command, topics []string) error {
	if len(topics) > 0 {
		return cli.Usagef("backup restore: --cancel applies to all unfinished restores, so name no topics")
	}
	return printResult(cmd, &o.options, func(ctx context.Context, cl *kgo.Client) ([]backup.Canceled, error) {
		return backup.Cancel(ctx, backup.Cluster{Client: cl, Timeout: o.Timeout}, o.restore.DryRun)
	}, func(w io.Writer, canceled []backup.Canceled) {
		verb := "deleted"
		if o.restore.DryRun {
			verb = "would delete"
		}
		for _, c := range canceled {
			cli.Linef(w, "%s %s and its %d topic(s): %s",
				verb, c.Mirror, len(c.Topics), strings.Join(c.Topics, ", "))
		}
		if len(canceled) == 0 {
			cli.Linef(w, "no restore is unfinished")
		}
	})
}

func addAllowExpiryFlag(cmd *cobra.Command, allow *bool) {
	cmd.Flags().BoolVar(allow, "allow-expiry", false,
		"keep the topics' retention, although it may delete restored records at once")
}

// explainExpiry adds the remedies to the error of a restore that retention would undo.
func explainExpiry(err error) error {
	if !errors.Is(err, admin.ErrWouldExpire) {
		return err
	}
	return fmt.Errorf("%w\nKeep the records with --config retention.ms=-1 or --config retention.bytes=-1, or let them "+
		"go with --allow-expiry", err)
}

func printSkippedConfigs(w io.Writer, configs []string) {
	for _, config := range configs {
		cli.Linef(w, "skipped: %s, because that key no longer exists", cli.Text(config))
	}
}

// skippedError returns the error for a restore that has skipped count configs, or nil.
func skippedError(count int) error {
	if count == 0 {
		return nil
	}
	return cli.WithCode(cli.ExitPartial, "the restore has skipped %d config(s) that no longer exist: see the output",
		count)
}

func printRestored(w io.Writer, r *backup.Restored) {
	cli.Table(w, func(row func(...any)) {
		row("TOPIC", "PARTITIONS", "REPLICAS", "RECORDS", "SIZE")
		for _, t := range r.Topics {
			row(t.Name, t.Partitions, t.Replicas, t.Records, formatBytes(t.Bytes))
		}
	})
	printNotes(w, r.Notes)
	if len(r.Earlier) > 0 {
		cli.Linef(w, "earlier backups used: %s", strings.Join(r.Earlier, ", "))
	}
	printOmissions(w, "", r.Omissions)
	printSkippedConfigs(w, r.SkippedConfigs)
	verb := "restored"
	if r.DryRun {
		verb = "would restore"
	}
	if r.Configs > 0 {
		cli.Linef(w, "%s %d config(s) of groups, client metrics and the cluster", verb, r.Configs)
	}
	cli.Linef(w, "%s backup %s as of %s: %d topic(s), %d offset(s) of %d group(s), %d user(s), %d ACL(s), %d quota(s)",
		verb, r.Backup, r.Time.Format(backupTimeLayout), len(r.Topics), r.Offsets, r.Groups, r.Users, r.ACLs, r.Quotas)
}
