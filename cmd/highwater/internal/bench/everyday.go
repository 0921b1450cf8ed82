package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/load"
)

// everydayLinger is the default linger.ms of the Java client.
const everydayLinger = 5 * time.Millisecond

// everydayBench is one run of `bench everyday`.
type everydayBench struct {
	runner
	groups int
	poll   time.Duration
}

func newBenchEveryday() *cobra.Command {
	b := &everydayBench{}
	cmd := &cobra.Command{
		Use:   "everyday",
		Short: "Measure latency and CPU at a steady rate with ten consumer groups",
		Long: `Offer the load that a cluster is sized for. Producers send keyed records on a fixed schedule, with
the Java client's default batching: 16 KiB and a linger of 5 ms. Several consumer groups of one
member each read all records and commit their offsets. All clients are franz-go. The default rate is
10,000 records of 1 KB per second.

Latency runs from a record's scheduled send time until a group receives it, and ack latency until it
is acknowledged. Both cover every record that was due in the measured time, however late it arrives.

Each group verifies the hash chain in the records. Lost, duplicated, reordered or altered records
are reported with exit code 11. If a group has not reached the end of the topic within --timeout of
the last acknowledgement, the report omits the end-to-end latency, and the exit code is 15.

The groups are named highwater-bench-TOPIC-N, and are deleted with the topic. Like any deletion of
a group, that later makes some shards copy their retained journal chunks.`,
		Example: `  highwater bench everyday
  highwater bench everyday --rate 5MB --poll 10ms --output json
  highwater bench everyday -b 127.0.0.1:9092 -r 3 --server-pid 4711,4712,4713`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := b.parseFlags(cmd); err != nil {
				return err
			}
			b.progress = cmd.ErrOrStderr()
			report, findings, err := b.run(cmd.Context())
			if err = b.close(err); err != nil {
				return errors.Join(findings, err)
			}
			err = b.Print(cmd.OutOrStdout(), report, func(w io.Writer) { printReport(w, report) })
			return errors.Join(findings, err)
		},
	}
	b.addCommonFlags(cmd)
	f := cmd.Flags()
	f.IntVar(&b.groups, "groups", 10, "number of consumer groups, each of which reads every record")
	f.DurationVar(&b.poll, "poll", 0,
		"minimum time between a consumer's polls (default: none, so a faster broker gets more fetches)")
	setDefaults(f, map[string]string{
		"rate": "10MB", "record-size": "1KB", "batch-size": "16KiB", "partitions": "48", "connections": "2",
		"warmup": "5s", "duration": "12s",
	})
	f.Lookup("rate").Usage = pacedRateUsage
	f.Lookup("connections").Usage = "number of producers"
	return cmd
}

func (b *everydayBench) parseFlags(cmd *cobra.Command) error {
	b.clientKind = "kgo"
	if err := b.runner.parseFlags(cmd.Flags()); err != nil {
		return err
	}
	if b.groups < 0 || b.groups > 1000 {
		return cli.Usagef("--groups must be between 0 and 1000, not %d", b.groups)
	}
	if b.poll < 0 {
		return cli.Usagef("--poll must not be negative, not %s", b.poll)
	}
	if b.plan.Rate == 0 {
		return cli.Usagef("--rate must not be empty: this load follows a schedule")
	}
	b.plan.Keyed = true
	b.plan.Linger = everydayLinger
	return nil
}

// run returns findings if it has a report, but a group has not received exactly the acknowledged records.
func (b *everydayBench) run(ctx context.Context) (report *load.Report, findings, err error) {
	if err := b.open(ctx, false); err != nil {
		return nil, nil, err
	}
	if err := b.createTopic(ctx); err != nil {
		return nil, nil, err
	}
	readers, err := load.JoinGroups(ctx, &b.plan, b.groups, b.poll)
	if err != nil {
		return nil, nil, b.explain(err)
	}
	cli.Linef(b.progress, "groups: %d have joined", b.groups)
	writers, err := b.newProducers(ctx)
	if err != nil {
		return nil, nil, errors.Join(b.explain(err), readers.Close())
	}
	wrote, read, cost, err := b.exchange(ctx, writers, readers)
	report = b.newReport("everyday")
	addProcessStats(report, &b.runner)
	if err = errors.Join(err, writers.Close(), readers.Close()); err != nil {
		return nil, nil, err
	}
	report.Consumers, report.PollMicros = b.groups, b.poll.Microseconds()
	report.SetResult(wrote, cost)
	report.Acknowledged = wrote.Total.Records
	report.Ack, report.Latency = report.Latency, load.QuantilesOf(&read.Latency)
	findings = b.checkGroups(report, read.Groups, wrote.Chains)
	if err := b.finish(ctx); err != nil {
		return nil, findings, err
	}
	addLimits(report, b.limits)
	report.FloorRatio, report.Floor = nil, nil
	return report, findings, nil
}

// exchange runs the producers, and lets the groups read until they reach the end or the timeout passes.
func (b *everydayBench) exchange(
	ctx context.Context, writers, readers *load.Run,
) (wrote, read *load.Result, cost load.Cost, err error) {
	window := b.window()
	read, err = b.readDuring(ctx, readers, window, func(ctx context.Context) (err error) {
		writing, stop := context.WithTimeoutCause(ctx, b.warmup+b.duration+b.timeout, fmt.Errorf(
			"the producers are %s behind their schedule; lower --rate: %w", b.timeout, os.ErrDeadlineExceeded))
		defer stop()
		wrote, cost, err = b.runLoad(writing, writers, "acknowledged", window)
		if err != nil {
			return err
		}
		if err := writers.End(ctx, true); err != nil {
			return b.explain(errors.Join(err, context.Cause(ctx)))
		}
		deadline := time.AfterFunc(b.timeout, readers.StopReading)
		context.AfterFunc(ctx, func() { deadline.Stop() })
		return nil
	})
	return wrote, read, cost, err
}

// checkGroups adds what the groups have received to the report. It fails unless that is what was acknowledged.
func (b *everydayBench) checkGroups(report *load.Report, groups []load.GroupResult, wrote []load.Chain) error {
	if len(groups) == 0 {
		return nil
	}
	sum := load.NewVerifier()
	var behind []string
	for _, g := range groups {
		if g.Finished { // Records that a slow group has not read yet are not lost.
			g.Verifier.Finish(wrote)
		} else {
			behind = append(behind, fmt.Sprintf("%s has received %d of %d records",
				g.Name, g.Received, report.Acknowledged))
			report.UnfinishedGroups = append(report.UnfinishedGroups, g.Name)
		}
		sum.Add(g.Verifier)
	}
	addVerification(report, sum)
	if len(behind) == 0 {
		return verificationError(sum)
	}
	report.Latency = nil // It would lack the slowest records.
	return errors.Join(verificationError(sum), cli.WithCode(cli.ExitPartial,
		"%d of %d groups did not reach the end of the topic within %s of the last acknowledgement: "+
			"lower --rate or --poll, or raise --timeout\n  %s",
		len(behind), len(groups), b.timeout, strings.Join(behind, "\n  ")))
}
