package devcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/platform"
)

// Port layout. Broker i serves clients on the base port plus i-1; its other listeners are at fixed offsets from that.
const (
	defaultPort    = 9092
	peerPortOffset = 100 // inter-broker listener
	httpPortOffset = 200 // metrics and health checks
	maxNodes       = 99
)

// cluster is one run of `dev`.
type cluster struct {
	nodes     int
	data      string
	port      int
	restart   bool
	secure    bool
	files     secureDir // set if secure
	extraArgs []string  // extra flags for every broker
}

// NewCommand returns the `dev` command.
func NewCommand() *cobra.Command {
	d := &cluster{}
	cmd := &cobra.Command{
		Use:   "dev [flags] [-- FLAGS]",
		Short: "Run a local development cluster",
		Long: `Run each broker as a separate 'highwater serve' process with one shard. Log lines are prefixed with
the broker ID. Flags after -- are passed to every broker.

Brokers serve clients on consecutive ports starting at --port. Inter-broker ports are 100 higher,
and ports for metrics and health checks are 200 higher. All listeners bind to 127.0.0.1.

The brokers share a memory budget of 1.5 GiB, or a quarter of the host's memory if that is less, but
each gets at least 256 MiB. HIGHWATER_MEMORY_MAX_BYTES sets the budget of each broker instead.

Ctrl-C shuts all brokers down cleanly; a second Ctrl-C exits immediately. Data is kept for the next
run. A broker that exits stays down, so that you can observe failover, unless --restart is set.
SIGHUP makes every broker reload its TLS certificates.`,
		Example: `  highwater dev
  highwater dev --secure
  highwater dev --nodes 5 --data /tmp/five
  highwater dev -- --log-level debug --shards 2`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if typed := cmd.ArgsLenAtDash(); len(args) > 0 && typed != 0 {
				return cli.Usagef("dev: takes no argument: %s", cmd.UseLine())
			}
			d.extraArgs = args
			return d.run(cmd)
		},
	}
	cmd.Flags().IntVar(&d.nodes, "nodes", 3, "`NUMBER` of brokers")
	cmd.Flags().StringVar(&d.data, "data", "./highwater-dev", "parent directory `DIR` of the brokers' data directories")
	cmd.Flags().IntVar(&d.port, "port", defaultPort, "client `PORT` of the first broker")
	cmd.Flags().BoolVar(&d.restart, "restart", false, "restart brokers that exit")
	cmd.Flags().BoolVar(&d.secure, "secure", false, "create certificates and a user, and require TLS and SASL")
	return cmd
}

func (c *cluster) run(cmd *cobra.Command) error {
	if err := platform.CheckBroker(); err != nil {
		return err
	}
	if c.nodes < 1 || c.nodes > maxNodes {
		return cli.Usagef("dev: cannot run %d nodes: --nodes must be 1 to %d", c.nodes, maxNodes)
	}
	if c.port < 1 || c.port > 1<<16-1-httpPortOffset-maxNodes {
		return cli.Usagef("dev: port %d is out of range: --port must be 1 to %d, because higher ports are used too",
			c.port, 1<<16-1-httpPortOffset-maxNodes)
	}
	if err := CheckPorts(c.port, c.nodes); err != nil {
		return err
	}
	binary, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the highwater executable: %w", err)
	}
	if c.secure {
		c.files, err = prepareSecure(c.data, c.clientAddresses())
		if err != nil {
			return fmt.Errorf("dev --secure: %w", err)
		}
	}
	followsTerminal := hasTerminal() && !signal.Ignored(syscall.SIGHUP)
	hangups := make(chan os.Signal, 1)
	defer close(hangups)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	out := log.New(cmd.ErrOrStderr(), "", 0) // It keeps the lines of the brokers apart, and ends each.
	env := c.brokerEnv(os.Environ(), config.AvailableMemory())
	nodes := make([]*brokerProcess, c.nodes)
	var running sync.WaitGroup
	for i := range nodes {
		nodes[i] = &brokerProcess{
			id: i + 1, binary: binary, args: c.brokerArgs(i + 1), http: c.address(httpPortOffset, i+1), out: out,
			env: env, exited: make(chan struct{}),
		}
		running.Go(func() { nodes[i].run(cmd.Context(), c.restart) })
	}
	if ready := awaitReady(cmd.Context(), nodes); ready > 0 {
		c.printBanner(cmd.OutOrStdout(), ready)
	}
	go forwardHangups(hangups, nodes, followsTerminal)
	running.Wait()
	var errs []error
	for _, n := range nodes {
		errs = append(errs, n.err)
	}
	if err := errors.Join(errs...); err != nil || cmd.Context().Err() != nil {
		return err
	}
	return fmt.Errorf("all brokers have exited")
}

// address returns the address of broker id at an offset from its client port.
func (c *cluster) address(offset, id int) string {
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(c.port+offset+id-1))
}

// CheckPorts fails if a port needed by a cluster with the given base port and size is in use. Without this check,
// one broker would exit and leave the others waiting for it.
func CheckPorts(port, nodes int) error {
	c := cluster{port: port, nodes: nodes}
	for id := range c.nodes {
		for _, offset := range []int{0, peerPortOffset, httpPortOffset} {
			l, err := net.Listen("tcp", c.address(offset, id+1))
			if err != nil {
				return fmt.Errorf("broker %d needs %s: %w. Stop the process using this port, or set --port",
					id+1, c.address(offset, id+1), err)
			}
			if err := l.Close(); err != nil {
				return err
			}
		}
	}
	return nil
}

// brokerArgs returns the command line of broker id.
func (c *cluster) brokerArgs(id int) []string {
	var quorum []string
	for other := range c.nodes {
		quorum = append(quorum, fmt.Sprintf("%d@%s", other+1, c.address(peerPortOffset, other+1)))
	}
	args := []string{
		"serve", "--node-id", strconv.Itoa(id), "--quorum", strings.Join(quorum, ","), "--listen", c.address(0, id),
		"--http", c.address(httpPortOffset, id),
		"--data", filepath.Join(c.data, fmt.Sprintf("node-%d", id)), "--shards", "1",
	}
	if c.secure {
		args = append(args, "--listen", "SASL_SSL://"+c.address(0, id), "--config", c.files.config(id))
	}
	return append(args, c.extraArgs...)
}

func (c *cluster) clientAddresses() (clients []string) {
	for id := range c.nodes {
		clients = append(clients, c.address(0, id+1))
	}
	return clients
}

// printBanner prints the cluster's addresses and example commands.
func (c *cluster) printBanner(w io.Writer, ready int) {
	clients := c.clientAddresses()
	cli.Linef(w, "%d of %d brokers are ready: clients at %s, data in %s",
		ready, c.nodes, strings.Join(clients, ","), c.data)
	cli.Linef(w, "Console: http://%s/console/", c.address(httpPortOffset, 1))
	if c.secure {
		c.files.printUsage(w)
	}
	cli.PrintQuickStart(w, clients[0])
}

// awaitReady waits until every broker is ready or has exited, and returns the number that are ready.
func awaitReady(ctx context.Context, nodes []*brokerProcess) (ready int) {
	for _, n := range nodes {
		if n.awaitReady(ctx) {
			ready++
		}
	}
	return ready
}
