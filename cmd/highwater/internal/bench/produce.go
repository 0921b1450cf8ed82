package bench

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/load"
)

func newBenchProduce() *cobra.Command {
	l := &runner{}
	cmd := &cobra.Command{
		Use:   "produce",
		Short: "Measure durable produce throughput and latency",
		Long: `Without -b, the benchmark starts 'highwater serve' in a temporary directory and removes it
afterwards. Before and after the run it measures two hardware limits: durable 1 MiB overwrites on
the same file system, and loopback TCP. The reported ratio compares throughput with the lower one.

The raw client pipelines pre-encoded batches, so the result reflects the broker rather than the
client. The kgo client uses franz-go as an application would. Throughput counts bytes of record
values acknowledged after the warm-up. With --rate, requests follow a fixed schedule and latency is
measured from the scheduled send time.

With one connection and one request in flight, the report includes the latency floor: one durable 4
KiB write plus one loopback round trip.

Records carry a hash chain. --verify reads them back and compares them with those acknowledged.
Lost, duplicated, reordered or altered records are reported with exit code 11.`,
		Example: `  highwater bench produce
  highwater bench produce --partitions 1000 --batch-size 16KiB --data /var/lib/highwater --output json
  highwater bench produce --rate 500MB --verify                                          # latency at half load
  highwater bench produce --connections 1 --in-flight 1 --record-size 1024 --batch-size 1KiB
  highwater bench produce -b 127.0.0.1:9092 --client kgo -z zstd --server-pid $(cat highwater-data/lock)`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := l.parseFlags(cmd.Flags()); err != nil {
				return err
			}
			return l.execute(cmd, l.produce)
		},
	}
	l.addFlags(cmd)
	return cmd
}

func (r *runner) produce(ctx context.Context) (*load.Report, *load.Verifier, error) {
	if err := r.open(ctx, false); err != nil {
		return nil, nil, err
	}
	if err := r.createTopic(ctx); err != nil {
		return nil, nil, err
	}
	run, err := r.newProducers(ctx)
	if err != nil {
		return nil, nil, r.explain(err)
	}
	result, cost, err := r.runLoad(ctx, run, "acknowledged", r.window())
	if err == nil {
		err = r.explain(run.End(ctx, r.verify || r.keep))
	}
	report := r.newReport("produce")
	addProcessStats(report, r)
	if err = errors.Join(err, run.Close()); err != nil {
		return nil, nil, err
	}
	report.SetResult(result, cost)
	report.Acknowledged = result.Total.Records
	v, err := r.complete(ctx, report, result)
	return report, v, err
}

// complete verifies what was written if --verify is set, finishes the run, and adds the outcome to report.
func (r *runner) complete(ctx context.Context, report *load.Report, wrote *load.Result) (v *load.Verifier, err error) {
	if r.verify {
		v, err = r.readBack(ctx, wrote.Chains)
		if err != nil {
			return nil, err
		}
		addVerification(report, v)
	}
	if err := r.finish(ctx); err != nil {
		return nil, err
	}
	addLimits(report, r.limits)
	return v, nil
}
