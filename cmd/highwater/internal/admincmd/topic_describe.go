package admincmd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
)

func newTopicDescribe() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "describe TOPIC",
		Short: "Describe a topic: partitions, leaders, replicas, offsets, configuration",
		Long: `Describe a topic, querying each replica for its log end offset.

  ISR   in-sync replicas
  ELR   eligible leader replicas: outside the ISR, but known to have all committed records
  HW    high watermark; consumers see the records below it
  LAG   records by which each follower trails the leader, or ? if unknown; log end offsets if there is no leader`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return printResult(cmd, &o, func(ctx context.Context, cl *kgo.Client) (admin.Topic, error) {
				t, err := admin.DescribeTopic(ctx, cl, args[0])
				return t, cli.TopicError(err, args[0])
			}, printTopic)
		},
	}
	o.addCommonFlags(cmd)
	return cmd
}

func printTopic(w io.Writer, t admin.Topic) {
	cli.Linef(w, "%s  id %s, %d partition(s), replication factor %d",
		t.Name, t.ID, len(t.Partitions), t.ReplicationFactor)
	for _, key := range cli.SortedKeys(t.Configs) {
		cli.Linef(w, "  %s=%s", key, t.Configs[key])
	}
	cli.Table(w, func(row func(columns ...any)) {
		row("PARTITION", "LEADER", "EPOCH", "REPLICAS", "ISR", "ELR", "START", "HW", "END", "LAG", "ERROR")
		for i := range t.Partitions {
			p := &t.Partitions[i]
			row(p.Partition, p.Leader, p.Epoch, p.Replicas, p.ISR, p.ELR, p.Start, p.HighWatermark, p.End,
				formatLags(p), p.Error)
		}
	})
}

// formatLags formats the LAG column of `topic describe`.
func formatLags(p *admin.Partition) string {
	var lags []string
	for _, l := range p.Logs {
		switch {
		case l.Node == p.Leader:
		case p.Leader < 0 && l.End >= 0:
			lags = append(lags, fmt.Sprintf("%d:end=%d", l.Node, l.End))
		case l.Lag < 0:
			lags = append(lags, fmt.Sprintf("%d:?", l.Node))
		default:
			lags = append(lags, fmt.Sprintf("%d:%d", l.Node, l.Lag))
		}
	}
	return strings.Join(lags, " ")
}
