package broker

import (
	"cmp"

	"github.com/highwater-log/highwater/core/coordinator"
	"github.com/highwater-log/highwater/core/coordinator/relay"
	"github.com/highwater-log/highwater/core/coordinator/txn"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// txnWriteTimeout is how long a marker or a write to __transaction_state may take before it is retried. It is below the
// timeout of the connections that carry RelayTxn.
const txnWriteTimeout = 5 * event.Second

// txnMachines returns the runtime for the transaction coordinators of worker i, and the worker's relay.
func (c *Config) txnMachines(i int, s *metadata.Settings) (*coordinator.Runtime, *relay.Relay) {
	cfg := txn.NewConfig(s)
	cfg.FirstEpoch = c.FirstProducerEpoch
	cfg.MinIdle = cmp.Or(c.MinTransactionalIDIdle, cfg.MinIdle)
	runtime := coordinator.New(coordinator.Config{
		Node: c.Node, Role: event.RoleTransactions, Shard: uint8(i), Shards: len(c.Shards),
		Topic:    metadata.TransactionsTopic,
		MaxBatch: int(maxBatch(&c.Shards[i])), MaxBytes: c.TransactionBytes, WriteTimeout: txnWriteTimeout,
		Pools:    c.Pools,
		NewState: func(p *coordinator.Partition) coordinator.State { return txn.New(cfg, p) },
	})
	return runtime, relay.New(relay.Config{
		Node: c.Node, Worker: uint8(i), Shards: len(c.Shards), WriteTimeout: txnWriteTimeout, Configured: c.Quorum,
	})
}
