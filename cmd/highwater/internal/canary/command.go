package canary

import (
	"errors"
	"io"
	"log/slog"
	"regexp"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/buildinfo"
	"github.com/highwater-log/highwater/server/diagnostics"
	"github.com/highwater-log/highwater/server/http"
	"github.com/highwater-log/highwater/server/http/health"
	"github.com/highwater-log/highwater/server/metrics"
)

// command holds the flags of `canary`.
type command struct {
	client   cli.Client
	out      cli.Output
	settings settings
	name     string
	http     string
}

// NewCommand returns the `canary` command.
func NewCommand() *cobra.Command {
	c := &command{}
	cmd := &cobra.Command{
		Use:   "canary",
		Short: "Write and read a checked sequence through every broker, as a client",
		Long: `Run a client that probes every broker until it is stopped. Each probe writes a numbered record with
acks=all, reads it back together with its predecessors, and checks that none was lost, duplicated,
reordered or corrupted. Availability and latency appear at /metrics, and in 'highwater cluster status'.

The canary creates the topic __canary, with a partition for each broker, and keeps it in line with the
brokers that join and leave. It needs ALL on that topic and no other permission.

At the end it prints a summary. The exit code is 11 if a record was mishandled. With --for, it is 10 if
a probe failed or a broker was not probed, and 1 or 3 if the cluster denies or does not respond.`,
		Example: `  highwater canary -b b1:9092,b2:9092 --command-config canary.properties --http 0.0.0.0:9645
  highwater canary --name zone-b        # a second canary, with the topic __canary-zone-b
  highwater canary --for 1m --http off --output json`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return c.run(cmd) },
	}
	c.client.AddClientFlags(cmd)
	c.out.AddOutputFlag(cmd)
	c.client.Timeout = 5 * time.Second
	timeout := cmd.Flags().Lookup("timeout")
	timeout.DefValue, timeout.Usage = c.client.Timeout.String(), "how long a probe may take before it counts as failed"
	cmd.Flags().DurationVar(&c.settings.interval, "interval", time.Second, "time between the probes of a partition")
	cmd.Flags().DurationVar(&c.settings.alarmAfter, "alarm-after", 30*time.Second,
		"how long failures must last before 'cluster status' reports them")
	cmd.Flags().StringVar(&c.name, "name", "", "`NAME` that distinguishes the topic from those of other canaries")
	cmd.Flags().StringVar(&c.http, "http", "127.0.0.1:9645", "`HOST:PORT` for /metrics and /livez, or off")
	cmd.Flags().DurationVar(&c.settings.duration, "for", 0, "how long to run; 0 means until SIGINT or SIGTERM")
	return cmd
}

var validName = regexp.MustCompile(`^[a-zA-Z0-9_-]{0,100}$`)

// checkFlags validates the flags and completes the settings.
func (c *command) checkFlags() error {
	s := &c.settings
	s.topic, s.timeout = diagnostics.CanaryTopic, c.client.Timeout
	if c.name != "" {
		s.topic += "-" + c.name
	}
	for _, f := range []struct {
		flag               string
		value, least, most time.Duration
	}{
		{"interval", s.interval, 50 * time.Millisecond, time.Minute},
		{"timeout", s.timeout, time.Second, 5 * time.Minute},
		{"alarm-after", s.alarmAfter, time.Second, time.Hour},
	} {
		if f.value < f.least || f.value > f.most {
			return cli.Usagef("--%s must be between %s and %s, not %s", f.flag, f.least, f.most, f.value)
		}
	}
	if c.settings.duration < 0 {
		return cli.Usagef("--for must not be negative, and is %s", c.settings.duration)
	}
	if !validName.MatchString(c.name) {
		return cli.Usagef("--name must have at most 100 letters, digits, '_' and '-', and is %q", c.name)
	}
	return nil
}

func (c *command) run(cmd *cobra.Command) error {
	if err := c.checkFlags(); err != nil {
		return err
	}
	ctx := cmd.Context()
	options, err := c.client.DirectOptions(ctx)
	if err != nil {
		return err
	}
	if c.settings.duration > 0 { // A single check need not wait for a cluster that cannot be reached.
		if _, _, err := c.client.Reach(ctx); err != nil {
			return err
		}
	}
	log := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil))
	k := &canary{
		settings: c.settings, options: append(options, kgo.ClientID(clientID)), log: log,
		results: newResults(c.settings, log),
	}
	if c.http != "off" {
		const maxConnections = 64
		server, err := http.Listen(c.http, maxConnections)
		if err != nil {
			return err
		}
		defer server.Close()
		alive := func() []health.Check { return []health.Check{health.Passed("process")} }
		server.Serve(http.Endpoints{
			Metrics: metrics.Handler(k.results.newRegistry()), Live: alive, Ready: alive, InSync: alive,
		}, log)
	}
	log.Info("starting", "topic", k.topic, "http", c.http, "version", buildinfo.Read().Version)
	if err := k.run(ctx); err != nil {
		return err
	}
	return c.finish(cmd.OutOrStdout(), k.results)
}

// summary is the output of the command.
type summary struct {
	Total totals `json:"total"`
	*diagnostics.CanaryReport
}

// finish prints the summary of a canary that has stopped, and returns the error for its exit code.
func (c *command) finish(w io.Writer, r *results) error {
	s := summary{r.totals, r.report(time.Now())}
	if err := c.out.Print(w, s, s.print); err != nil {
		return err
	}
	switch {
	case s.Total.Violations > 0:
		return cli.WithCode(cli.ExitIncorrect, "the cluster has mishandled %d record(s)", s.Total.Violations)
	case c.settings.duration == 0:
		return nil
	case s.Total.Failed > 0:
		return cli.WithCode(cli.ExitFinding, "%d of %d probes failed", s.Total.Failed, s.Total.Probes)
	case errors.Is(r.maintenance.err, errDenied):
		return cli.Denied(r.maintenance.err, event.ACLAll, event.ACLTopic, r.topic)
	case s.Total.Probes == 0 && r.maintenance.err != nil:
		return cli.WithCode(cli.ExitFinding, "no probe was possible: %w", r.maintenance.err)
	case s.Total.Probes == 0:
		return cli.WithCode(cli.ExitFinding, "no probe finished within %s", c.settings.duration)
	}
	for _, b := range s.Brokers {
		if b.Probes == 0 {
			return cli.WithCode(cli.ExitFinding, "no probe went through broker %d", b.Node)
		}
	}
	return nil
}

func (s summary) print(w io.Writer) {
	cli.Linef(w, "%s: %d probes, %d failed, %d violation(s). In the last %s:", s.Topic, s.Total.Probes, s.Total.Failed,
		s.Total.Violations, summaryPeriod)
	cli.Table(w, func(row func(columns ...any)) {
		row("BROKER", "PROBES", "FAILED", "P50 (MS)", "P99 (MS)", "PROBLEM")
		for _, b := range s.Brokers {
			row(b.Node, b.Probes, b.Failed, b.MedianMs, b.P99Ms, cli.Text(b.Problem))
		}
	})
	for _, v := range s.Violations {
		cli.Linef(w, "%d record(s) %s. The last: %s", v.Records, v.Kind, v.Detail)
	}
}
