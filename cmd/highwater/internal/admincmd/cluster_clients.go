package admincmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/diagnostics"
)

// clientListing holds the flags of `cluster clients`.
type clientListing struct {
	options
	filter event.ClientFilter
	window time.Duration
	broker int32
}

func newClusterClients() *cobra.Command {
	l := &clientListing{}
	cmd := &cobra.Command{
		Use:   "clients",
		Short: "List the connected clients with their software and rates",
		Long: `List the clients of every broker, the busiest first. One row covers the connections to one broker that
have the same principal, client ID, software, host and listener. Rates are measured over --window.

The caller needs DESCRIBE on the cluster. If a broker that is not fenced does not respond, the others
are listed and the exit code is 10.`,
		Example: `  highwater cluster clients
  highwater cluster clients --principal User:billing --window 10s
  highwater cluster clients --output json | jq -r '.brokers[].clients[] | [.software, .software_version] | @tsv'`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return l.run(cmd) },
	}
	l.addCommonFlags(cmd)
	cmd.Flags().DurationVar(&l.window, "window", 2*time.Second, "how long to measure the rates")
	cmd.Flags().Int32Var(&l.broker, "broker", 0, "list only the clients of `BROKER`")
	cmd.Flags().StringVar(&l.filter.Principal, "principal", "", "list only the clients of `User:NAME`")
	cmd.Flags().StringVar(&l.filter.ClientID, "client-id", "", "list only the clients with this `ID`")
	cmd.Flags().IntVar(&l.filter.Limit, "limit", 100, "maximum `NUMBER` of clients to list for each broker")
	return cmd
}

func (l *clientListing) run(cmd *cobra.Command) error {
	const minWindow = 100 * time.Millisecond
	if l.window < minWindow || l.window > diagnostics.MaxWindow {
		return cli.Usagef("--window must be between %s and %s, not %s", minWindow, diagnostics.MaxWindow, l.window)
	}
	if l.filter.Limit < 1 || l.filter.Limit > diagnostics.MaxClients {
		return cli.Usagef("--limit must be between 1 and %d, not %d", diagnostics.MaxClients, l.filter.Limit)
	}
	if p := l.filter.Principal; p != "" && !strings.HasPrefix(p, event.UserPrefix) {
		l.filter.Principal = event.UserPrefix + p
	}
	list, err := l.measure(cmd)
	if err != nil {
		return err
	}
	report := struct {
		Brokers []admin.BrokerClients `json:"brokers"`
	}{list}
	if err := l.Print(cmd.OutOrStdout(), report, func(w io.Writer) { printClients(w, list) }); err != nil {
		return err
	}
	for _, b := range list {
		if b.Error != "" && (!b.Fenced || len(list) == 1) {
			return cli.WithCode(cli.ExitFinding, "the clients of broker %d are unknown", b.Node)
		}
	}
	return nil
}

func (l *clientListing) measure(cmd *cobra.Command) ([]admin.BrokerClients, error) {
	var brokers []admin.Broker
	err := l.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) (err error) {
		brokers, err = admin.ListBrokers(ctx, cl)
		return err
	})
	if err != nil {
		return nil, err
	}
	if cmd.Flags().Changed("broker") {
		brokers = slices.DeleteFunc(brokers, func(b admin.Broker) bool { return b.Node != l.broker })
		if len(brokers) == 0 {
			return nil, cli.Usagef("no broker %d is registered: see 'highwater cluster describe'", l.broker)
		}
	}
	opts, err := l.DirectOptions(cmd.Context())
	if err != nil {
		return nil, err
	}
	q := &diagnostics.Query{Subject: diagnostics.SubjectClients, WindowMs: l.window.Milliseconds(), Filter: l.filter}
	list, err := admin.ListClients(cmd.Context(), opts, brokers, l.Timeout, q)
	return list, l.Explain(err)
}

func printClients(w io.Writer, list []admin.BrokerClients) {
	type located struct {
		node   int32
		client diagnostics.Client
	}
	var all []located
	for _, b := range list {
		for _, c := range b.Clients.Clients {
			all = append(all, located{b.Node, c})
		}
	}
	slices.SortStableFunc(all, func(a, b located) int { return diagnostics.CompareClients(a.client, b.client) })
	cli.Table(w, func(row func(columns ...any)) {
		row("BROKER", "PRINCIPAL", "CLIENT ID", "SOFTWARE", "VERSION", "HOST", "CONNECTIONS", "AGE", "REQUESTS/S",
			"PRODUCED/S", "FETCHED/S")
		for _, one := range all {
			c := &one.client
			row(one.node, cli.Text(c.Principal), cli.Text(c.ClientID), cli.Text(c.Software), cli.Text(c.Version),
				c.Host, c.Connections, time.Duration(c.AgeSeconds)*time.Second, fmt.Sprintf("%.1f", c.Requests),
				humanize.Bytes(uint64(c.ProducedBytes)), humanize.Bytes(uint64(c.FetchedBytes)))
		}
	})
	for _, b := range list {
		switch {
		case b.Error != "" && b.Fenced:
			cli.Linef(w, "broker %d is fenced: %s", b.Node, b.Error)
		case b.Error != "":
			cli.Linef(w, "broker %d: %s", b.Node, b.Error)
		case b.Omitted > 0:
			cli.Linef(w, "broker %d has %d more client(s): raise --limit, or filter", b.Node, b.Omitted)
		}
	}
}
