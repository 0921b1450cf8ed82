package bench

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/load"
)

// e2eBench is one run of `bench e2e`.
type e2eBench struct {
	runner
	consumers int
}

func newBenchE2E() *cobra.Command {
	l := &e2eBench{}
	cmd := &cobra.Command{
		Use:   "e2e",
		Short: "Measure end-to-end latency from producer to consumer",
		Long: `Producers send at a fixed rate while consumers wait at the end of the log. Latency runs from the
scheduled send time of a batch (of a record, with --client kgo) until a consumer receives it.
Acknowledgement latency is reported too. Producers and consumers share one process and clock; the
broker is a separate process.`,
		Example: `  highwater bench e2e
  highwater bench e2e --rate 100MB --batch-size 16KiB --partitions 10 --verify
  highwater bench e2e --client kgo --rate 1MB --batch-size 1KiB --output json`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if l.consumers < 1 || l.consumers > 1000 {
				return cli.Usagef("--consumers must be between 1 and 1000, not %d", l.consumers)
			}
			if err := l.parseFlags(cmd.Flags()); err != nil {
				return err
			}
			if l.plan.Compressed && l.clientKind == "raw" {
				return cli.Usagef("--compression requires --client kgo: the raw client cannot write send times into " +
					"compressed batches")
			}
			return l.execute(cmd, l.run)
		},
	}
	l.addFlags(cmd)
	f := cmd.Flags()
	f.IntVar(&l.consumers, "consumers", 1,
		"number of consumer connections; they split the partitions, or share them if there are too few")
	setDefaults(f, map[string]string{"rate": "10MB", "batch-size": "16KiB", "connections": "1"})
	f.Lookup("rate").Usage = pacedRateUsage
	return cmd
}

func (b *e2eBench) run(ctx context.Context) (*load.Report, *load.Verifier, error) {
	if err := b.open(ctx, false); err != nil {
		return nil, nil, err
	}
	if err := b.createTopic(ctx); err != nil {
		return nil, nil, err
	}
	opts := &load.ConsumeOptions{Consumers: b.consumers, Follow: true, Ends: map[int32]int64{}}
	readers, err := b.newConsumers(ctx, opts)
	if err != nil {
		return nil, nil, b.explain(err)
	}
	writers, err := b.newProducers(ctx)
	if err != nil {
		return nil, nil, errors.Join(b.explain(err), readers.Close())
	}
	window := b.window()
	var wrote *load.Result
	var cost load.Cost
	read, err := b.readDuring(ctx, readers, window, func(ctx context.Context) (err error) {
		wrote, cost, err = b.runLoad(ctx, writers, "acknowledged", window)
		return err
	})
	if err == nil {
		err = b.explain(writers.End(ctx, b.verify || b.keep))
	}
	report := b.newReport("e2e")
	report.Consumers = b.consumers
	addProcessStats(report, &b.runner)
	if err = errors.Join(err, writers.Close(), readers.Close()); err != nil {
		return nil, nil, err
	}
	report.SetResult(wrote, cost)
	report.Acknowledged = wrote.Total.Records
	report.Ack, report.Latency = report.Latency, load.QuantilesOf(&read.Latency)
	v, err := b.complete(ctx, report, wrote)
	report.FloorRatio, report.Floor = nil, nil
	return report, v, err
}
