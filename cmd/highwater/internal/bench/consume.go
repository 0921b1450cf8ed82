package bench

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/load"
)

// consumeBench is one run of `bench consume`.
type consumeBench struct {
	runner
	consumers int
	only      int // read only this many partitions; 0 for all
	from      string
	fill      string
	existing  bool // read an existing topic instead of filling a new one
	fillBytes int64
}

// Defaults for --fill: an amount that fits in the broker's cache, and one that far exceeds it.
const (
	fillMemory = "24MiB"
	fillDisk   = "2GiB"
)

func newBenchConsume() *cobra.Command {
	l := &consumeBench{}
	cmd := &cobra.Command{
		Use:   "consume",
		Short: "Measure consume throughput from memory or from disk",
		Long: `Fill a topic and read it back. --from disk writes a large topic and reads it once from the start,
like a consumer catching up; a broker started by the benchmark is restarted in between to empty its
cache. --from memory writes a small topic and reads it repeatedly, like consumers at the tail of the
log.

The reported ratio compares throughput with loopback TCP or, for --from disk, with 1 MiB disk reads
if those are slower. Both limits are measured before and after the run.

--verify (on by default) checks the hash chain in the records. Lost, duplicated, reordered or
altered records are reported with exit code 11. With --from memory only the first pass is verified.
--existing writes nothing and needs a topic created by 'bench produce --keep'.`,
		Example: `  highwater bench consume
  highwater bench consume --from memory --consumers 4 --partitions 4
  highwater bench consume --fill 16GiB --client kgo --output json
  highwater bench produce -b 127.0.0.1:9092 --topic mine --keep &&
    highwater bench consume -b 127.0.0.1:9092 --topic mine --existing`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := l.parseFlags(cmd); err != nil {
				return err
			}
			return l.execute(cmd, l.consume)
		},
	}
	l.addFlags(cmd)
	f := cmd.Flags()
	f.IntVar(&l.consumers, "consumers", 4,
		"number of consumer connections; they split the partitions, or share them if there are too few")
	f.IntVar(&l.only, "read-partitions", 0, "read only the first `N` partitions (default: all)")
	f.StringVar(&l.from, "from", "disk", "record source: memory (read repeatedly) or disk (read once from the start)")
	f.StringVar(&l.fill, "fill", "",
		"bytes of record values to write first (default "+fillMemory+" for memory, "+fillDisk+" for disk)")
	f.BoolVar(&l.existing, "existing", false, "read an existing topic and write nothing; requires -b and --topic")
	v := f.Lookup("verify")
	v.DefValue, v.Usage = "true", "verify the hash chain in the records"
	l.verify = true
	return cmd
}

func (b *consumeBench) parseFlags(cmd *cobra.Command) error {
	if b.from != "memory" && b.from != "disk" {
		return cli.Usagef("--from must be memory or disk, not %q", b.from)
	}
	if b.consumers < 1 || b.consumers > 1000 {
		return cli.Usagef("--consumers must be between 1 and 1000, not %d", b.consumers)
	}
	if b.only < 0 {
		return cli.Usagef("--read-partitions must not be negative, not %d", b.only)
	}
	if b.existing && (len(b.bootstrap) == 0 || b.topic == "") {
		return cli.Usagef("--existing requires -b and --topic")
	}
	b.fill = cmp.Or(b.fill, map[string]string{"memory": fillMemory, "disk": fillDisk}[b.from])
	n, err := cli.ParseSize("fill", b.fill, 1, 1<<44)
	if err != nil {
		return err
	}
	b.fillBytes = int64(n)
	if b.existing {
		b.keep = true
	}
	return b.runner.parseFlags(cmd.Flags())
}

func (b *consumeBench) consume(ctx context.Context) (*load.Report, *load.Verifier, error) {
	if err := b.open(ctx, true); err != nil {
		return nil, nil, err
	}
	var wrote []load.Chain
	if b.existing {
		if err := b.plan.Prepare(ctx, false); err != nil {
			return nil, nil, b.explain(err)
		}
	} else {
		var err error
		wrote, err = b.fillTopic(ctx)
		if err != nil {
			return nil, nil, err
		}
	}
	if b.from == "disk" && len(b.bootstrap) == 0 {
		if err := b.restartServer(ctx); err != nil {
			return nil, nil, err
		}
	}
	ends, err := b.plan.EndOffsets(ctx)
	if err != nil {
		return nil, nil, b.explain(err)
	}
	if b.only > 0 && b.only < b.plan.Partitions {
		b.plan.Partitions = b.only
		wrote = slices.DeleteFunc(wrote, func(c load.Chain) bool { return int(c.Partition) >= b.only })
	}
	opts := &load.ConsumeOptions{Consumers: b.consumers, Verify: b.verify, Repeat: b.from == "memory", Ends: ends}
	run, err := b.newConsumers(ctx, opts)
	if err != nil {
		return nil, nil, b.explain(err)
	}
	window := load.Window{Begin: load.Now(), End: math.MaxInt64}
	if opts.Repeat {
		window = b.window()
	}
	result, cost, err := b.runLoad(ctx, run, "read", window)
	report := b.newReport("consume")
	report.Consumers, report.From = b.consumers, b.from
	addProcessStats(report, &b.runner)
	if err = errors.Join(err, run.Close()); err != nil {
		return nil, nil, err
	}
	report.SetResult(result, cost)
	report.Latency = nil // it would only measure the age of the records
	var v *load.Verifier
	if b.verify {
		v = mergeVerifiers(result.Verifiers, wrote)
		addVerification(report, v)
	}
	if err := b.finish(ctx); err != nil {
		return nil, nil, err
	}
	addLimits(report, b.limits)
	if b.from == "memory" {
		useLoopbackLimit(report)
	}
	return report, v, nil
}

// fillTopic writes the records to consume. It uses the raw client regardless of --client.
func (b *consumeBench) fillTopic(ctx context.Context) ([]load.Chain, error) {
	if err := b.createTopic(ctx); err != nil {
		return nil, err
	}
	plan := b.plan
	plan.MaxBytes, plan.Rate = b.fillBytes, 0
	plan.InFlight = max(4, plan.InFlight)
	run, err := load.NewProducers(ctx, &plan)
	if err != nil {
		return nil, b.explain(err)
	}
	result, _, err := b.runLoad(ctx, run, "written", load.Window{Begin: load.Now(), End: math.MaxInt64})
	if err == nil {
		err = b.explain(run.End(ctx, true))
	}
	if err = errors.Join(err, run.Close()); err != nil {
		return nil, err
	}
	return result.Chains, nil
}

// restartServer restarts the broker to empty its cache.
func (b *consumeBench) restartServer(ctx context.Context) error {
	if err := b.stopServer(); err != nil {
		return err
	}
	if err := b.startServer(ctx); err != nil {
		return err
	}
	return b.explain(b.plan.Prepare(ctx, false))
}

// useLoopbackLimit makes loopback TCP the limit, because reads from memory do not touch the disk.
func useLoopbackLimit(f *load.Report) {
	if f.Limit != nil {
		ratio := f.BytesPerS / *f.Loopback
		f.Limit, f.LimitName, f.Ratio = f.Loopback, "loopback", &ratio
	}
}
