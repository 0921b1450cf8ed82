package main

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func init() {
	register(func() *cobra.Command {
		return group("topic", "Create, list, describe, alter and delete topics, and their oldest records",
			newTopicCreate(), newTopicList(), newTopicDescribe(), newTopicAlter(), newTopicDelete(), newTopicDeleteRecords())
	})
}

// topicFacts describe one topic.
type topicFacts struct {
	Name              string            `json:"name"`
	ID                string            `json:"id"` // as Kafka's tools print it
	Internal          bool              `json:"internal"`
	ReplicationFactor int               `json:"replication_factor"`
	Partitions        []partitionFacts  `json:"partitions"`
	Configs           map[string]string `json:"configs,omitempty"`
}

func newTopicCreate() *cobra.Command {
	var c client
	var partitions int32
	var replicas int16
	var configs []string
	cmd := &cobra.Command{
		Use:   "create TOPIC",
		Short: "Create a topic",
		Example: `  highwater topic create orders --partitions 6
  highwater topic create orders --config max.message.bytes=2097152`,
		Args: exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			settings, err := parseConfigs(configs)
			if err != nil {
				return err
			}
			return c.ask(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				made, err := admin.CreateTopic(ctx, partitions, replicas, settings, args[0])
				if err == nil {
					err = made.Err
				}
				if err != nil {
					return explained(&c, args[0], err, made.ErrMessage)
				}
				say(cmd.OutOrStdout(), "created %s with %d partition(s), replication factor %d",
					args[0], made.NumPartitions, made.ReplicationFactor)
				return nil
			})
		},
	}
	c.flags(cmd)
	cmd.Flags().Int32VarP(&partitions, "partitions", "p", -1, "number of partitions; -1 for the broker's default")
	cmd.Flags().Int16VarP(&replicas, "replication-factor", "r", -1, "copies of each partition; -1 for the broker's default")
	cmd.Flags().StringArrayVar(&configs, "config", nil, "`KEY=VALUE` of the topic; may be repeated")
	return cmd
}

func parseConfigs(pairs []string) (map[string]*string, error) {
	configs := make(map[string]*string)
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return nil, usage("--config %q is not KEY=VALUE", pair)
		}
		configs[key] = &value
	}
	return configs, nil
}

func newTopicList() *cobra.Command {
	var c client
	var out output
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the topics",
		Args:  exactly(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.talk(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				topics, err := readTopics(ctx, cl)
				if err != nil {
					return err
				}
				topics = slices.DeleteFunc(topics, func(t topicFacts) bool { return t.Internal })
				return out.print(cmd.OutOrStdout(), topics, func(w io.Writer) { printTopics(w, topics) })
			})
		},
	}
	c.flags(cmd)
	out.flag(cmd)
	return cmd
}

func printTopics(w io.Writer, topics []topicFacts) {
	if len(topics) == 0 {
		say(w, "no topics")
		return
	}
	table(w, func(row func(workers ...any)) {
		row("TOPIC", "PARTITIONS", "REPLICAS")
		for _, t := range topics {
			row(t.Name, len(t.Partitions), t.ReplicationFactor)
		}
	})
}

func newTopicDelete() *cobra.Command {
	var c client
	cmd := &cobra.Command{
		Use:   "delete TOPIC",
		Short: "Delete a topic and everything in it",
		Args:  exactly(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.ask(cmd.Context(), func(ctx context.Context, admin *kadm.Client) error {
				gone, err := admin.DeleteTopic(ctx, args[0])
				if err == nil {
					err = gone.Err
				}
				if err != nil {
					return c.explainTopic(err, args[0])
				}
				say(cmd.OutOrStdout(), "deleted %s", args[0])
				return nil
			})
		},
	}
	c.flags(cmd)
	return cmd
}
