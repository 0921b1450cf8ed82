package broker

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/coordinator/group"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mirror"
	"github.com/highwater-log/highwater/core/replication"
	"github.com/highwater-log/highwater/core/router"
	"github.com/highwater-log/highwater/core/shard"
)

// Broker is the set of workers of one broker. They share no mutable state, so each can run on its own thread.
type Broker struct {
	policy  *acl.Policy
	workers []*Worker
	manager *metadataManager
}

// New validates cfg and creates a broker. It performs no I/O; send KindStart to each worker to start it.
func New(cfg Config) (*Broker, error) {
	if err := cfg.validate(); err != nil {
		return nil, fmt.Errorf("broker configuration: %w", err)
	}
	settings, err := cfg.settings()
	if err != nil {
		return nil, fmt.Errorf("broker configuration: %w", err)
	}
	groups, err := group.NewConfig(settings)
	if err != nil {
		return nil, fmt.Errorf("broker configuration: %w", err)
	}
	if cfg.OffsetsRetentionMs > 0 {
		groups.RetentionMs = cfg.OffsetsRetentionMs
	}
	b := &Broker{manager: newMetadataManager(&cfg, settings), policy: acl.NewPolicy(settings)}
	for i, s := range cfg.Shards {
		s.Machine = event.Machine{Role: event.RoleShard, Index: uint8(i)}
		s.Offline = logDirOf(cfg.LogDirs, i).Offline
		s.RecheckAfter = recheckAfter
		var resolve shard.OffsetResolver
		if cfg.NewOffsetResolver != nil {
			resolve = cfg.NewOffsetResolver()
		}
		b.workers = append(b.workers, newWorker(i, router.New(cfg.routerConfig(i, settings)), shard.New(shard.Config{
			Node: cfg.Node, Shards: len(cfg.Shards), Store: s, RetentionCheck: retentionCheck(settings),
			Replication: replication.Config{
				Lag: cfg.Lag, CatchUpBytes: cfg.CatchUpBytes, CatchUpRate: cfg.CatchUpRate / int64(len(cfg.Shards)),
				LazyWatermarks: cfg.LazyWatermarks, FlowUnit: cfg.FlowUnit, IsEssential: metadata.IsCoordinatorTopic,
				Bandwidth:   cfg.initialLimits(settings).Bandwidth,
				FetchMemory: cfg.MaxResponseBytes / int64(2*len(cfg.Shards)),
			},
			MaxResponseMemory: cfg.MaxResponseBytes / int64(len(cfg.Shards)), ResolveOffset: resolve,
			Tier: cfg.tierConfig(settings), Producers: cfg.producerConfig(settings),
			Cleaner: cfg.cleanerConfig(settings), FailsAlone: len(cfg.LogDirs) > 1, NewConverter: cfg.NewConverter,
			Rebuildable: cfg.RebuildsShards, AssignmentsPerStep: cfg.changesPerStep(),
			KeepsFailing: cfg.Reopens.KeepsFailing(), DiskShards: logDirOf(cfg.logDirs(), i).Shards,
		})))
		b.workers[i].groups = cfg.groupRuntime(i, settings, groups)
		b.workers[i].txns, b.workers[i].relay = cfg.txnMachines(i, settings)
		b.workers[i].shares = cfg.shareManager(i, settings, resolve)
	}
	b.workers[0].manager = b.manager
	b.manager.clocks.local = &b.workers[0].clock
	b.workers[0].managerTurn.machine = b.manager
	if cfg.draining {
		return b, nil
	}
	// A coordinator only begins to abort a transaction at its timeout.
	const abortTime = 60 * event.Second
	maxTimeout := event.Time(settings.Int32(metadata.TransactionMaxTimeout)) * event.Millisecond
	b.workers[0].mirrors = mirror.New(mirror.Config{
		Node: cfg.Node, Shards: len(cfg.Shards), Settings: settings, Memory: cfg.MirrorBytes,
		MarkerWait: cmp.Or(cfg.MarkerWait, maxTimeout+abortTime),
	})
	return b, nil
}

// Settings returns the static configuration, which is immutable.
func (b *Broker) Settings() *metadata.Settings { return b.manager.settings }

// Policy returns the authorization settings, or nil if ACLs are not enforced.
func (b *Broker) Policy() *acl.Policy { return b.policy }

// Workers returns the workers by index. The caller sends all events of a connection to the same worker, completions
// and messages to WorkerOf their state machine, and KindStart and KindStop to every worker. A halt from any worker
// terminates the broker.
func (b *Broker) Workers() []*Worker { return b.workers }

// Ready reports whether every worker is serving. Call it only if all workers run on one thread.
func (b *Broker) Ready() bool {
	return !slices.ContainsFunc(b.workers, func(w *Worker) bool { return !w.Ready() })
}

// Cluster returns the ID of the cluster, or zero until the broker has joined it. Call it on worker 0's thread.
func (b *Broker) Cluster() event.UUID {
	if b.manager.log == nil {
		return event.UUID{}
	}
	return b.manager.cluster
}

func (c *Config) producerConfig(s *metadata.Settings) shard.ProducerConfig {
	return shard.ProducerConfig{
		AbortedLimit: c.AbortedIndex, PageBytes: c.ProducerPageBytes, MaxBytes: c.ProducerBytes,
		Limit:      int(s.Int64(metadata.MaxProducerIDs)),
		Expiration: c.initialLimits(s).ProducerExpiration,
		Check:      event.Time(s.Int64(metadata.ProducerCheckInterval)) * event.Millisecond,
	}
}
