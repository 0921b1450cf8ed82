package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/simtool"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/node"
	"github.com/highwater-log/highwater/server/platform"
)

// serveOptions holds the flags of `serve`, and what its brokers share across restarts.
type serveOptions struct {
	file              string
	data              string
	listen            string
	advertise         string
	http              string
	level             string
	format            string
	nodeID            string
	quorum            string
	loop              string
	shards            string
	replicationFactor string
	minISR            string

	stderr        *blocking.Writer
	hangup, trace chan os.Signal
}

func newServe() *cobra.Command {
	s := &serveOptions{}
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a broker",
		Long: `By default, run a single durable broker with data in ./highwater-data, clients on 127.0.0.1:9092,
and the HTTP API, /console/, /metrics, /livez and /readyz on 127.0.0.1:9644.

Configuration is read from a Kafka-style properties file (--config), the environment
(HIGHWATER_NUM_PARTITIONS=6) and flags, in increasing order of precedence. 'highwater config
explain' lists the keys, and 'highwater config check' validates a file.

If --shards differs from the data directory's shard count, the broker reshards the directory before
serving. Resharding is safe to interrupt and resumes at the next start.

SIGTERM or SIGINT starts a clean shutdown; a second signal exits immediately. Acknowledged records
survive both, as well as power loss. SIGHUP reloads the TLS certificates. SIGUSR1 prints a trace of
the broker's recent events and effects to standard error.`,
		Example: `  highwater serve
  highwater serve --data /var/lib/highwater --listen 0.0.0.0:9092
  highwater serve --config server.properties

  VOTERS=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093
  highwater serve --node-id 1 --listen 10.0.0.1:9092 --quorum $VOTERS   # one of three voters
  highwater serve --node-id 4 --listen 10.0.0.4:9092 --quorum $VOTERS   # an additional broker`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return s.run(cmd) },
	}
	cmd.Flags().StringVar(&s.file, "config", "", "configuration `FILE` in server.properties format")
	cmd.Flags().StringVar(&s.data, "data", "", "data directory `DIR`, or several separated by commas (log.dirs)")
	cmd.Flags().StringVar(&s.listen, "listen", "", "`HOST:PORT` to listen on (listeners)")
	cmd.Flags().StringVar(&s.advertise, "advertise", "", "`HOST:PORT` that clients are sent to (advertised.listeners)")
	cmd.Flags().StringVar(&s.http, "http", "", "`HOST:PORT` for metrics, console and HTTP API, or off (http.listener)")
	cmd.Flags().StringVar(&s.level, "log-level", "", "logging `LEVEL`: debug, info, warn or error (logging.level)")
	cmd.Flags().StringVar(&s.format, "log-format", "", "logging `FORMAT`: text or json (logging.format)")
	cmd.Flags().StringVar(&s.nodeID, "node-id", "", "this broker's `ID` (node.id)")
	cmd.Flags().StringVar(&s.quorum, "quorum", "",
		"metadata voters, as `ID@HOST:PORT,...` (controller.quorum.voters)")
	cmd.Flags().StringVar(&s.loop, "disk-loop", "", "disk I/O `BACKEND`: auto, io_uring or posix (disk.loop)")
	cmd.Flags().StringVar(&s.replicationFactor, "replication-factor", "",
		"default replication `FACTOR` for new topics (default.replication.factor)")
	cmd.Flags().StringVar(&s.minISR, "min-insync-replicas", "",
		"minimum `NUMBER` of in-sync replicas to commit; applies only to a new cluster (min.insync.replicas)")
	simtool.AddMutantFlag(cmd)
	cmd.Flags().StringVar(&s.shards, "shards", "", "`NUMBER` of shards, each with its own thread (num.shards)")
	return cmd
}

func (s *serveOptions) run(cmd *cobra.Command) error {
	if err := platform.CheckBroker(); err != nil {
		return err
	}
	// A signal that arrives during startup waits in its channel, instead of ending the process.
	s.hangup, s.trace = make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(s.hangup, syscall.SIGHUP)
	signal.Notify(s.trace, syscall.SIGUSR1)
	signal.Ignore(syscall.SIGPIPE) // the broker outlives the reader of its log
	c, err := config.Load(s.file, os.Environ(), s.settings(cmd))
	if err != nil {
		return cli.Usagef("%w", err)
	}
	s.stderr = blocking.NewWriter(cmd.ErrOrStderr(), droppedLinesNotice(&c))
	cmd.Root().SetErr(s.stderr)
	cmd.SetOut(blocking.NewWriter(cmd.OutOrStdout(), droppedLinesNotice(&c)))
	err = s.serve(cmd, c)
	for range maxRestarts {
		if h, ok := errors.AsType[*node.Halted](err); !ok || !h.Restart || cmd.Context().Err() != nil {
			break
		}
		slog.Warn("restarting to fetch a damaged store from the other brokers", "error", err)
		err = s.serve(cmd, c)
	}
	if h, ok := errors.AsType[*node.Halted](err); ok && len(c.Quorum) > 1 &&
		(h.Code == event.HaltLost || h.Code == event.HaltRefused) {
		return fmt.Errorf("%w\n%s", err, clusterRecoveryAdvice)
	}
	return err
}

// maxRestarts limits how often one process starts again after one of its stores has failed.
const maxRestarts = 3

// clusterRecoveryAdvice overrides the store's recovery advice, which assumes a single broker. A restored backup keeps
// its directory ID, so the cluster would still trust it as a voter and ISR member.
const clusterRecoveryAdvice = "This broker is part of a cluster: do not restore it from an older copy, which lacks " +
	"later votes and acknowledged records. A wrong release or setting, or a misplaced disk, needs only the remedy " +
	"above. If its data cannot be repaired and `highwater cluster status` shows a " +
	"leader for every partition, move the directory aside and start the broker with the same node ID and an empty " +
	"directory. It will replicate its data from the other brokers. If it has several data directories, replace " +
	"only the affected one: see docs/operating/disks.md"

// serve runs a broker until it stops.
func (s *serveOptions) serve(cmd *cobra.Command, c config.Config) error {
	tuneGC()
	level := new(slog.LevelVar)
	log := newLogger(s.stderr, &c, level)
	slog.SetDefault(log) // for code that is not given a logger
	for _, w := range c.Warnings {
		log.Warn("configuration: " + w.String())
	}
	if len(c.IgnoredEnv) > 0 {
		log.Warn("ignoring environment variables that are not settings: see 'highwater config explain'",
			"names", c.IgnoredEnv)
	}
	o, err := startMonitoring(&c, log)
	if err != nil {
		return err
	}
	defer o.close()
	running, cancel := context.WithCancel(context.Background())
	defer cancel()
	go o.reportToSystemd(running)
	logStartup(log, &c, o.address())
	server, err := node.Start(c, node.Options{
		Log: log, Fatal: fatal, Stop: cmd.Context().Done(), OwnsRuntime: os.Getenv("GOMEMLIMIT") == "",
		Schemas: o.openSchemas, Level: level, LogOutput: s.stderr, HTTPCertificates: o.certificates,
		WriteMetrics: o.writeMetrics,
	})
	if halted := (*node.Halted)(nil); errors.As(err, &halted) && halted.Code == event.HaltClean {
		log.Info("stopped", "reason", halted.Text)
		return nil
	}
	if err != nil {
		return err
	}
	if err := o.attach(server); err != nil {
		return err
	}
	go logFileSystems(running, log, &c)
	go handleSignals(s.hangup, s.trace, s.stderr, log, server)
	select {
	case <-server.Ready():
		notifySystemd(daemon.SdNotifyReady + "\nSTATUS=ready")
		printBanner(cmd.OutOrStdout(), server, &c)
		o.printConsole(cmd.OutOrStdout())
	case <-server.Done():
		return server.Wait()
	case <-cmd.Context().Done():
	}
	stop := context.AfterFunc(cmd.Context(), func() {
		log.Info("stopping", "reason", context.Cause(cmd.Context()).Error())
		notifySystemd(daemon.SdNotifyStopping)
		server.Stop()
	})
	defer stop()
	err = server.Wait()
	if err == nil {
		log.Info("stopped")
	}
	return err
}

// settings returns the configuration settings for flags that were set.
func (s *serveOptions) settings(cmd *cobra.Command) []config.Setting {
	var settings []config.Setting
	for _, f := range []struct{ flag, key, value string }{
		{"data", config.LogDirs, s.data}, {"listen", config.Listeners, s.listen}, {"node-id", config.NodeID, s.nodeID},
		{"quorum", config.Quorum, s.quorum}, {"advertise", config.Advertised, s.advertise},
		{"http", config.HTTPListener, s.http}, {"log-level", metadata.LoggingLevel, s.level},
		{"log-format", config.LoggingFormat, s.format},
		{"disk-loop", config.DiskLoop, s.loop},
		{"shards", config.Shards, s.shards},
		{"replication-factor", metadata.DefaultReplicas, s.replicationFactor},
		{"min-insync-replicas", metadata.MinInsyncReplicas, s.minISR},
	} {
		if cmd.Flags().Changed(f.flag) {
			settings = append(settings, config.Setting{Key: f.key, Value: f.value, Where: "--" + f.flag})
		}
	}
	return settings
}

// printBanner prints a summary of the broker and how to reach its first listener.
func printBanner(w io.Writer, s *node.Server, c *config.Config) {
	if len(c.Listen) == 0 {
		cli.Linef(w, "highwater %s: running as a controller, data in %s", cli.ReadBuild().Version, s.DataDir())
		return
	}
	at := s.Addresses()
	cli.Linef(w, "highwater %s: listening on %s, data in %s, %s, disk I/O via %s",
		cli.ReadBuild().Version, strings.Join(at, ","), s.DataDir(), formatShards(s.Shards()), s.DiskLoop())
	if protocol := c.SecurityOf(c.Listen[0].Name).Protocol; protocol != config.Plaintext {
		cli.Linef(w, "Clients need security.protocol=%s in --command-config: see docs/operating/security.md", protocol)
		return
	}
	cli.PrintQuickStart(w, at[0])
}

func formatShards(n int) string {
	if n == 1 {
		return "1 shard"
	}
	return fmt.Sprintf("%d shards", n)
}

// fatal exits the process after a panic. Invariant violations have their own exit code.
func fatal(panicked any, dump func(io.Writer)) {
	var violation invariant.Violation
	code := cli.ExitError
	if err, ok := panicked.(error); ok && errors.As(err, &violation) {
		code = cli.ExitIncorrect
	}
	time.AfterFunc(outputTimeout, func() { os.Exit(code) }) // standard error may be blocked
	dump(os.Stderr)
	if code == cli.ExitIncorrect {
		fmt.Fprintf(os.Stderr,
			"highwater: %s\nThe broker has stopped. Please report this bug and include the output above.\n",
			violation.Error())
	} else {
		fmt.Fprintf(os.Stderr, "highwater: panic: %v\n%s", panicked, debug.Stack())
	}
	os.Exit(code)
}

// tuneGC lets the heap grow to five times its live size, unless GOGC is set. Payloads are off-heap, so the live heap
// is small, and at the default setting a small request would cost more in garbage collection than in decoding.
func tuneGC() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}
