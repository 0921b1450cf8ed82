package gallery

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Tracker writes invoices like Invoicer, but keeps its own table of positions and commits all of them each time.
type Tracker struct {
	KeepRevoked bool // the bug: the old position in a revoked partition overwrites the commits of its new owner
}

// Run returns when ctx ends or an error occurs.
func (t Tracker) Run(ctx context.Context, env Env) error {
	var mu sync.Mutex
	last := map[int32]*kgo.Record{} // by partition
	forget := func(_ context.Context, _ *kgo.Client, revoked map[string][]int32) {
		mu.Lock()
		defer mu.Unlock()
		for _, partition := range revoked["orders"] {
			if !t.KeepRevoked {
				delete(last, partition)
			}
		}
	}
	client, err := kgo.NewClient(env.consumerOptions(ctx, kgo.Balancers(kgo.RangeBalancer()),
		kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsRevoked(forget), kgo.OnPartitionsLost(forget))...)
	if err != nil {
		return err
	}
	defer closeOnExit(ctx, client.CloseAllowingRebalance)()
	return poll(ctx, client, func(orders []*kgo.Record) error {
		if err := invoice(ctx, client, orders); err != nil {
			return err
		}
		mu.Lock()
		for _, order := range orders {
			last[order.Partition] = order
		}
		positions := slices.Collect(maps.Values(last))
		mu.Unlock()
		return client.CommitRecords(ctx, positions...)
	})
}
