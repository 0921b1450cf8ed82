package simserve

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/linearizability/property"
	ht "github.com/highwater-log/highwater/sim/highwatertest"
)

const help = `Run a simulated cluster on loopback ports, in real time, to test an application in any language.
All data is in memory. The first line of output has the bootstrap servers, and each further line
reports a fault. On SIGINT, SIGTERM or after --duration, the cluster is checked and stopped.

By default the seed chooses a fault every 10 seconds. To choose them yourself, use --fault:

` + ht.FaultSyntax + `

A delay counts from the first line of output.

Exit codes: 0 passed, 2 invalid flags, 10 a --fault never fired, 11 the brokers violated an
invariant, 12 the brokers did not recover.`

type options struct {
	out                     cli.Output
	nodes, port             int
	seed                    uint64
	topics, configs, faults []string
	interval, duration      time.Duration
}

// NewCommand returns the `sim serve` command.
func NewCommand() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "serve", Short: "Serve a simulated cluster with faults on loopback ports", Long: help,
		Example: `  highwater sim serve --seed 7 --topic orders:3
  highwater sim serve --port 0 --output json --topic orders --fault 'kill leader:orders:0 after=5s for=10s'`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(o.faults) > 0 && !cmd.Flags().Changed("fault-interval") {
				o.interval = 0
			}
			return o.run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	o.out.AddOutputFlag(cmd)
	f := cmd.Flags()
	f.IntVar(&o.nodes, "nodes", 3, "`NUMBER` of brokers, with IDs from 0")
	f.IntVar(&o.port, "port", 9092, "`PORT` of the first broker; the others follow it; 0 picks free ports")
	f.Uint64Var(&o.seed, "seed", 1, "seed of the cluster and the random faults")
	f.StringArrayVar(&o.topics, "topic", nil, "create the topic `NAME[:PARTITIONS]` (repeatable)")
	f.StringArrayVar(&o.configs, "set", nil, "set the broker config `KEY=VALUE` (repeatable)")
	f.StringArrayVar(&o.faults, "fault", nil, "inject `FAULT` (repeatable); --fault-interval then defaults to 0")
	f.DurationVar(&o.interval, "fault-interval", 10*time.Second, "time between random faults; 0 for none")
	f.DurationVar(&o.duration, "duration", 0, "stop after this time instead of waiting for a signal")
	return cmd
}

func (o *options) parse() (cfg ht.Config, faults []ht.Fault, err error) {
	cfg = ht.Config{Brokers: o.nodes, Seed: o.seed, Topics: map[string]int{}, BrokerConfigs: map[string]string{}}
	switch last := math.MaxUint16 + 1 - o.nodes; {
	case o.nodes < 1 || o.nodes > ht.MaxBrokers:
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
		f, err := ht.ParseFault(text, o.nodes)
		if err != nil {
			return cfg, nil, err
		}
		faults = append(faults, f)
	}
	return cfg, faults, nil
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
	cfg.Listeners, err = o.listen()
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	cfg.OnEvent = func(e ht.Event) {
		o.print(w, line{
			Event: string(e.Kind), At: e.At.Seconds(), Fault: e.Fault.String(), Brokers: e.Brokers, Reason: e.Reason,
		}, e.String())
		if e.Kind == ht.Violated {
			stop()
		}
	}
	c, err := ht.Start(cfg)
	if err != nil {
		return withExitCode(err)
	}
	bootstrap := strings.Join(c.Addrs(), ",")
	o.print(w, line{Event: "ready", Bootstrap: bootstrap}, "bootstrap.servers="+bootstrap)
	c.Inject(faults...)
	if o.duration > 0 {
		defer time.AfterFunc(o.duration, stop).Stop()
	}
	for rng, ticks := rand.New(o.seed), time.Tick(o.interval); ctx.Err() == nil; {
		select {
		case <-ticks:
			c.Inject(o.randomFault(rng).Optional())
		case <-ctx.Done():
		}
	}
	if err := c.Close(); err != nil {
		return withExitCode(err)
	}
	o.print(w, line{Event: "passed"}, "all checks passed")
	return nil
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
