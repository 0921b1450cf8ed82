package admincmd

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/logs"
)

// newTopicHot returns the `topic hot` command.
func newTopicHot() *cobra.Command {
	var o options
	var window time.Duration
	cmd := &cobra.Command{
		Use:   "hot TOPIC",
		Short: "Find hot partitions and their heaviest keys",
		Long: `Count each partition's recent records by their timestamps, and sample the keys of the three busiest.
A partition is hot if it has at least 100 records, and twice the mean of the others.`,
		Example: "  highwater topic hot orders --window 1h",
		Args:    cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if window <= 0 {
				return cli.Usagef("--window must be positive, not %s", window)
			}
			return printResult(cmd, &o, func(ctx context.Context, cl *kgo.Client) (*logs.Skew, error) {
				s, err := logs.FindHot(ctx, cl, args[0], window)
				return s, cli.TopicError(err, args[0])
			}, func(w io.Writer, s *logs.Skew) { printSkew(w, s, window) })
		},
	}
	o.addCommonFlags(cmd)
	cmd.Flags().DurationVar(&window, "window", 5*time.Minute, "how far back to count records")
	return cmd
}

func printSkew(w io.Writer, s *logs.Skew, window time.Duration) {
	cli.Linef(w, "%s: %d record(s) in the last %s, %d partition(s)", s.Topic, s.Records, window, s.Partitions)
	if s.Unavailable > 0 {
		cli.Linef(w, "%d partition(s) are unavailable and not counted", s.Unavailable)
	}
	if s.Records == 0 {
		return
	}
	cli.Table(w, func(row func(columns ...any)) {
		row("PARTITION", "LEADER", "RECORDS", "SHARE", "HOT", "HEAVIEST KEYS")
		for _, l := range s.Busiest {
			var keys []string
			for _, k := range l.Keys {
				name := "(no key)"
				if k.Key != nil {
					name = strconv.Quote(*k.Key)
				}
				keys = append(keys, fmt.Sprintf("%s %.0f%%", name, 100*k.Share))
			}
			if l.Error != "" {
				keys = append(keys, l.Error)
			}
			row(l.Partition, l.Leader, l.Records, fmt.Sprintf("%.1f%%", 100*l.Share), l.Hot, strings.Join(keys, ", "))
		}
	})
	for _, advice := range s.Advice {
		cli.Linef(w, "\n%s", advice)
	}
}
