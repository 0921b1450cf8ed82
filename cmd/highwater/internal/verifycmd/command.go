// Package verifycmd implements `highwater verify` on top of package server/verify.
package verifycmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/verify"
)

// command holds the flags of `verify`.
type command struct {
	client   cli.Client
	out      cli.Output
	config   verify.Config
	duration time.Duration
	parent   string
	configs  []string
	skip     []string
}

// NewCommand returns the `verify` command.
func NewCommand() *cobra.Command {
	c := &command{}
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Check that a running cluster keeps its guarantees while you inject faults",
		Long: `Run idempotent producers, consumers, offset commits and transactions against any cluster that speaks
the Kafka protocol, and check everything that they observe. Meanwhile, kill brokers, cut links or
upgrade the cluster. The report lists anomalies, such as lost or duplicated records, the faults that
it saw with their outages, and what it has provoked and compared.

The command creates two topics and some groups whose names begin with highwater-verify- and a random
ID, and deletes them at the end. It needs ALL on the topics, groups and transactional IDs with that
prefix. A new directory with the same name receives report.html, report.json and the history, which
'highwater check --moved' reads. After Ctrl-C, the command still checks and cleans up.

Exit codes: 0 pass, 11 anomaly, 10 a wait exceeded --max-stall, 14 unknown (not everything could be
checked), 15 pass, but the run was cut short or left something behind.`,
		Example: `  highwater verify -b b1:9092,b2:9092 --duration 5m
  highwater verify --duration 0 --max-stall 10s      # until Ctrl-C, for example during a rollout
  highwater verify --replication-factor 3 --config min.insync.replicas=2 --output json`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd) },
	}
	c.client.AddClientFlags(cmd)
	cli.LoadsCluster(cmd)
	c.out.AddOutputFlag(cmd)
	f := cmd.Flags()
	c.client.Timeout = time.Minute
	timeout := f.Lookup("timeout")
	timeout.DefValue = c.client.Timeout.String()
	timeout.Usage = "how long to wait for the cluster at the start, for the last checks, and for the cleanup"
	f.DurationVar(&c.duration, "duration", time.Minute, "how long to run; 0 means until SIGINT or SIGTERM")
	f.DurationVar(&c.config.MaxStall, "max-stall", 0, "fail if any operation waits longer than this; 0 means no limit")
	f.DurationVar(&c.config.MinOutage, "min-outage", verify.DefaultMinOutage,
		"the shortest time without a success that the report lists as an outage")
	f.StringVar(&c.parent, "dir", ".", "create the directory of the run in `DIR`")
	f.Int32Var(&c.config.Partitions, "partitions", 0, "partitions of each topic; 0 means one for each broker")
	f.Int16Var(&c.config.Replicas, "replication-factor", 0, "replicas of each partition; 0 means the cluster's default")
	f.StringArrayVar(&c.configs, "config", nil, "config of the topics, as `KEY=VALUE`; may be repeated")
	f.StringSliceVar(&c.skip, "skip", nil, "`WORKLOADS` to leave out: offsets, transactions")
	f.IntVar(&c.config.Rate, "rate", verify.DefaultRate, "records per second and partition, without transactions")
	f.DurationVar(&c.config.Retain, "retain", verify.DefaultRetain,
		"how long to keep records, which are read again before their deletion, and the history")
	f.DurationVar(&c.config.RequestTimeout, "request-timeout", verify.DefaultRequestTimeout,
		"how long a client waits for a broker before it tries again")
	return cmd
}

// checkFlags validates the flags and completes the configuration.
func (c *command) checkFlags() error {
	v := &c.config
	switch {
	case c.duration < 0:
		return cli.Usagef("--duration must not be negative, and is %s", c.duration)
	case v.MaxStall != 0 && v.MaxStall < time.Millisecond:
		return cli.Usagef("--max-stall must be 0 or at least 1ms, not %s", v.MaxStall)
	case v.MinOutage < time.Millisecond:
		return cli.Usagef("--min-outage must be at least 1ms, not %s", v.MinOutage)
	case v.Partitions != 0 && (v.Partitions < 2 || v.Partitions > 256):
		return cli.Usagef("--partitions must be 0 or between 2 and 256, not %d", v.Partitions)
	case v.Replicas < 0:
		return cli.Usagef("--replication-factor must not be negative, and is %d", v.Replicas)
	case v.Rate < 10 || v.Rate > 3000:
		return cli.Usagef("--rate must be between 10 and 3000, not %d", v.Rate)
	case v.Retain < verify.DefaultRound || v.Retain > verify.MaxRetain:
		return cli.Usagef("--retain must be between %s and %s, not %s", verify.DefaultRound, verify.MaxRetain, v.Retain)
	case v.RequestTimeout < 200*time.Millisecond || v.RequestTimeout > time.Minute:
		return cli.Usagef("--request-timeout must be between 200ms and 1m, not %s", v.RequestTimeout)
	}
	for _, name := range c.skip {
		switch name {
		case "offsets":
			v.NoOffsets = true
		case "transactions":
			v.NoTransactions = true
		default:
			return cli.Usagef("--skip must be offsets or transactions, not %q", name)
		}
	}
	v.TopicConfigs = map[string]string{}
	for _, config := range c.configs {
		key, value, ok := strings.Cut(config, "=")
		if !ok || key == "" {
			return cli.Usagef("--config must have the form KEY=VALUE, not %q", config)
		}
		if _, reserved := verify.ReservedConfigs()[key]; reserved {
			return cli.Usagef("--config cannot set %s, because a deleted record would look lost: use --retain", key)
		}
		v.TopicConfigs[key] = value
	}
	return nil
}

func (c *command) run(cmd *cobra.Command) error {
	if err := c.checkFlags(); err != nil {
		return err
	}
	ctx, stop := outliveTerminal(cmd.Context())
	defer stop()
	progress := cmd.ErrOrStderr()
	run, err := c.start(ctx, progress)
	if err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, c.client.Timeout)
	defer cancel()
	var omissions []string
	finishTimeout := c.config.RequestTimeout // A cluster that has not become ready has had its time.
	if run.AwaitReady(limited) {
		finishTimeout = c.client.Timeout
		if ran := c.watch(ctx, run, progress); ran < c.duration {
			omissions = append(omissions,
				fmt.Sprintf("The run was interrupted after %s of %s.", ran.Round(time.Second), c.duration))
		}
	} else {
		omissions = append(omissions, "The run ended before every kind of operation had succeeded.")
	}

	cli.Linef(progress, "checking, for up to %s; all partitions and coordinators must be available", finishTimeout)
	limited, cancel = context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	report := run.Finish(limited)
	cli.Linef(progress, "deleting the topics and groups of the run")
	limited, cancel = context.WithTimeout(context.WithoutCancel(ctx), c.client.Timeout)
	defer cancel()
	for _, err := range run.Cleanup(limited) {
		omissions = append(omissions, fmt.Sprintf("The %v.", err))
	}
	report.Omissions = append(report.Omissions, omissions...)
	saveErr := save(report)
	if saveErr != nil {
		report.Omissions = append(report.Omissions, fmt.Sprintf("The report was not saved: %v.", saveErr))
	}
	printErr := c.out.Print(cmd.OutOrStdout(), report, func(w io.Writer) { printReport(w, report, saveErr == nil) })
	return errors.Join(exitError(report), printErr)
}

// outliveTerminal lets a run check and clean up after the reader of its output has gone. Ctrl-C also ends the other
// commands of a pipeline, such as tee, and a terminal that closes sends SIGHUP, which ends the returned context.
func outliveTerminal(ctx context.Context) (context.Context, context.CancelFunc) {
	signal.Ignore(syscall.SIGPIPE)
	if signal.Ignored(syscall.SIGHUP) { // Under nohup, the run continues.
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}

// clientOptions returns the options of the run's clients. The address of a pod that is gone drops packets, so a client
// gives up a connection attempt as soon as a request. A longer wait would be reported as an outage of the cluster.
func (c *command) clientOptions(ctx context.Context) ([]kgo.Opt, error) {
	client := c.client
	client.Timeout = min(client.Timeout, c.config.RequestTimeout/2)
	return client.DirectOptions(ctx)
}

// start reaches the cluster, and creates the directory and the topics.
func (c *command) start(ctx context.Context, progress io.Writer) (*verify.Run, error) {
	options, err := c.clientOptions(ctx)
	if err != nil {
		return nil, err
	}
	if _, _, err := c.client.Reach(ctx); err != nil {
		return nil, err
	}
	c.config.Options, c.config.Name = options, verify.NewName()
	c.config.Dir = filepath.Join(c.parent, c.config.Name)
	if err := os.MkdirAll(c.config.Dir, 0o755); err != nil {
		return nil, fmt.Errorf("create the directory of the run: %w; choose another place with --dir", err)
	}
	cli.Linef(progress, "creating topics and groups whose names begin with %s", c.config.Name)
	ctx, cancel := context.WithTimeout(ctx, c.client.Timeout)
	defer cancel()
	run, err := verify.Start(ctx, c.config)
	if err != nil {
		_ = os.Remove(c.config.Dir) // It is empty, so nothing depends on this.
		return nil, c.client.Explain(cli.ContextError(ctx, err))
	}
	return run, nil
}

func save(r *verify.Report) error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	var page strings.Builder
	if err := r.WritePage(&page); err != nil {
		return err
	}
	return cmp.Or(os.WriteFile(filepath.Join(r.Dir, "report.json"), append(text, '\n'), 0o644),
		os.WriteFile(filepath.Join(r.Dir, pageFile), []byte(page.String()), 0o644))
}

// exitError returns the error for the exit code of a report.
func exitError(r *verify.Report) error {
	switch {
	case r.Verdict == verify.Anomalous:
		return cli.WithCode(cli.ExitIncorrect, "the cluster has violated a guarantee")
	case r.Verdict == verify.Stalled:
		return cli.WithCode(cli.ExitFinding, "an operation has waited longer than --max-stall")
	case r.Verdict != verify.Pass:
		return cli.WithCode(cli.ExitCheckerUnknown, "the result is unknown. %s", r.Unknown[0])
	case len(r.Omissions) > 0:
		return cli.WithCode(cli.ExitPartial, "the checks have passed, but something was left out. %s", r.Omissions[0])
	}
	return nil
}
