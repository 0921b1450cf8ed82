package bundle

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics"
)

const (
	profileSuffix = ".pprof"
	// nodesAtOnce bounds the memory for parts that are in transit.
	nodesAtOnce = 16
	// clientsWindow is how long the rates of clients are measured.
	clientsWindow = time.Second
)

// node is a process to query.
type node struct {
	directory string
	address   string
	broker    *admin.Broker // nil if it is not known to be a broker
	forwardTo *int32        // set if address is that of another node, which passes the queries on
}

func nodeDirectory(id int32) string { return fmt.Sprintf("node-%d", id) }

// collectNodes adds the parts of every broker, and then those of the dedicated controllers. cl may be nil.
func (c *collector) collectNodes(ctx context.Context, cl *kgo.Client) {
	var brokers []admin.Broker
	if cl != nil {
		content, err := c.readWithin(ctx, func(ctx context.Context) (any, error) { return admin.ListBrokers(ctx, cl) })
		if err == nil {
			err = json.Unmarshal(content, &brokers)
		}
		c.add(clusterDirectory+"/brokers.json", content, err)
	}
	var nodes []node
	for i, b := range brokers {
		nodes = append(nodes, node{directory: nodeDirectory(b.Node), address: b.Address, broker: &brokers[i]})
	}
	if len(brokers) == 0 {
		for i, address := range c.Bootstrap {
			nodes = append(nodes, node{directory: fmt.Sprintf("bootstrap-%d", i+1), address: address})
		}
	}
	if responders := c.collectEach(ctx, cl, nodes); len(brokers) > 0 && len(responders) > 0 {
		c.collectEach(ctx, cl, c.findControllers(ctx, responders[0], brokers))
	}
}

// findControllers returns the voters that are not brokers. They have no client listener, so a broker that has
// responded passes their queries on.
func (c *collector) findControllers(ctx context.Context, through node, brokers []admin.Broker) (nodes []node) {
	var process struct {
		Voters []int32 `json:"voters"`
	}
	content, err := c.query(ctx, through, diagnostics.SubjectProcess, 0)
	if err == nil {
		err = json.Unmarshal(content, &process)
	}
	if err != nil {
		c.add("controllers", nil, err)
	}
	for _, id := range process.Voters {
		if !slices.ContainsFunc(brokers, func(b admin.Broker) bool { return b.Node == id }) {
			nodes = append(nodes, node{directory: nodeDirectory(id), address: through.address, forwardTo: &id})
		}
	}
	return nodes
}

// collectEach collects the nodes concurrently, and returns those that have responded.
func (c *collector) collectEach(ctx context.Context, cl *kgo.Client, nodes []node) (responders []node) {
	responded := make([]bool, len(nodes))
	var collecting errgroup.Group
	collecting.SetLimit(nodesAtOnce)
	for i, n := range nodes {
		collecting.Go(func() error {
			responded[i] = c.collectNode(ctx, cl, n)
			c.finish(n.directory)
			return nil
		})
	}
	_ = collecting.Wait() // no function returns an error
	for i, n := range nodes {
		if responded[i] {
			responders = append(responders, n)
		}
	}
	return responders
}

func (c *collector) query(
	ctx context.Context, n node, subject diagnostics.Subject, window time.Duration,
) ([]byte, error) {
	q := &diagnostics.Query{Subject: subject, Node: n.forwardTo, WindowMs: window.Milliseconds()}
	return admin.DiagnoseAt(ctx, c.Direct, n.address, c.Timeout, q)
}

// collectNode adds the parts of one node, and reports whether it has responded throughout. The parts that are most
// likely to work on a node in trouble come first, because a node that stops responding is not asked again.
func (c *collector) collectNode(ctx context.Context, cl *kgo.Client, n node) bool {
	var silent error
	for i, part := range []struct {
		name    string
		subject diagnostics.Subject
		window  time.Duration
	}{
		{"goroutines.txt", diagnostics.SubjectGoroutines, 0},
		{"events.txt", diagnostics.SubjectEvents, 0},
		{"config.json", diagnostics.SubjectConfig, 0},
		{"process.json", diagnostics.SubjectProcess, 0},
		{"heap" + profileSuffix, diagnostics.SubjectHeap, 0},
		{"cpu" + profileSuffix, diagnostics.SubjectCPU, c.Profile},
		{"clients.json", diagnostics.SubjectClients, clientsWindow},
		{"metrics.txt", diagnostics.SubjectMetrics, 0},
	} {
		if part.subject == diagnostics.SubjectCPU && c.Profile == 0 {
			continue
		}
		var content []byte
		err := silent
		if err == nil {
			content, err = c.query(ctx, n, part.subject, part.window)
		}
		if err != nil && i == 0 {
			c.add(n.directory, nil, fmt.Errorf("%s: %w", n.address, err))
			return false
		}
		c.add(n.directory+"/"+part.name, content, err)
		if errors.Is(err, admin.ErrNoResponse) {
			silent = err
		}
	}
	if n.broker != nil && !n.broker.Fenced && silent == nil {
		content, err := c.readWithin(ctx, func(ctx context.Context) (any, error) {
			return readDynamicConfig(ctx, cl, n.broker.Node)
		})
		c.add(n.directory+"/dynamic-config.json", content, err)
	}
	return silent == nil
}
