package node

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/certs"
)

const (
	// minDynamicConnections keeps a dynamic limit from locking out the client that would change it again.
	minDynamicConnections = 16
	// lookupRetry is the time after a failed lookup of a host in max.connections.per.ip.overrides until the next.
	lookupRetry = 30 * time.Second
)

// configWatcher applies the dynamic configs that the server reads, as opposed to the core.
type configWatcher struct {
	server *Server
	static *metadata.Settings
	level  *slog.LevelVar // may be nil

	overrides     map[netip.Addr]int // resolved from overridesText
	overridesText string
	retryAt       time.Time // zero unless a host of overridesText is unresolved
}

// newConfigWatcher applies the static limits on connections. The caller then starts run.
func newConfigWatcher(s *Server, static *metadata.Settings, level *slog.LevelVar) *configWatcher {
	w := &configWatcher{server: s, static: static, level: level}
	w.applyConnectionLimits(static)
	return w
}

// run follows the metadata until the broker stops.
func (w *configWatcher) run() {
	s := w.server
	defer s.recoverFatal()
	node, last := event.NodeID(s.config.NodeID), metadata.New(event.UUID{})
	for sleep(s.done, pollInterval) {
		im := s.loops[0].image.Load()
		if im == nil || im == last && !w.isRetryDue() {
			continue
		}
		now := w.static.At(im, node)
		if w.level != nil {
			_ = w.level.UnmarshalText([]byte(now.String(metadata.LoggingLevel))) // validated when it was set
		}
		w.applyConnectionLimits(now)
		w.applyTLSFiles(now)
		w.logUncleanElections(last, im)
		last = im
	}
}

func (w *configWatcher) isRetryDue() bool { return !w.retryAt.IsZero() && time.Now().After(w.retryAt) }

func (w *configWatcher) applyConnectionLimits(now *metadata.Settings) {
	least := min(minDynamicConnections, w.static.Int64(metadata.MaxConnections))
	most := int64(w.server.connectionDescriptors())
	w.server.clients.limit.Store(min(max(now.Int64(metadata.MaxConnections), least), most))

	if text := now.String(metadata.ConnectionOverrides); text != w.overridesText || w.isRetryDue() {
		w.resolveOverrides(text)
	}
	limits := ipLimits{
		open: int(now.Int64(metadata.MaxConnectionsPerIP)), overrides: w.overrides,
		rate: int(now.Int64(metadata.MaxConnectionRate)),
	}
	isDynamic := func(key string) bool { return now.String(key) != w.static.String(key) }
	if isDynamic(metadata.MaxConnectionsPerIP) || isDynamic(metadata.ConnectionOverrides) {
		limits.leastForOwn = minDynamicConnections
	}
	w.server.ipLimits.setLimits(limits)
}

// resolveOverrides sets w.overrides from a value of max.connections.per.ip.overrides. All lookups share one deadline.
func (w *configWatcher) resolveOverrides(text string) {
	ctx, cancel := context.WithTimeout(w.server.ctx, lookupTimeout)
	defer cancel()
	w.overridesText = text
	w.overrides = map[netip.Addr]int{}
	w.retryAt = time.Time{}
	limits, _ := metadata.ParseConnectionOverrides(text) // validated when it was set
	for _, limit := range limits {
		addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", limit.Host)
		if err != nil {
			w.server.warnings.warn("override", "a host in "+metadata.ConnectionOverrides+" does not resolve, so "+
				metadata.MaxConnectionsPerIP+" applies to it: correct the name", "host", limit.Host, "error", err)
			w.retryAt = time.Now().Add(lookupRetry)
		}
		for _, ip := range addresses {
			w.overrides[ip.Unmap().WithZone("")] = limit.Connections
		}
	}
}

// applyTLSFiles points each client listener at its current files. If they are unusable, the previous contents stay in
// use, and watchDependencies reports it.
func (w *configWatcher) applyTLSFiles(now *metadata.Settings) {
	for _, l := range w.server.listeners {
		if l.tls != nil {
			l.tls.SetFiles(l.tlsFiles(func(name string) string { return now.TLSFile(l.name, name) }))
		}
	}
}

// tlsFiles returns the listener's files. dynamic returns the dynamic value of a config without its prefix, or "".
func (l *listener) tlsFiles(dynamic func(name string) string) certs.Files {
	paths := certs.FilesOf(l.security)
	if path := dynamic(metadata.Keystore); path != "" && path != paths.Keystore {
		paths.Keystore = path
		paths.PrivateKey = "" // it belongs to the former certificate
	}
	paths.PrivateKey = cmp.Or(dynamic(metadata.PrivateKey), paths.PrivateKey)
	paths.Truststore = cmp.Or(dynamic(metadata.Truststore), paths.Truststore)
	return paths
}

// ScreenConfigs implements api.ConfigScreen. As in Kafka, the broker that a change names refuses TLS files that it
// cannot use. The core denies a client without the permission, which must not learn what files exist.
func (c *connection) ScreenConfigs(r *event.ConfigAlteration, replace bool) (reason string) {
	s, im := c.server, c.worker.image.Load()
	if r.Type != event.ResourceBroker || r.Name != fmt.Sprint(s.config.NodeID) || im == nil {
		return ""
	}
	if s.policy != nil &&
		!s.policy.Operations(im, c.identity, event.ACLCluster, event.ACLClusterName).Has(event.ACLAlterConfigs) {
		return ""
	}
	before := map[string]string{}
	for _, entry := range im.Configs(r.Type, r.Name) {
		before[entry.Key] = entry.Value
	}
	after := map[string]string{}
	if !replace {
		maps.Copy(after, before)
	}
	for _, op := range r.Ops {
		after[op.Key] = strings.TrimSpace(op.Value)
		if op.Op != event.ConfigSet {
			delete(after, op.Key)
		}
	}
	for _, l := range s.listeners {
		prefix := metadata.ListenerPrefix + strings.ToLower(l.name) + "."
		filesIn := func(configs map[string]string) certs.Files {
			return l.tlsFiles(func(name string) string { return configs[prefix+name] })
		}
		// Kafka's runbooks set the same path again after replacing a file.
		sets := func(op event.ConfigOp) bool { return op.Op == event.ConfigSet && strings.HasPrefix(op.Key, prefix) }
		if l.tls == nil || filesIn(after) == filesIn(before) && !slices.ContainsFunc(r.Ops, sets) {
			continue
		}
		if err := l.tls.Check(filesIn(after)); err != nil {
			return fmt.Sprintf("Listener %s of broker %s cannot use its TLS files after this change: %.1000v.", l.name,
				r.Name, err)
		}
	}
	return ""
}

// logUncleanElections logs the topics for which unclean elections are enabled in im, but were not in last.
func (w *configWatcher) logUncleanElections(last, im *metadata.Image) {
	node := event.NodeID(w.server.config.NodeID)
	before, now := w.static.At(last, node), w.static.At(im, node)
	var topics []string
	for t := range im.Topics() {
		if now.AllowsUncleanElection(im, t) && (last.Topic(t.ID) == nil || !before.AllowsUncleanElection(last, t)) {
			topics = append(topics, t.Name)
		}
	}
	if len(topics) > 0 {
		w.server.log.Warn(metadata.UncleanElection+"=true: acknowledged records are lost when all in-sync replicas "+
			"of a partition are down", "count", len(topics), "topics", topics[:min(len(topics), 20)])
	}
}
