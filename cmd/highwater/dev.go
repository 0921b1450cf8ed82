package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"
)

func init() { register(newDev) }

// Ports of a local cluster: broker i listens for clients at the first port and i-1 more, and at so much more for other brokers and for operators.
const (
	devPort     = 9092
	devBrokers  = 100 // added for brokers
	devHTTP     = 200 // added for metrics and probes
	devMostNode = 99
)

// developing is one run of the command.
type developing struct {
	nodes   int
	data    string
	port    int
	restart bool
	rest    []string // for every broker
}

func newDev() *cobra.Command {
	d := &developing{}
	cmd := &cobra.Command{
		Use:   "dev [flags] [-- FLAGS]",
		Short: "Run a cluster on this machine, to try things",
		Long: `Each broker is a process of its own, 'highwater serve' with the flags that make it a member, and one shard. What they log is printed
with their number in front. Flags behind -- go to every broker.

Clients connect from port 9092 up, one port for each broker. Brokers reach each other 100 ports above that, and metrics and probes are
another 100 above; all of it on the loopback only.

Ctrl-C stops all brokers cleanly; a second one at once. The data stays, and the next run goes on with it. A broker that dies is reported and stays
dead, so that one can see how the others do without it; --restart starts it again.`,
		Example: `  highwater dev
  highwater dev --nodes 5 --data /tmp/five
  highwater dev -- --log-level debug --shards 2`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if typed := cmd.ArgsLenAtDash(); len(args) > 0 && typed != 0 {
				return usage("dev: takes no argument: %s", cmd.UseLine())
			}
			d.rest = args
			return d.run(cmd)
		},
	}
	cmd.Flags().IntVar(&d.nodes, "nodes", 3, "how `MANY` brokers")
	cmd.Flags().StringVar(&d.data, "data", "./highwater-dev", "a `DIR`ectory with one data directory for each broker")
	cmd.Flags().IntVar(&d.port, "port", devPort, "the first `PORT` for clients")
	cmd.Flags().BoolVar(&d.restart, "restart", false, "start a broker that has died again")
	return cmd
}

func (d *developing) run(cmd *cobra.Command) error {
	if d.nodes < 1 || d.nodes > devMostNode {
		return usage("dev: %d nodes: it must be 1 to %d", d.nodes, devMostNode)
	}
	if d.port < 1 || d.port > 1<<16-1-devHTTP-devMostNode {
		return usage("dev: port %d: it must be 1 to %d, since the ports above it are used too", d.port, 1<<16-1-devHTTP-devMostNode)
	}
	if err := d.free(); err != nil {
		return err
	}
	binary, err := os.Executable()
	if err != nil {
		return fmt.Errorf("the binary of the brokers: %w", err)
	}
	out := &shared{w: cmd.ErrOrStderr()}
	nodes := make([]*devNode, d.nodes)
	var running sync.WaitGroup
	for i := range nodes {
		nodes[i] = &devNode{id: i + 1, binary: binary, args: d.flags(i + 1), http: d.at(devHTTP, i+1), out: out, ended: make(chan struct{})}
		running.Go(func() { nodes[i].run(cmd.Context(), d.restart) })
	}
	if ready := awaitReady(cmd.Context(), nodes); ready > 0 {
		d.greet(cmd.OutOrStdout(), ready)
	}
	running.Wait()
	var errs []error
	for _, n := range nodes {
		errs = append(errs, n.err)
	}
	if err := errors.Join(errs...); err != nil || cmd.Context().Err() != nil {
		return err
	}
	return fmt.Errorf("all brokers have ended")
}

// at is an address of broker id: so many ports above that for clients.
func (d *developing) at(above, id int) string {
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(d.port+above+id-1))
}

// free says which port somebody else has: one sentence, instead of a broker that ends and two that wait for it.
func (d *developing) free() error {
	for id := range d.nodes {
		for _, above := range []int{0, devBrokers, devHTTP} {
			l, err := net.Listen("tcp", d.at(above, id+1))
			if err != nil {
				return fmt.Errorf("broker %d needs %s: %w. End who has it, or choose other ports with --port", id+1, d.at(above, id+1), err)
			}
			if err := l.Close(); err != nil {
				return err
			}
		}
	}
	return nil
}

// flags are those of broker id.
func (d *developing) flags(id int) []string {
	var quorum []string
	for other := range d.nodes {
		quorum = append(quorum, fmt.Sprintf("%d@%s", other+1, d.at(devBrokers, other+1)))
	}
	return append([]string{
		"serve", "--node-id", strconv.Itoa(id), "--quorum", strings.Join(quorum, ","), "--listen", d.at(0, id), "--http", d.at(devHTTP, id),
		"--data", filepath.Join(d.data, fmt.Sprintf("node-%d", id)), "--shards", "1",
	}, d.rest...)
}

// greet prints what there is, and three lines to try.
func (d *developing) greet(w io.Writer, ready int) {
	var clients []string
	for id := range d.nodes {
		clients = append(clients, d.at(0, id+1))
	}
	say(w, "%d of %d brokers are ready: clients at %s, data in %s", ready, d.nodes, strings.Join(clients, ","), d.data)
	tryOut(w, clients[0])
}

// awaitReady waits until every broker serves requests or has ended, and returns how many serve.
func awaitReady(ctx context.Context, nodes []*devNode) (ready int) {
	for _, n := range nodes {
		if n.awaitReady(ctx) {
			ready++
		}
	}
	return ready
}
