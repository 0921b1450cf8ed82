package simserve

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"runtime/debug"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/server/clusterfile"
	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

const help = `Run a simulated cluster on loopback ports, in real time, to test an application in any language.
All data is in memory. The first line of output has the bootstrap servers, and each further line
reports a fault. On SIGINT, SIGTERM or after --duration, the cluster is checked and stopped.

By default the seed chooses a fault every 10 seconds. To choose them yourself, use --fault:

` + ht.FaultSyntax + `

A delay counts from the first line of output.

` + controlHelp + `

` + ht.AssertionSyntax + `

Exit codes: 0 passed, 1 the cluster outgrew --memory, 2 invalid flags, 10 a fault never fired,
11 the brokers violated an invariant, 12 the brokers did not recover.`

type options struct {
	out                     cli.Output
	nodes, port             int
	seed                    uint64
	topics, configs, faults []string
	interval, duration      time.Duration
	control, memory         string
	cluster                 string
}

// NewCommand returns the `sim serve` command.
func NewCommand() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "serve", Short: "Serve a simulated cluster with faults on loopback ports", Long: help,
		Example: `  highwater sim serve --seed 7 --topic orders:3
  highwater sim serve --port 0 --output json --topic orders --fault 'kill leader:orders:0 after=5s for=10s'
  highwater sim serve --control 8080 --topic orders &
  curl -d 'drop-response Produce nth=3' http://127.0.0.1:8080/faults`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if (len(o.faults) > 0 || o.control != "") && !cmd.Flags().Changed("fault-interval") {
				o.interval = 0
			}
			if err := o.countNodes(cmd); err != nil {
				return cli.Usagef("sim serve: %w", err)
			}
			return o.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	o.out.AddOutputFlag(cmd)
	f := cmd.Flags()
	f.IntVar(&o.nodes, "nodes", 3, "`NUMBER` of brokers, with IDs from 0")
	f.StringVar(&o.cluster, "cluster", "", "take the nodes, configs and topics from this `FILE` of cluster export; "+
		"the nodes are renumbered from 0")
	f.IntVar(&o.port, "port", 9092, "`PORT` of the first broker; the others follow it; 0 picks free ports")
	f.Uint64Var(&o.seed, "seed", 1, "seed of the cluster and the random faults")
	f.StringArrayVar(&o.topics, "topic", nil, "create the topic `NAME[:PARTITIONS]` (repeatable)")
	f.StringArrayVar(&o.configs, "set", nil, "set the broker config `KEY=VALUE` (repeatable)")
	f.StringArrayVar(&o.faults, "fault", nil, "inject `FAULT` (repeatable); --fault-interval then defaults to 0")
	f.DurationVar(&o.interval, "fault-interval", 10*time.Second, "time between random faults; 0 for none")
	f.DurationVar(&o.duration, "duration", 0, "stop after this time instead of waiting for a signal")
	f.StringVar(&o.control, "control", "", "serve the HTTP endpoint on `[HOST:]PORT`, by default on loopback; "+
		"0 picks a free port; --fault-interval then defaults to 0")
	f.StringVar(&o.memory, "memory", "2GiB", "stop with an error rather than let the heap grow beyond `SIZE`")
	return cmd
}

// countNodes takes the size of the cluster from --cluster, if that is set.
func (o *options) countNodes(cmd *cobra.Command) error {
	if o.cluster == "" {
		return nil
	}
	if cmd.Flags().Changed("nodes") {
		return errors.New("--cluster lists the brokers: remove --nodes")
	}
	f, err := clusterfile.Load(o.cluster, "")
	if err == nil {
		o.nodes = len(f.Brokers())
	}
	return err
}

func (o *options) parse() (cfg ht.Config, faults []ht.Fault, err error) {
	cfg = ht.Config{Brokers: o.nodes, Seed: o.seed, Topics: map[string]int{}, BrokerConfigs: map[string]string{}}
	if o.cluster != "" {
		cfg.Brokers, cfg.ClusterFile = 0, o.cluster
	}
	switch last := math.MaxUint16 + 1 - o.nodes; {
	case o.nodes < 1 || cfg.Brokers > ht.MaxBrokers:
		return cfg, nil, fmt.Errorf("--nodes must be between 1 and %d, not %d", ht.MaxBrokers, o.nodes)
	case o.port < 0 || o.port > last:
		return cfg, nil, fmt.Errorf("--port must be between 0 and %d, not %d", last, o.port)
	case o.interval != 0 && o.interval < 10*time.Millisecond:
		return cfg, nil, fmt.Errorf("--fault-interval must be 0 or at least 10ms, not %s", o.interval)
	case o.duration < 0:
		return cfg, nil, fmt.Errorf("--duration must be at least 0, not %s", o.duration)
	}
	for _, text := range o.topics {
		name, count, ok := strings.Cut(text, ":")
		if !ok {
			count = "1"
		}
		cfg.Topics[name], err = strconv.Atoi(count)
		if err != nil {
			return cfg, nil, fmt.Errorf("--topic must be NAME or NAME:PARTITIONS, not %q", text)
		}
	}
	for _, text := range o.configs {
		key, value, ok := strings.Cut(text, "=")
		if !ok {
			return cfg, nil, fmt.Errorf("--set must be KEY=VALUE, not %q", text)
		}
		cfg.BrokerConfigs[key] = value
	}
	for _, text := range o.faults {
		f, err := parseFault(text, o.nodes)
		if err != nil {
			return cfg, nil, err
		}
		faults = append(faults, f)
	}
	if err := ht.ValidateChains(faults...); err != nil {
		return cfg, nil, err
	}
	if o.control != "" {
		o.control, err = controlAddress(o.control)
	}
	return cfg, faults, err
}

// parseFault is ht.ParseFault for clients in other processes.
func parseFault(text string, brokers int) (ht.Fault, error) {
	f, err := ht.ParseFault(text, brokers)
	if err == nil && strings.HasPrefix(f.String(), "kill client:") {
		err = fmt.Errorf("fault %q: the cluster cannot kill another process: use isolate or disconnect", text)
	}
	return f, err
}

func (o *options) listen() (listeners []net.Listener, err error) {
	for id := range o.nodes {
		port := 0
		if o.port != 0 {
			port = o.port + id
		}
		l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port))
		if err != nil {
			for _, l := range listeners {
				err = errors.Join(err, l.Close())
			}
			return nil, fmt.Errorf("sim serve: %w: choose another --port, or 0 for free ports", err)
		}
		listeners = append(listeners, l)
	}
	return listeners, nil
}

// line is one line of JSON output.
type line struct {
	Event     string  `json:"event"` // ready, passed or an ht.EventKind
	At        float64 `json:"at_s,omitempty"`
	Bootstrap string  `json:"bootstrap,omitempty"`
	Control   string  `json:"control,omitempty"` // a URL
	Fault     string  `json:"fault,omitempty"`
	Brokers   []int   `json:"brokers,omitempty"`
	Reason    string  `json:"reason,omitempty"`
}

func (o *options) print(w io.Writer, l line, text string) {
	if o.out.JSON() {
		_ = json.NewEncoder(w).Encode(l) // the exit code reports the result even if the output is lost
		return
	}
	cli.Linef(w, "%s", text)
}

func (o *options) run(ctx context.Context, w io.Writer) error {
	cfg, faults, err := o.parse()
	if err != nil {
		return cli.Usagef("sim serve: %w", err)
	}
	memory, err := cli.ParseSize("memory", o.memory, 64<<20, 1<<40)
	if err != nil {
		return err
	}
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(int64(memory)))
	var endpoint net.Listener
	if o.control != "" {
		endpoint, err = net.Listen("tcp", o.control)
		if err != nil {
			return fmt.Errorf("sim serve: %w: choose another --control, or 0 for a free port", err)
		}
		defer func() { _ = endpoint.Close() }() // its server may have closed it
	}
	cfg.Listeners, err = o.listen()
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var fired atomic.Int64
	cfg.OnEvent = func(e ht.Event) {
		o.print(w, line{
			Event: string(e.Kind), At: e.At.Seconds(), Fault: e.Fault.String(), Brokers: e.Brokers, Reason: e.Reason,
		}, e.String())
		switch {
		case e.Kind == ht.Violated:
			stop()
		case e.Kind == ht.Fired && !strings.HasPrefix(e.Fault.String(), ht.Heal().String()):
			fired.Add(1)
		}
	}
	c, err := ht.Start(cfg)
	if err != nil {
		return withExitCode(err)
	}
	o.printReady(w, c, endpoint)
	c.Inject(faults...)
	if endpoint != nil {
		defer (&control{cluster: c, fired: &fired}).serve(endpoint)()
	}
	if err := o.supervise(ctx, c, memory); err != nil {
		return fmt.Errorf("sim serve: %w", err) // Close would copy the logs to check them
	}
	if err := c.Close(); err != nil {
		return withExitCode(err)
	}
	o.print(w, line{Event: "passed"}, "all checks passed")
	return nil
}

func (o *options) printReady(w io.Writer, c *ht.Cluster, endpoint net.Listener) {
	ready := line{Event: "ready", Bootstrap: strings.Join(c.Addrs(), ",")}
	text := "bootstrap.servers=" + ready.Bootstrap
	if endpoint != nil {
		ready.Control = "http://" + endpoint.Addr().String()
		text += "\ncontrol=" + ready.Control
	}
	o.print(w, ready, text)
}

// supervise injects the random faults until the run ends. It fails if the cluster needs more than memory bytes.
func (o *options) supervise(ctx context.Context, c *ht.Cluster, memory uint64) error {
	var end <-chan time.Time
	if o.duration > 0 {
		end = time.After(o.duration)
	}
	rng, faults, checks := rand.New(o.seed), time.Tick(o.interval), time.Tick(100*time.Millisecond)
	for {
		select {
		case <-faults:
			if f := o.randomFault(rng).Optional(); c.Validate(f) == nil { // too many may be waiting
				c.Inject(f)
			}
		case <-checks:
			if err := checkMemory(memory); err != nil {
				return err
			}
		case <-end:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

// randomFault returns a fault that lasts for 10% to 70% of the interval.
func (o *options) randomFault(rng *rand.Source) ht.Fault {
	t, d := ht.Broker(rng.IntN(o.nodes)), o.interval/10*time.Duration(1+rng.IntN(7))
	faults := []ht.Fault{
		ht.Kill(t).For(d), ht.Kill(ht.Controller()).For(d), ht.PowerLoss(t).For(d), ht.Pause(t).For(d),
		ht.PowerLoss(ht.AllBrokers()).For(d), ht.Partition(t).For(d), ht.PartitionClients(t).For(d),
		ht.Wipe(t).For(d), ht.Corrupt(t), ht.DropResponse(kmsg.Produce), ht.DropResponse(kmsg.OffsetCommit),
	}
	return faults[rng.IntN(len(faults))]
}

// withExitCode classifies an error from starting or closing the cluster.
func withExitCode(err error) error {
	code := cli.ExitUsage
	switch v, ok := errors.AsType[*ht.Violation](err); {
	case ok && v.Invariant == property.Liveness:
		code = cli.ExitStuck
	case ok:
		code = cli.ExitIncorrect
	case errors.Is(err, ht.ErrNotFired):
		code = cli.ExitFinding
	}
	return cli.WithCode(code, "sim serve: %w", err)
}
