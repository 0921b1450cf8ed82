// Package registry is a schema registry with Confluent's REST API, and the validation of records against it.
//
// Every broker keeps a copy of the internal topic __schemas in memory, and any broker accepts writes. A record names
// the offset that its writer expected, and readers ignore it at any other offset. So each change takes effect only in
// the state for which it was decided, and no election is needed
// (docs/internals/design/interfaces.md#the-schema-registry).
//
// A context has its own subjects, IDs and settings. A subject's full name starts with its context
// (docs/internals/design/interfaces.md#the-schema-registry).
package registry

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/core/fair"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/retry"
	"github.com/highwater-log/highwater/server/schema"
)

// refreshInterval is how soon validation notices a deletion through another broker.
const refreshInterval = time.Second

// Config connects a Registry to its broker.
type Config struct {
	// Seed and Dial reach the cluster with the broker's own identity.
	Seed string
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Image returns the latest metadata. It is nil until the broker is ready.
	Image func() *metadata.Image
	// Done is closed when the broker has stopped.
	Done <-chan struct{}
	// Voters is the configured size of the metadata quorum.
	Voters int
	// MemoryBytes is divided equally between stored and compiled schemas. It also limits the decoding of a record.
	MemoryBytes int64
	// WorkBytes is the memory for the compilations and validations in progress.
	WorkBytes int64
	// Share returns the part of the stored schemas, and of WorkBytes, that one principal may hold. Shortage is told of
	// each refusal or long wait. Both may be nil.
	Share    func() fair.Share
	Shortage func(pool string, s fair.Shortage)
	Log      *slog.Logger
	// Version and Revision identify the release.
	Version, Revision string
}

// Registry is safe for concurrent use.
type Registry struct {
	config  Config
	ctx     context.Context
	store   *store
	working *schema.Pool // for compilations, comparisons and decoding on behalf of HTTP clients
	parsing *schema.Pool // for large payloads at publish

	workspace *schema.Workspace

	compiled      sync.Map   // *schema.Schema by *storedSchema
	compiling     sync.Mutex // guards compiledBytes and changes of compiled
	compiledBytes int64
}

// New returns a registry that works until c.Done is closed. It opens no connection while its topic does not exist.
func New(c Config) *Registry {
	ctx, cancel := context.WithCancel(context.Background())
	client, err := admin.NewClient(ctx, "highwater-registry", kgo.SeedBrokers(c.Seed), kgo.Dialer(c.Dial),
		kgo.ProduceRequestTimeout(attemptTimeout), kgo.RequestTimeoutOverhead(attemptTimeout),
		kgo.MetadataMaxAge(time.Hour))
	if err != nil {
		panic(err) // the options are constant
	}
	g := &Registry{
		config: c, ctx: ctx, store: newStore(c, client),
		working: schema.NewPool(2, c.Share, nil), parsing: schema.NewPool(4, c.Share, nil),
	}
	g.workspace = schema.NewWorkspace(c.WorkBytes, c.Share, func(s fair.Shortage) {
		if c.Shortage != nil {
			c.Shortage("bytes of schema work", s)
		}
	})
	go g.refresh()
	go func() {
		<-c.Done
		cancel()
		client.Close()
	}()
	return g
}

func (g *Registry) refresh() {
	for retry.Sleep(g.ctx, refreshInterval) == nil {
		ctx, cancel := context.WithTimeout(g.ctx, time.Minute)
		if _, err := g.store.sync(ctx, time.Now()); err != nil && g.ctx.Err() == nil && g.config.Image() != nil {
			g.config.Log.Warn("cannot read the schema registry", "error", err)
		}
		cancel()
	}
}

// compile returns a schema of st from the cache, which evicts in no particular order. All principals share the
// result, so the compilation counts against none of them.
func (g *Registry) compile(st *state, stored *storedSchema) (*schema.Schema, error) {
	if s, ok := g.compiled.Load(stored); ok {
		return s.(*schema.Schema), nil
	}
	g.compiling.Lock()
	defer g.compiling.Unlock()
	if s, ok := g.compiled.Load(stored); ok {
		return s.(*schema.Schema), nil
	}
	s, err := g.workspace.CompileStored(g.ctx, stored.qualified(), st.resolve)
	if err != nil {
		return nil, err
	}
	g.compiledBytes += s.Size
	for key, old := range g.compiled.Range {
		if g.compiledBytes <= g.config.MemoryBytes/2 {
			break
		}
		g.compiled.Delete(key)
		g.compiledBytes -= old.(*schema.Schema).Size
	}
	g.compiled.Store(stored, s)
	return s, nil
}
