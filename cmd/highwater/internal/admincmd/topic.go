package admincmd

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

func newTopic() *cobra.Command {
	return cli.Group("topic", "Manage topics and delete old records",
		newTopicCreate(), newTopicList(), newTopicDescribe(), newTopicAlter(), newTopicDelete(),
		newTopicUndelete(), newTopicPurge(), newTopicDeleteRecords(), newTopicHot())
}

// creation holds the flags of `topic create`, and is its result. A count is -1 if it is unknown.
type creation struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions"`
	Replicas   int16  `json:"replication_factor"`
	Existed    bool   `json:"existed"`
	DryRun     bool   `json:"dry_run"`
}

func newTopicCreate() *cobra.Command {
	var o options
	var c creation
	var configs []string
	var ifNotExists bool
	cmd := &cobra.Command{
		Use:   "create TOPIC",
		Short: "Create a topic",
		Example: `  highwater topic create orders --partitions 6
  highwater topic create orders --config max.message.bytes=2097152 --if-not-exists`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, err := parseConfigs(configs)
			if err != nil {
				return err
			}
			c.Name, c.DryRun = args[0], o.IsDryRun()
			return printResult(cmd, &o, func(ctx context.Context, cl *kgo.Client) (*creation, error) {
				create := admin.CreateTopic
				if c.DryRun {
					create = admin.ValidateCreateTopic
				}
				created, err := create(ctx, cl, c.Name, c.Partitions, c.Replicas, settings)
				if ifNotExists && errors.Is(created.Err, kerr.TopicAlreadyExists) {
					return &creation{c.Name, -1, -1, true, c.DryRun}, nil
				}
				c.Partitions, c.Replicas = created.NumPartitions, created.ReplicationFactor
				return &c, cli.TopicError(err, c.Name)
			}, func(w io.Writer, c *creation) { c.print(w, o.Verb("created", "create")) })
		},
	}
	o.addCommonFlags(cmd)
	o.AddDryRunFlag(cmd, "validate the topic without creating it")
	cmd.Flags().BoolVar(&ifNotExists, "if-not-exists", false,
		"if the topic exists, leave it as it is, whatever its settings, and exit with 0")
	cmd.Flags().Int32VarP(&c.Partitions, "partitions", "p", -1, "number of partitions; -1 uses the broker default")
	cmd.Flags().Int16VarP(&c.Replicas, "replication-factor", "r", -1,
		"replicas per partition; -1 uses the broker default")
	cmd.Flags().StringArrayVar(&configs, "config", nil, "topic configuration as `KEY=VALUE`; may be repeated")
	return cmd
}

func (c *creation) print(w io.Writer, verb string) {
	switch {
	case c.Existed:
		cli.Linef(w, "%s already exists, and keeps its settings", c.Name)
	case c.Partitions < 0:
		cli.Linef(w, "%s %s", verb, c.Name)
	default:
		cli.Linef(w, "%s %s with %d partition(s), replication factor %d", verb, c.Name, c.Partitions, c.Replicas)
	}
}

func parseConfigs(pairs []string) (map[string]*string, error) {
	configs := make(map[string]*string)
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return nil, cli.Usagef("--config %q is not KEY=VALUE", pair)
		}
		configs[key] = &value
	}
	return configs, nil
}

func newTopicList() *cobra.Command {
	var o options
	var internal, deleted bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the topics",
		Args:  cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				if deleted {
					return listDeleted(ctx, cl, cmd.OutOrStdout(), &o.Output)
				}
				topics, err := admin.ListTopics(ctx, cl, internal)
				if err != nil {
					return err
				}
				return o.Print(cmd.OutOrStdout(), topics, func(w io.Writer) { printTopics(w, topics) })
			})
		},
	}
	cmd.Flags().BoolVar(&internal, "internal", false, "also list internal topics, such as __consumer_offsets")
	cmd.Flags().BoolVar(&deleted, "deleted", false, "list the deleted topics that can be undeleted instead")
	o.addCommonFlags(cmd)
	return cmd
}

func printTopics(w io.Writer, topics []admin.Topic) {
	if len(topics) == 0 {
		cli.Linef(w, "no topics")
		return
	}
	cli.Table(w, func(row func(columns ...any)) {
		row("TOPIC", "PARTITIONS", "REPLICAS")
		for _, t := range topics {
			row(t.Name, len(t.Partitions), t.ReplicationFactor)
		}
	})
}
