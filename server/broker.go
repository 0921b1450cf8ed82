package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/highwater-log/highwater/server/files/logdirs"
	"github.com/highwater-log/highwater/server/http/health"
	"github.com/highwater-log/highwater/server/node"
	"github.com/highwater-log/highwater/server/platform"
)

// Broker is a broker that [Start] has started. Its methods are safe for concurrent use.
type Broker struct {
	options     node.Options             // These are the same for every instance.
	current     atomic.Pointer[instance] // During a restart, this is still the instance that has stopped.
	restarting  atomic.Bool
	stop, abort context.CancelFunc
	ready       chan struct{} // This is closed when the broker is ready for the first time.
	done        chan struct{} // This is closed once err is set.
	err         error
}

// Start locks the data directories, binds the listeners and starts a broker, which the caller must end with
// [Broker.Stop]. It does not wait for recovery or for a quorum, so the members of a cluster can be started one after
// another; see [Broker.WaitReady]. After an error, no directory is locked and no port is bound.
//
// If num.shards has changed, Start first reshards the data. If ctx ends meanwhile, the error wraps ctx.Err(), and the
// next start resumes the work. Once Start has returned, ctx has no effect.
func Start(ctx context.Context, c Config) (*Broker, error) {
	if err := platform.CheckBroker(); err != nil {
		return nil, err
	}
	settings, err := c.load()
	if err == nil {
		err = errors.Join(node.CheckSettings(&settings)...)
	}
	if err != nil {
		return nil, classifiedError{err, ErrInvalidConfig}
	}
	b := &Broker{options: logOptions(&c, &settings), ready: make(chan struct{}), done: make(chan struct{})}
	b.options.Fatal = c.OnPanic
	b.options.LoadConfig = c.loader()
	b.options.KnownStores = logdirs.KnownStores{}
	b.options.ClusterIDDirs = c.clusterIDDirs(&settings)
	if c.TuneRuntime {
		tuneGC()
		b.options.OwnsRuntime = os.Getenv("GOMEMLIMIT") == ""
	}
	logWarnings(b.Logger(), &settings)
	first, err := startInstance(ctx, settings, b.options)
	if err != nil {
		return nil, classify(err, &settings)
	}
	b.current.Store(first)
	stopping, stop := context.WithCancel(context.Background())
	aborting, abort := context.WithCancel(context.Background())
	b.stop, b.abort = stop, abort
	go func() {
		b.err = classify(b.supervise(stopping, aborting), &settings)
		close(b.done)
	}()
	return b, nil
}

// supervise runs the current instance, and replaces it each time that it has set a damaged store aside, or has stopped
// to reopen its stores after a write error.
func (b *Broker) supervise(stopping, aborting context.Context) error {
	for {
		in := b.current.Load()
		err := b.runInstance(stopping, aborting, in)
		h, halted := errors.AsType[*node.Halted](err)
		switch {
		case !halted || h.Restart == nil || stopping.Err() != nil:
			return err
		case h.Restart.DiscardMetadata || len(h.Restart.DiscardShards) > 0:
			b.Logger().Warn("restarting to fetch a damaged store from the other brokers", "error", err)
		case len(h.Restart.SaveLogs) > 0:
			b.Logger().Warn("restarting to set replicas aside", "error", err)
		default:
			b.Logger().Warn("restarting to reopen the stores", "attempt", h.Restart.Reopens, "error", err)
		}
		b.restarting.Store(true)
		next, err := b.startSuccessor(stopping, in, h)
		if errors.Is(err, context.Canceled) {
			return nil
		}
		if err != nil {
			return err
		}
		b.current.Store(next)
		b.restarting.Store(false)
	}
}

// startSuccessor starts the instance that follows in, and tries until it succeeds or the broker is stopped. A new
// process would not know which stores this one had.
func (b *Broker) startSuccessor(stopping context.Context, in *instance, h *node.Halted) (*instance, error) {
	options := b.options
	for options.Restart = *h.Restart; ; options.Restart = options.Restart.Again() {
		select {
		case <-stopping.Done():
		case <-time.After(time.Duration(options.Restart.Delay)):
		}
		next, err := startInstance(stopping, in.configWithBoundPorts(), options)
		if err == nil || stopping.Err() != nil {
			return next, err
		}
		b.Logger().Warn("cannot reopen the stores, and will try again", "error", err)
	}
}

// runInstance returns when an instance has stopped and released its resources.
func (b *Broker) runInstance(stopping, aborting context.Context, in *instance) error {
	defer in.close()
	running, cancel := context.WithCancel(stopping)
	defer cancel()
	go logFileSystems(running, in.log, in.config)
	s := in.broker.Load()
	defer context.AfterFunc(stopping, s.Stop)()
	defer context.AfterFunc(aborting, s.Abort)()
	select {
	case <-s.Ready():
		if !isClosed(b.ready) {
			close(b.ready)
		}
	case <-s.Done():
	}
	err := s.Wait()
	if err == nil {
		// This precedes the end of the health checks, after which a supervisor may kill the process.
		in.log.Info("stopped")
	}
	return err
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// WaitReady blocks until the broker has recovered its data, joined its cluster and begun to serve requests. If the
// broker has stopped, the error wraps [ErrStopped] and the result of [Broker.Wait]. If ctx ends first, the error wraps
// ctx.Err() and says what the broker is waiting for, and the broker keeps running.
func (b *Broker) WaitReady(ctx context.Context) error {
	select {
	case <-b.ready:
	case <-b.done:
	case <-ctx.Done():
	}
	switch {
	case isClosed(b.done):
		return errors.Join(ErrStopped, b.err)
	case isClosed(b.ready):
		return nil
	}
	return fmt.Errorf("the broker is not ready: %w", errors.Join(ctx.Err(), b.CheckReady()))
}

// Stop transfers the broker's leaderships, writes its checkpoints, and releases its ports, files, locks and buffers.
// It returns the result of [Broker.Wait], and may be called more than once.
//
// If ctx ends first, Stop abandons the clean shutdown and returns an error that wraps ctx.Err(). The broker then halts
// as in a crash, which loses no acknowledged record, and Wait returns when it has released its resources.
func (b *Broker) Stop(ctx context.Context) error {
	b.stop()
	select {
	case <-b.done:
	case <-ctx.Done():
	}
	if isClosed(b.done) {
		return b.err
	}
	b.abort()
	return fmt.Errorf("the broker did not finish its clean shutdown: %w", ctx.Err())
}

// Done returns a channel that is closed when [Broker.Wait] would return.
func (b *Broker) Done() <-chan struct{} { return b.done }

// Wait blocks until the broker has stopped and released its resources. It returns nil after a clean shutdown, and
// otherwise the reason, such as [ErrStorage]. If a disk hangs, its directory stays locked and the error says so.
func (b *Broker) Wait() error {
	<-b.done
	return b.err
}

// Reload reads the TLS files of all listeners again. A listener whose files are unusable keeps the previous ones, and
// the error names it. Other settings change through Kafka's admin API, or need a new Start.
func (b *Broker) Reload() error {
	if isClosed(b.done) {
		return ErrStopped
	}
	return b.node().ReloadCertificates()
}

// CheckLive returns nil if /livez would pass, and otherwise the reasons. It needs no HTTP listener.
func (b *Broker) CheckLive() error { return b.check(liveChecks) }

// CheckReady returns nil if /readyz would pass, and otherwise the reasons. It needs no HTTP listener.
func (b *Broker) CheckReady() error { return b.check(readyChecks) }

func (b *Broker) check(checks func(*node.Server) []health.Check) error {
	if isClosed(b.done) {
		return ErrStopped
	}
	var s *node.Server
	if !b.restarting.Load() {
		s = b.node()
	}
	if reasons := health.Reasons(checks(s)); reasons != "" {
		return errors.New(reasons)
	}
	return nil
}

// Addresses returns the bound HOST:PORT of each client listener, in the order of the property "listeners". A node
// without the broker role has none. The addresses stay the same when the broker restarts itself.
func (b *Broker) Addresses() []string { return b.node().Addresses() }

// Info holds what a broker has derived from its configuration and its host.
type Info struct {
	// Protocols has the security.protocol, such as SASL_SSL, for each entry of [Broker.Addresses].
	Protocols []string
	// HTTPURL is the root of the HTTP listener, such as http://127.0.0.1:9644, or "" if there is none.
	HTTPURL string
	// HTTPAPI reports whether HTTPURL serves the HTTP API, the schema registry and the console, besides metrics and
	// health checks.
	HTTPAPI bool
	// DataDirs has the absolute paths of the data directories.
	DataDirs []string
	// Shards is the number of event loops.
	Shards int
	// DiskIO describes the disk I/O backend for an operator. Its wording may change.
	DiskIO string
}

// Info describes the broker. The caller owns the result.
func (b *Broker) Info() Info { return b.current.Load().info() }

// Logger returns the logger that the broker writes to.
func (b *Broker) Logger() *slog.Logger { return b.options.Log }

// WriteTrace writes the broker's most recent events and effects to w, for a bug report. Its format may change.
func (b *Broker) WriteTrace(w io.Writer) { b.node().DumpTrace(w) }

func (b *Broker) node() *node.Server { return b.current.Load().broker.Load() }
