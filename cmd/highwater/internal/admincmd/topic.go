package admincmd

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

func newTopic() *cobra.Command {
	return cli.Group("topic", "Manage topics and delete old records",
		newTopicCreate(), newTopicList(), newTopicDescribe(), newTopicAlter(), newTopicDelete(),
		newTopicUndelete(), newTopicPurge(), newTopicDeleteRecords(), newTopicHot())
}

func newTopicCreate() *cobra.Command {
	var c cli.Client
	var partitions int32
	var replicas int16
	var configs []string
	cmd := &cobra.Command{
		Use:   "create TOPIC",
		Short: "Create a topic",
		Example: `  highwater topic create orders --partitions 6
  highwater topic create orders --config max.message.bytes=2097152`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, err := parseConfigs(configs)
			if err != nil {
				return err
			}
			return c.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				created, err := admin.CreateTopic(ctx, cl, args[0], partitions, replicas, settings)
				if err != nil {
					return cli.TopicError(err, args[0])
				}
				if created.NumPartitions < 0 { // the user may not describe the topic's configs
					cli.Linef(cmd.OutOrStdout(), "created %s", args[0])
					return nil
				}
				cli.Linef(cmd.OutOrStdout(), "created %s with %d partition(s), replication factor %d",
					args[0], created.NumPartitions, created.ReplicationFactor)
				return nil
			})
		},
	}
	c.AddClientFlags(cmd)
	cmd.Flags().Int32VarP(&partitions, "partitions", "p", -1, "number of partitions; -1 uses the broker default")
	cmd.Flags().Int16VarP(&replicas, "replication-factor", "r", -1,
		"replicas per partition; -1 uses the broker default")
	cmd.Flags().StringArrayVar(&configs, "config", nil, "topic configuration as `KEY=VALUE`; may be repeated")
	return cmd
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
