package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/conn"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/diagnostics/condition"
	"github.com/highwater-log/highwater/server/diagnostics/selfcheck"
	"github.com/highwater-log/highwater/server/files"
	"github.com/highwater-log/highwater/server/files/logdirs"
	"github.com/highwater-log/highwater/server/metrics"
	"github.com/highwater-log/highwater/server/node/memory"
	"github.com/highwater-log/highwater/server/node/peers"
	"github.com/highwater-log/highwater/server/objectstore"
	"github.com/highwater-log/highwater/server/quota"
)

// requestBytes limits the total size of in-flight requests across all connections.
const requestBytes = 512 << 20

// Server is one broker with its sockets and its data directory.
type Server struct {
	config config.Config
	log    *slog.Logger
	fatal  func(panicked any, dump func(io.Writer))
	limits conn.Limits
	ctx    context.Context // done once the event loops have stopped
	cancel context.CancelFunc

	dirs             *logdirs.Set
	record           clusterRecord
	broker           *broker.Broker // only for use after the loops have stopped
	disk             *logdirs.Loops
	disks            []watchedDisk
	spaceCalls       sync.Map     // a *blocking.Call of statfs for each data directory
	httpTLS          *certs.Store // may be nil
	listeners        []*listener  // for clients
	peerListener     *listener    // inter-broker listener; nil for a standalone broker
	peers            *peers.Peers // outgoing connections to other brokers
	objects          *objectstore.Executor
	handshakes       handshakeSet
	clients          *clients
	revocations      revocations
	connectionShares connectionShares
	ipLimits         *ipLimiter
	converters       *converters
	quotas           *quota.Limiter
	policy           *acl.Policy // nil if ACLs are not enforced
	schemas          SchemaValidator
	clock            clock
	counters         *metrics.Broker
	groupLag         atomic.Pointer[metrics.GroupLag]
	warnings         *rateLimitedLog
	conditions       *condition.Table // local problems, for `cluster status`
	selfChecks       *selfcheck.Runner
	clusterMonitor   clusterMonitor
	diagnostics      *diagnostics.Service
	stopping         atomic.Bool
	closing          sync.RWMutex          // keeps DirSpace from racing with dirs.Close
	dirsClosed       bool                  // guarded by closing
	loops            []*loop               // indexed by worker
	reshardQueue     atomic.Pointer[queue] // non-nil only while resharding
	state            *runState
	apiConfig        api.Config    // of the client listeners
	requestBudget    requestBudget // in-flight requests
	receiveBudget    receiveBudget // partially received large requests
	listingBudget    requestBudget
	listingRefused   atomic.Bool  // since the last search for slow readers
	slowReaderClosed atomic.Int64 // monotonic time of the last such close, or 0
	poolPolicy       fair.Policy
	buffers          memory.Pools // indexed by worker
	pressure         memoryPressure
	apis             sync.Pool     // of *api.API, which caches decompressors and is not goroutine-safe
	peerAPIs         sync.Pool     // like apis, for the inter-broker listener
	done             chan struct{} // closed after shutdown, once err is set
	err              error

	accepting, served sync.WaitGroup
}

// Options holds the server's dependencies and the settings that are not part of its configuration. All are optional.
type Options struct {
	// Log defaults to slog.Default.
	Log *slog.Logger
	// Level, if not nil, follows the dynamic logging.level.
	Level *slog.LevelVar
	// Limits apply to each connection. Frame comes from the configuration; zero fields use net/conn's defaults.
	Limits conn.Limits
	// Fatal is called on an invariant violation or any other panic, which continues if Fatal returns. dump writes the
	// most recent events and effects. If Fatal is nil, they are logged.
	Fatal func(panicked any, dump func(io.Writer))
	// Stop, when closed, interrupts resharding in Start. It may be nil.
	Stop <-chan struct{}
	// Schemas is called once, before connections are accepted. If it is nil, no record is validated against a schema.
	Schemas func(*Server) SchemaValidator
	// OwnsRuntime lets the server set the Go runtime's memory limit, which applies to the whole process.
	OwnsRuntime bool
	// LogOutput, if not nil, is the output of Log. The server reports when it is blocked.
	LogOutput *blocking.Writer
	// HTTPCertificates, if not nil, are reloaded and watched together with those of the other listeners.
	HTTPCertificates *certs.Store
	// WriteMetrics, if not nil, writes the metrics of the process for `debug bundle`.
	WriteMetrics func(io.Writer) error
	// LoadConfig, if not nil, returns the configuration that the next start of the process would have.
	LoadConfig func() (config.Config, error)
	// Restart is Halted.Restart of the previous server.
	Restart broker.Restart
	// KnownStores, if not nil, is shared with the previous servers of this broker, whose stores this one requires.
	KnownStores logdirs.KnownStores
	// ClusterIDDirs are the directories that may record the cluster ID, in order of preference.
	ClusterIDDirs []string
}

// Start locks and validates the data directory, opens the listeners and starts the broker. It returns before recovery
// finishes; see Ready. It fails immediately if the directory or an address is in use.
//
// If the shard count has changed, Start blocks until resharding finishes. If Options.Stop is closed first, it returns
// a *Halted with code HaltClean, and the next start resumes the resharding.
func Start(c config.Config, o Options) (*Server, error) {
	if !c.TopologyValid {
		return nil, errors.New("the configuration has not been validated: use the result of config.Load")
	}
	if err := resolveCordoned(&c); err != nil {
		return nil, err
	}
	s := newServer(c, o)
	remoteStore, err := s.openObjectStore()
	if err != nil {
		return nil, err
	}
	s.dirs, err = s.openDirs(&o)
	if err != nil {
		return nil, err
	}
	if err := s.listen(); err != nil {
		return nil, errors.Join(err, s.closeListeners(), s.dirs.Close())
	}
	b, err := s.openBroker(o.Stop, &o.Restart)
	if err != nil {
		if s.disk != nil {
			s.disk.Close()
		}
		s.buffers.Close()
		return nil, errors.Join(err, s.closeListeners(), s.dirs.Close())
	}
	s.peers, s.policy = s.newPeers(), b.Policy()
	s.converters = newConverters(b.Settings(), event.NodeID(c.NodeID), concurrentCodecs(s.config.Memory))
	s.broker = b
	s.createLoops(b)
	s.selfChecks = s.newSelfChecks(o.LoadConfig)
	s.diagnostics = s.newDiagnostics(o.WriteMetrics)
	if o.Schemas != nil {
		s.schemas = o.Schemas(s)
	}
	views := make(chan clusterView, maxQueuedViews)
	s.loops[0].stats.views = views
	go newClusterLog(s.log).run(views, s.done)
	for _, check := range s.dirs.OfflineChecks() {
		go s.awaitDirectory(check)
	}
	go s.run()
	go s.governMemory(o.OwnsRuntime)
	go s.watchBudgets()
	go s.reportDiskSpace()
	go s.logStatusChanges()
	go s.monitorGroupLag()
	go s.monitorCluster()
	go s.counters.RecordTraffic(s.done)
	go s.watchDependencies(o.LogOutput)
	go s.probeObjectStore(remoteStore)
	configs := newConfigWatcher(s, b.Settings(), o.Level)
	s.acceptAll()
	go s.checkAdvertisedAddresses()
	go configs.run()
	return s, nil
}

// newServer returns a server that has not opened any files or sockets.
func newServer(c config.Config, o Options) *Server {
	o.Log = cmp.Or(o.Log, slog.Default())
	s := &Server{
		config: c, log: o.Log, fatal: o.Fatal, limits: o.Limits, httpTLS: o.HTTPCertificates,
		poolPolicy: c.PoolPolicy(), done: make(chan struct{}),
		ipLimits: newIPLimiter(), warnings: newRateLimitedLog(o.Log),
		quotas: quota.NewLimiter(c.QuotaBurst(), int32(c.Int64(metadata.DefaultPartitions))),
	}
	s.requestBudget.Pool.Limit, s.requestBudget.Share = requestBytes, s.PrincipalShare
	s.receiveBudget.Pool.Limit, s.receiveBudget.Share = c.QueuedBytes, s.PrincipalShare
	s.listingBudget.Pool.Limit, s.listingBudget.Share = requestBytes, s.PrincipalShare
	s.record = newClusterRecord(o.ClusterIDDirs, c.DataDirs())
	s.conditions = &condition.Table{}
	s.apiConfig.Host, s.apiConfig.Conditions = s, s.conditions
	s.apiConfig.Fetches = new(api.FetchPool)
	s.limits.Frame, s.limits.Memory, s.limits.EstimateResponse = int(c.MaxRequestBytes), &chunkPool{},
		kafka.EstimateResponseSize
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.apis.New = func() any { return api.New(s.apiConfig) }
	s.peerAPIs.New = func() any { return api.NewForBrokers() }
	return s
}

func (s *Server) newPeers() *peers.Peers {
	c := peers.Config{
		Now:     func() event.Time { now, _ := s.clock.read(); return now },
		Deliver: s.deliverResponse, Memory: s.limits.Memory,
		Recover: s.recoverFatal, Log: s.log, Self: event.NodeID(s.config.NodeID),
	}
	if s.peerListener != nil {
		c.TLS = s.peerListener.tls
	}
	return peers.New(c)
}

// deliverResponse passes the result of an inter-broker request to the worker that sent it.
func (s *Server) deliverResponse(ev event.Event) {
	s.counters.PeerRequestCompleted(ev.Status)
	s.loops[broker.WorkerOf(ev.RequestID.Sender())].deliver(ev)
}

// openBroker validates the data directory, opens the disk loop, reshards if needed and creates the broker.
func (s *Server) openBroker(stop <-chan struct{}, restart *broker.Restart) (*broker.Broker, error) {
	if err := s.checkCopyMarker(); err != nil {
		return nil, err
	}
	hard, err := readMetadataHardState(s.dirs.Home().Root())
	if err != nil {
		return nil, err
	}
	if hard.Directory.IsZero() { // If the store is refused, errors about its unknown shard count would mislead.
		if err := s.validateDataDir(0); err != nil {
			return nil, err
		}
	}
	if hard.Cluster.IsZero() {
		if err := s.checkClusterRecord(); err != nil {
			return nil, err
		}
	}
	shards := s.shardCount(hard)
	if err := s.fitMemory(shards); err != nil {
		return nil, err
	}
	s.buffers = memory.NewPools(shards, memory.FreeLimit(int64(s.config.Memory)))
	if err := s.dirs.Place(shards); err != nil {
		return nil, err
	}
	if err := s.saveLogs(restart.SaveLogs); err != nil {
		return nil, err
	}
	needsReshard := broker.NeedsReshard(hard, shards) && !broker.AddsShards(hard, shards, s.dirs.Several())
	if err := s.validateBeforeReshard(hard, shards, needsReshard); err != nil {
		return nil, err
	}
	s.disk, err = s.dirs.OpenLoops(s.openDiskLoop)
	if err != nil {
		return nil, err
	}
	if needsReshard {
		if err := s.reshard(shards, stop); err != nil {
			return nil, err
		}
		if err := s.validateDataDir(shards); err != nil {
			return nil, err
		}
	}
	c, err := s.brokerConfig(shards)
	if err != nil {
		return nil, err
	}
	c.Reopens, c.Replacement = restart.Reopens, s.dirs.Replacement()
	c.SavesUnknownLogs, c.SavedLogs = true, restart.SaveLogs
	c.Replacement.Unconfirmed = c.Replacement.Unconfirmed || s.record.lost != ""
	s.dirs.RememberStores(files.ReadStoreID)
	return broker.New(c)
}

// createLoops creates an event loop for each worker of b.
func (s *Server) createLoops(b *broker.Broker) {
	workers := b.Workers()
	s.clients, s.state = newClients(s.maxConnections(), len(workers), s.returnBuffers), newRunState(len(workers))
	s.clock = newClock() // shared, because workers exchange deadlines
	s.counters = metrics.New(len(workers))
	s.counters.Topics.Limit = s.config.MetricsTopics
	out := s.newOutbound()
	for i, c := range workers {
		s.loops = append(s.loops, &loop{
			worker: i, machine: c, disk: s.disk.ForWorker(i), buffers: s.buffers[i], clients: s.clients.groups[i],
			queue: newQueue(), trace: &trace{}, clock: s.clock, state: s.state,
			stats: loopStats{worker: c, counters: s.counters.Workers[i]}, brokers: out,
			responsePool: s.limits.Memory, currentImage: c.Image, objects: s.objects, onPanic: s.recoverFatal,
			audit: auditLog{log: s.log, usage: &s.counters.Principals},
		})
	}
	s.loops[0].clockDoubt = workers[0].ClockDoubt
	for _, l := range s.loops {
		l.loops = s.loops
	}
	s.loops[0].revocations = &s.revocations
	// The connections to other brokers must know the cluster before the first request of a member.
	s.loops[0].afterStep = func() {
		if cluster := b.Cluster(); !cluster.IsZero() {
			s.peers.SetCluster(cluster)
			s.loops[0].afterStep = nil
		}
	}
}

// maxConnections returns max.connections, reduced to fit the open file limit.
func (s *Server) maxConnections() int {
	limit, configured := s.connectionDescriptors(), int(s.config.Int64(config.MaxConns))
	if limit < configured {
		s.log.Warn("max.connections reduced to fit the open file limit: raise ulimit -n", "connections", limit,
			"configured", configured)
	}
	return min(limit, configured)
}

// connectionDescriptors returns how many connections the open file limit allows.
func (s *Server) connectionDescriptors() int {
	return files.MaxConnections(int(s.config.Int64(config.MaxConns)))
}

// run runs the event loops until the broker halts, then releases all resources.
func (s *Server) run() {
	defer s.recoverFatal()
	var loops sync.WaitGroup
	for _, l := range s.loops {
		loops.Go(func() {
			defer s.recoverFatal()
			l.run()
		})
	}
	var confirming sync.WaitGroup
	confirming.Go(s.confirmDirs)
	confirming.Go(s.removeDiscardedShards)
	loops.Wait()
	s.cancel()
	halted := s.state.reason()
	s.peers.Close()
	errs := []error{s.closeListeners()}
	s.accepting.Wait()
	s.handshakes.trim(0)
	s.clients.closeAll(metrics.BrokerStopped, "the broker stopped")
	s.served.Wait()
	released := *halted // The release changes a copy, because other goroutines read the original.
	err := s.awaitRelease(func() (err error) {
		confirming.Wait()
		s.disk.Close()
		s.objects.Wait()
		defer s.buffers.Close()
		s.closing.Lock()
		defer s.closing.Unlock()
		s.dirsClosed = true
		s.dirs.RememberStores(s.registeredID)
		s.dropPageCache(halted)
		released.Restart, err = s.prepareRestart(&released)
		return errors.Join(err, s.markIfCopy(&released), s.dirs.Close())
	})
	if !errors.Is(err, errNotReleased) {
		halted = &released
	}
	errs = append(errs, err)
	if halted.Code != event.HaltClean || halted.Restart != nil {
		errs = append([]error{halted}, errs...)
	}
	s.err = errors.Join(errs...)
	close(s.done)
}

// returnBuffers returns sent or discarded response buffers to the state machines that hold their reference counts.
func (s *Server) returnBuffers(held []*event.Buffer) {
	event.Return(held, s.enqueue)
}

// deliverCompletion passes a disk completion to its worker.
func (s *Server) deliverCompletion(ev event.Event) {
	defer s.recoverFatal()
	if s.reshardQueue.Load() != nil {
		s.enqueue(ev)
		return
	}
	s.loops[broker.WorkerOf(ev.To)].deliver(ev)
}

// enqueue queues ev for its destination worker, without running a turn inline.
func (s *Server) enqueue(ev event.Event) {
	if q := s.reshardQueue.Load(); q != nil {
		q.push(ev)
		return
	}
	s.loops[broker.WorkerOf(ev.To)].queue.push(ev)
}

// Ready returns a channel that is closed when recovery has finished and requests are served.
func (s *Server) Ready() <-chan struct{} { return s.state.ready }

// Done returns a channel that is closed when the broker has stopped and released its resources.
func (s *Server) Done() <-chan struct{} { return s.done }

// Stop starts a clean shutdown. Call Wait to block until it finishes.
func (s *Server) Stop() {
	if !s.stopping.Swap(true) {
		go s.limitShutdown()
	}
	for _, l := range s.loops {
		l.queue.push(event.Event{Kind: event.KindStop})
	}
}

// Abort halts the broker without a clean shutdown, which is as safe as a crash. Call Wait to block until it has.
func (s *Server) Abort() {
	s.state.haltAll(&Halted{Text: "the shutdown was cut short, so the next start will recover from the journals"})
}

// Shards returns the number of shards, which equals the number of event loops.
func (s *Server) Shards() int { return len(s.loops) }

// Wait blocks until the broker has stopped. It returns nil after a clean shutdown. If the broker halted for another
// reason, the error wraps a *Halted.
func (s *Server) Wait() error {
	<-s.done
	return s.err
}

// Addresses returns the addresses of the client listeners.
func (s *Server) Addresses() []string {
	var found []string
	for _, l := range s.listeners {
		found = append(found, l.Addr().String())
	}
	return found
}

// DiskLoop describes the disk loop in use, its write mode, and the reason for any fallback from io_uring.
func (s *Server) DiskLoop() string { return s.disk.Name() }

// DumpTrace writes each worker's most recent events and effects to w, for debugging.
func (s *Server) DumpTrace(w io.Writer) {
	for _, l := range s.loops {
		if len(s.loops) > 1 {
			_, _ = fmt.Fprintf(w, "shard %d: ", l.worker) // best effort
		}
		l.trace.dump(w)
	}
}
