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
	"sync/atomic"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/cmd/highwater/internal/simtool"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server"
	"github.com/highwater-log/highwater/server/blocking"
	"github.com/highwater-log/highwater/server/buildinfo"
	"github.com/highwater-log/highwater/server/config"
)

// propertyFlags are the flags of `serve` that each set one property.
var propertyFlags = []struct{ name, key, usage string }{
	{"data", config.LogDirs, "data directory `DIR`, or several separated by commas"},
	{"listen", config.Listeners, "`HOST:PORT` to listen on"},
	{"advertise", config.Advertised, "`HOST:PORT` that clients are sent to"},
	{"http", config.HTTPListener, "`HOST:PORT` for metrics, console and HTTP API, or off"},
	{"log-level", metadata.LoggingLevel, "logging `LEVEL`: debug, info, warn or error"},
	{"log-format", config.LoggingFormat, "logging `FORMAT`: text or json"},
	{"node-id", config.NodeID, "this broker's `ID`"},
	{"quorum", config.Quorum, "metadata voters, as `ID@HOST:PORT,...`"},
	{"disk-loop", config.DiskLoop, "disk I/O `BACKEND`: auto, io_uring or posix"},
	{"replication-factor", metadata.DefaultReplicas, "default replication `FACTOR` for new topics"},
	{"min-insync-replicas", metadata.MinInsyncReplicas,
		"minimum `NUMBER` of in-sync replicas to commit; applies only to a new cluster"},
	{"shards", config.Shards, "`NUMBER` of shards, each with its own thread"},
}

// outputTimeout is how long an exiting broker waits for its standard error.
const outputTimeout = 3 * time.Second

func newServe() *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a broker",
		Long: `By default, run a single durable broker with data in ./highwater-data, clients on 127.0.0.1:9092,
and the HTTP API, /console/, /metrics, /livez and /readyz on 127.0.0.1:9644.

Configuration is read from a Kafka-style properties file (--config), the environment
(HIGHWATER_NUM_PARTITIONS=6) and flags, in increasing order of precedence. 'highwater config
explain' lists the keys, and 'highwater config check' validates a file.

If --shards differs from the data directory's shard count, a standalone broker with one directory
reshards it before serving. That is safe to interrupt, and resumes at the next start. Any other broker
can only gain shards, which start empty.

With --config, or with voters on other hosts, the broker records its cluster ID outside the data
directories (cluster.id.dir). If they are empty later, it may rejoin that cluster, but creates no other.

SIGTERM or SIGINT starts a clean shutdown; a second signal exits immediately. Acknowledged records
survive both, as well as power loss. SIGHUP reloads the TLS certificates. SIGUSR1 prints a trace of
the broker's recent events and effects to standard error.

The exit code is 78 if the configuration is invalid, or if another process is running with the same
node ID. A supervisor should restart the broker after any other failure.`,
		Example: `  highwater serve
  highwater serve --data /var/lib/highwater --listen 0.0.0.0:9092
  highwater serve --config server.properties

  VOTERS=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093
  highwater serve --node-id 1 --listen 10.0.0.1:9092 --quorum $VOTERS   # one of three voters
  highwater serve --node-id 4 --listen 10.0.0.4:9092 --quorum $VOTERS   # an additional broker`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return serve(cmd, file) },
	}
	cmd.Flags().StringVar(&file, "config", "", "configuration `FILE` in server.properties format")
	for _, f := range propertyFlags {
		cmd.Flags().String(f.name, "", f.usage+" ("+f.key+")")
	}
	simtool.AddMutantFlag(cmd)
	return cmd
}

// serve runs a broker until it stops.
func serve(cmd *cobra.Command, file string) error {
	// A signal that arrives during startup waits in its channel, instead of ending the process.
	hangup, trace := make(chan os.Signal, 1), make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP)
	signal.Notify(trace, syscall.SIGUSR1)
	signal.Ignore(syscall.SIGPIPE) // the broker outlives the reader of its log
	stderr := blocking.NewWriter(withPriorities(cmd.ErrOrStderr()))
	cmd.Root().SetErr(stderr)
	properties := map[string]string{}
	for _, f := range propertyFlags {
		if flag := cmd.Flag(f.name); flag.Changed {
			properties[f.key] = flag.Value.String()
		}
	}
	running, cancel := context.WithCancel(context.Background())
	defer cancel()
	var started atomic.Pointer[server.Broker]
	go reportToSystemd(running, started.Load)

	ctx := cmd.Context()
	b, err := server.Start(ctx, server.Config{
		File: file, Environ: os.Environ(), Properties: properties, LogOutput: stderr, TuneRuntime: true, OnPanic: fatal,
		RecordClusterID: true,
	})
	switch {
	case errors.Is(err, server.ErrInvalidConfig):
		nameFlags(cmd, err)
		return cli.WithCode(cli.ExitConfig, "%w", err)
	case errors.Is(err, context.Canceled):
		return nil
	case err != nil:
		return withExitCode(err)
	}
	started.Store(b)
	slog.SetDefault(b.Logger()) // for code that is not given a logger
	go handleSignals(hangup, trace, stderr, b)
	if b.WaitReady(ctx) == nil {
		notifySystemd(daemon.SdNotifyReady + "\nSTATUS=ready")
		printBanner(blocking.NewWriter(cmd.OutOrStdout()), b)
	}
	select {
	case <-b.Done():
		return withExitCode(b.Wait())
	case <-ctx.Done():
		b.Logger().Info("stopping", "reason", context.Cause(ctx).Error())
		notifySystemd(daemon.SdNotifyStopping)
		return b.Stop(running)
	}
}

// withExitCode keeps a supervisor from restarting a duplicate, which would take the broker's place when that stops.
func withExitCode(err error) error {
	if errors.Is(err, server.ErrDuplicateID) {
		return cli.WithCode(cli.ExitConfig, "%w", err)
	}
	return err
}

// nameFlags makes the configuration problems in err name the flags that caused them.
func nameFlags(cmd *cobra.Command, err error) {
	problems, _ := errors.AsType[config.Problems](err)
	for i, p := range problems {
		for _, f := range propertyFlags {
			if p.Where == "" && p.Key == f.key && cmd.Flags().Changed(f.name) {
				problems[i].Where = "--" + f.name
			}
		}
	}
}

// printBanner prints a summary of the broker, and how to reach its first listener and its console. With JSON logging it
// only logs the summary, because a container's log mixes standard output and standard error.
func printBanner(w io.Writer, b *server.Broker) {
	at, info := b.Addresses(), b.Info()
	version, data := buildinfo.Read().Version, strings.Join(info.DataDirs, ",")
	summary := fmt.Sprintf("highwater %s: running as a controller, data in %s", version, data)
	if len(at) > 0 {
		summary = fmt.Sprintf("highwater %s: listening on %s, data in %s, %s, disk I/O via %s",
			version, strings.Join(at, ","), data, english.Plural(info.Shards, "shard", ""), info.DiskIO)
	}
	if _, isJSON := b.Logger().Handler().(*slog.JSONHandler); isJSON {
		b.Logger().Info(summary)
		return
	}
	cli.Linef(w, "%s", summary)
	if len(at) == 0 {
		return
	}
	if protocol := info.Protocols[0]; protocol != config.Plaintext.String() {
		cli.Linef(w, "Clients need security.protocol=%s in --command-config: see docs/operating/security.md", protocol)
	} else {
		cli.PrintQuickStart(w, at[0])
	}
	if info.HTTPAPI {
		cli.Linef(w, "Console: %s/console/", info.HTTPURL)
	}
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
