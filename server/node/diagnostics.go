package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/acl"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/http/health"
)

// newDiagnostics returns the service for `cluster clients`, `debug bundle` and canaries. writeMetrics may be nil.
func (s *Server) newDiagnostics(writeMetrics func(io.Writer) error) *diagnostics.Service {
	if writeMetrics == nil {
		writeMetrics = func(io.Writer) error { return errors.New("this process has no metrics") }
	}
	started := time.Now()
	return diagnostics.NewService(diagnostics.Sources{
		Node: s.config.NodeID, Allows: s.allows, Connections: s.activities, Forward: s.forwardQuery,
		HasTopic: func(name string) bool {
			image := s.loops[0].image.Load()
			return image != nil && image.TopicNamed(name) != nil
		},
		Cordoned: s.cordonedBrokers, Connect: s.tryConnect, Health: s.answerHealth,
		Process: func() any { return s.describeProcess(started) }, Config: s.describeStaticConfig,
		Metrics: writeMetrics, Traffic: s.counters.EncodeTraffic, Topics: s.topicRates,
		Events: func(w io.Writer) error {
			now, wall := s.clock.read()
			date := time.UnixMilli(wall).UTC().Format(time.RFC3339Nano)
			_, err := fmt.Fprintf(w, "the time %s below is %s\n", now, date)
			s.DumpTrace(w)
			return err
		},
	})
}

// allows is like Operations for one operation, and also works before the broker is ready. Until then, only super
// users are allowed, because the ACLs are unknown.
func (s *Server) allows(client *event.Identity, op event.ACLOperation, kind event.ACLResource, name string) bool {
	if s.policy == nil {
		return true
	}
	image := s.loops[0].image.Load()
	if !s.isReady() || image == nil {
		return slices.Contains(acl.SplitPrincipals(s.config.Value(metadata.SuperUsers)), client.Principal)
	}
	return s.policy.Operations(image, client, kind, name).Has(op)
}

func (s *Server) cordonedBrokers() (nodes []int32) {
	image := s.loops[0].image.Load()
	if image == nil {
		return nil
	}
	for b := range image.Brokers() {
		if image.IsCordoned(b.Node) {
			nodes = append(nodes, int32(b.Node))
		}
	}
	return nodes
}

func (s *Server) activities() (all []*diagnostics.Activity) {
	for _, c := range s.clients.all() {
		all = append(all, &c.activity)
	}
	return all
}

// processDescription is the result for diagnostics.SubjectProcess.
type processDescription struct {
	Node      int32          `json:"node"`
	PID       int            `json:"pid"`
	Started   time.Time      `json:"started"`
	Now       time.Time      `json:"now"`
	CPUs      int            `json:"cpus"`
	Shards    int            `json:"shards"`
	DiskLoop  string         `json:"disk_loop"`
	Listeners []string       `json:"listeners"`
	Voters    []event.NodeID `json:"voters"`
	Live      []health.Check `json:"livez"`
	InSync    []health.Check `json:"syncz"`
}

func (s *Server) describeProcess(started time.Time) processDescription {
	var voters []event.NodeID
	for _, v := range s.counters.Workers[0].Read().Voters {
		voters = append(voters, v.Node)
	}
	return processDescription{
		Node: s.config.NodeID, PID: os.Getpid(), Started: started.UTC(), Now: time.Now().UTC(),
		CPUs: runtime.GOMAXPROCS(0), Shards: s.Shards(), DiskLoop: s.DiskLoop(), Listeners: s.Addresses(),
		Voters: voters, Live: s.Live(), InSync: s.InSync(),
	}
}

// describeStaticConfig returns the server's keys, and those of the core that are set or adjusted. Like
// DescribeConfigs, it omits the values that can hold a secret.
func (s *Server) describeStaticConfig() any {
	values := map[string]string{}
	set, server := s.config.Effective()
	for _, entry := range append(server.Defaults, set...) {
		values[entry.Key] = entry.Value
	}
	for _, c := range server.Described {
		values[c.Key] = c.Value
		if c.Type == event.ConfigTypePassword {
			values[c.Key] = "[hidden]"
		}
	}
	return values
}

// forwardQuery implements diagnostics.Sources.Forward. A query that a broker has delegated is not forwarded, unless
// it asks for the health of a controller on behalf of the console or the metrics. That cannot cause a cycle, because
// DialAs verifies the ID of the node.
func (s *Server) forwardQuery(ctx context.Context, client *event.Identity, q *diagnostics.Query) ([]byte, error) {
	node := event.NodeID(*q.Node)
	address := s.peerAddressOf(s.loops[0].image.Load(), node)
	if address == "" || client.Listener == event.PeerListener && !diagnostics.IsHealthQuery(q) {
		return nil, fmt.Errorf("broker %d has no route to node %d", s.config.NodeID, node)
	}
	delegated := &event.Identity{Listener: event.PeerListener, Principal: client.Principal, Host: client.Host}
	return admin.DiagnoseThrough(ctx, q, func(ctx context.Context, _, _ string) (net.Conn, error) {
		return s.peers.DialAs(ctx, node, address, delegated)
	})
}

// peerAddressOf returns the inter-broker address of a node, or "". image may be nil.
func (s *Server) peerAddressOf(image *metadata.Image, node event.NodeID) string {
	if image != nil && s.peerListener != nil {
		if b := image.Broker(node); b != nil {
			return b.PeerAddress()
		}
	}
	for _, v := range s.config.Quorum {
		if v.Node == node {
			return v.Address
		}
	}
	return ""
}

// beginActivity lists an authenticated client in `cluster clients`.
func (c *connection) beginActivity() {
	listener := c.identity.Listener
	if listener == event.PeerListener { // a broker acts for a caller of its HTTP API
		listener = config.HTTPName
	}
	c.activity.Begin(c.identity.Principal, c.identity.Host, listener)
}

// noteClientNames records the names in a connection's first request and in ApiVersions. It ignores other requests.
func (c *connection) noteClientNames(frame []byte) {
	if !c.activity.Named() || len(frame) >= 2 && kafka.KeyOf(frame) == kafka.KeyAPIVersions {
		c.activity.SetNames(api.ClientNames(frame))
	}
}

// answerDiagnostic queues the response to r, which holds op. It blocks only this connection.
func (c *connection) answerDiagnostic(a *api.API, r *request, op event.Diagnostic) error {
	if peerClosed(c.socket) { // Otherwise the slow queries that a client has pipelined would outlive it.
		return errClientClosed
	}
	result := c.server.diagnostics.Answer(c.server.ctx, c.identity, op)
	if result.Code == event.CodeClusterAuthorizationFailed || result.Code == event.CodeTopicAuthorizationFailed {
		c.server.counters.Principals.Of(c.identity.Principal).Denials.Add(1)
		c.server.warnings.warn("diagnostics denied", "audit: denied", "principal", c.identity.Principal,
			"host", c.identity.Host, "request", op.WireName(), "detail", result.Reason)
	}
	bufs, _ := c.encodeMetered(a, r, result) // The response to an operation can always be encoded.
	now, _ := c.server.clock.read()
	c.counters.Served(r.pending.Key(), now-r.since, result)
	c.localReplies = append(c.localReplies, reply{seq: r.seq, cost: r.cost, bufs: bufs})
	return nil
}
