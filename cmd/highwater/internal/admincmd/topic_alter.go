package admincmd

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/logs"
)

// alterOptions holds the flags of `topic alter`.
type alterOptions struct {
	partitions   int32
	set          []string
	remove       []string
	out          cli.Output
	validateOnly bool
}

func newTopicAlter() *cobra.Command {
	var c cli.Client
	var a alterOptions
	cmd := &cobra.Command{
		Use:   "alter TOPIC",
		Short: "Add partitions to a topic or change its configuration",
		Long: `Change a topic without downtime. All changes are validated before any is applied. Partitions can
only be added. Existing records do not move, so a key may map to a different partition afterwards.
Configuration changes apply to every batch sent after the command returns.`,
		Example: `  highwater topic alter orders --partitions 12
  highwater topic alter orders --config max.message.bytes=2097152 --delete-config segment.bytes
  highwater topic alter orders --config min.insync.replicas=2 --validate-only`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			changes, err := a.parseChanges(cmd)
			if err != nil {
				return err
			}
			return c.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				change := admin.TopicChange{Partitions: a.partitions, Configs: changes, ValidateOnly: a.validateOnly}
				change.ValidateOnly = change.ValidateOnly || a.out.IsDryRun()
				if err := admin.AlterTopic(ctx, cl, args[0], change); err != nil {
					return cli.TopicError(err, args[0])
				}
				report := alteration{Name: args[0], Partitions: a.partitions, Applied: !change.ValidateOnly}
				if a.out.IsDryRun() {
					if err := report.preview(ctx, cl, changes); err != nil {
						return err
					}
				}
				return a.out.Print(cmd.OutOrStdout(), report, func(w io.Writer) {
					report.printPreview(w)
					printTopicChange(w, args[0], change)
				})
			})
		},
	}
	c.AddClientFlags(cmd)
	a.out.AddOutputFlag(cmd)
	a.out.AddDryRunFlag(cmd, "like --validate-only; also show the present values, and what would be deleted")
	cmd.Flags().Int32VarP(&a.partitions, "partitions", "p", 0, "new or present total number of partitions")
	cmd.Flags().StringArrayVar(&a.set, "config", nil, "`KEY=VALUE` to set; may be repeated")
	cmd.Flags().StringArrayVar(&a.remove, "delete-config", nil, "`KEY` to reset to the broker default; may be repeated")
	cmd.Flags().BoolVar(&a.validateOnly, "validate-only", false, "validate the changes without applying them")
	return cmd
}

// alteration is the result of `topic alter`.
type alteration struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions,omitempty"`
	Applied    bool   `json:"applied"`
	// Only a dry run sets these: the present values of the changed configs, and what the topic would no longer keep.
	// Expired is Loss.Offsets, and is also set for a retention.ms that deletes nothing.
	Before  map[string]string `json:"configs_before,omitempty"`
	Loss    *logs.Loss        `json:"loss,omitempty"`
	Expired *int64            `json:"expired_offsets,omitempty"`
}

func (a *alteration) preview(ctx context.Context, cl *kgo.Client, changes []kadm.AlterConfig) error {
	configs, loss, err := logs.PreviewChange(ctx, cl, a.Name, changes)
	a.Before, a.Loss = map[string]string{}, loss
	for _, c := range changes {
		a.Before[c.Name] = configs[c.Name]
		if c.Name == "retention.ms" || loss != nil {
			a.Expired = &cmp.Or(loss, &logs.Loss{}).Offsets
		}
	}
	return err
}

func (a *alteration) printPreview(w io.Writer) {
	for _, key := range cli.SortedKeys(a.Before) {
		cli.Linef(w, "%s: %s is %s now", a.Name, key, a.Before[key])
	}
	if a.Loss != nil {
		cli.Linef(w, "%s: the change %s", a.Name, a.Loss)
	}
}

// parseChanges validates the flags and returns the configuration changes: sets in key order, then deletions.
func (a *alterOptions) parseChanges(cmd *cobra.Command) ([]kadm.AlterConfig, error) {
	set, err := parseConfigs(a.set)
	if err != nil {
		return nil, err
	}
	if len(set) < len(a.set) {
		return nil, cli.Usagef("--config sets the same key twice")
	}
	var changes []kadm.AlterConfig
	for _, key := range slices.Sorted(maps.Keys(set)) {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: set[key]})
	}
	for i, key := range a.remove {
		if _, both := set[key]; both || slices.Contains(a.remove[:i], key) {
			return nil, cli.Usagef("configuration key %q is specified twice", key)
		}
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
	}
	grow := cmd.Flags().Changed("partitions")
	switch {
	case grow && a.partitions < 1:
		return nil, cli.Usagef("--partitions %d: a topic needs at least one partition", a.partitions)
	case !grow && len(changes) == 0:
		return nil, cli.Usagef("nothing to change: specify --partitions, --config or --delete-config")
	}
	return changes, nil
}

func printTopicChange(w io.Writer, topic string, change admin.TopicChange) {
	if change.ValidateOnly {
		cli.Linef(w, "%s: the changes are valid and were not applied", topic)
		return
	}
	if change.Partitions > 0 {
		cli.Linef(w, "%s has %d partition(s)", topic, change.Partitions)
	}
	for _, c := range change.Configs {
		if c.Op == kadm.DeleteConfig {
			cli.Linef(w, "%s: %s reset to the broker default", topic, c.Name)
		} else {
			cli.Linef(w, "%s: %s=%s", topic, c.Name, *c.Value)
		}
	}
}
