package torture

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/server/systest/harness/target"
	"github.com/highwater-log/highwater/server/verify"
)

// StartLoad creates a topic and starts the producers and consumers of `highwater verify` on it. rate is in records
// per second and partition, and dir receives the history.
func StartLoad(ctx context.Context, seeds []string, topic string, partitions int32, rate int, dir string) (
	*verify.Run, error,
) {
	return verify.Start(ctx, verify.Config{
		Name: topic, Options: []kgo.Opt{kgo.SeedBrokers(seeds...), kgo.DialTimeout(time.Minute)}, Dir: dir,
		Partitions: partitions, NoOffsets: true, NoTransactions: true, Rate: rate, Retain: verify.MaxRetain,
		// A longer timeout would dominate the wait that is measured when a broker hangs.
		RequestTimeout: 500 * time.Millisecond, MinOutage: 50 * time.Millisecond,
	})
}

// AwaitAcks waits until n more records are acknowledged in each partition. It fails as soon as Check does.
func AwaitAcks(ctx context.Context, load *verify.Run, n int64) error {
	before := load.Status().Operations
	for i := 0; i < len(before); {
		now := load.Status()
		if err := Check(now); err != nil {
			return err
		}
		switch op := now.Operations[i]; {
		case op.Kind != verify.Write || op.Succeeded >= before[i].Succeeded+n:
			i++
		case !target.Sleep(ctx, 5*time.Millisecond):
			return fmt.Errorf("waiting for acknowledgements of %s: %w", op.Target, ctx.Err())
		}
	}
	return nil
}

// Check describes the first problem of a report, or returns nil. It is stricter than the verdict, because no fault of
// these tests may make a client fail.
func Check(r *verify.Report) error {
	switch {
	case len(r.Anomalies) > 0:
		a := r.Anomalies[0]
		return fmt.Errorf("%d anomalies, the first one: %s %s: %s %s", r.Totals.Anomalies, a.Property, a.Target,
			a.Detail, a.History)
	case len(r.ClientErrors) > 0:
		return fmt.Errorf("clients have failed: %s", r.ClientErrors)
	case len(r.Unknown) > 0:
		return fmt.Errorf("not everything was checked: %s", r.Unknown)
	}
	return nil
}
