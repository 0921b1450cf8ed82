package admincmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/config"
)

func newClusterConfig() *cobra.Command {
	return cli.Group("config", "Show or change the configuration of running brokers",
		newClusterConfigGet(),
		newClusterConfigChange(parseSetting, &cobra.Command{
			Use:   "set KEY=VALUE...",
			Short: "Override dynamic configs without a restart",
			Long: `Set configs for all brokers, including future ones, or with --broker for one. All changes apply or
none does. They are kept in the cluster's metadata, and take precedence over the brokers' files also
after a restart. A value for one broker takes precedence over that for all.`,
			Example: `  highwater cluster config set log.retention.ms=259200000 message.max.bytes=4MiB
  highwater cluster config set logging.level=debug --broker 2`,
		}),
		newClusterConfigChange(parseRemoval, &cobra.Command{
			Use:   "unset KEY...",
			Short: "Remove overrides that set has made",
			Long: "Remove the values that were set for all brokers or, with --broker, for that one.\n" +
				"The min.insync.replicas of all brokers cannot be removed: set it to another value instead.",
			Example: "  highwater cluster config unset logging.level --broker 2",
		}))
}

// configOptions holds the flags of the `cluster config` commands.
type configOptions struct {
	options
	broker string
}

func (o *configOptions) addFlags(cmd *cobra.Command) {
	o.addCommonFlags(cmd)
	cmd.Flags().StringVar(&o.broker, "broker", "", "only the broker with this `NODE` ID (default all)")
}

// node returns the value of --broker. An empty one, as from an unset shell variable, does not select all brokers.
func (o *configOptions) node(cmd *cobra.Command) (int32, error) {
	if !cmd.Flags().Changed("broker") {
		return admin.AllBrokers, nil
	}
	return parseNodeID(o.broker)
}

func newClusterConfigGet() *cobra.Command {
	var o configOptions
	var all bool
	cmd := &cobra.Command{
		Use:   "get [KEY]...",
		Short: "Show the values in effect, and where they come from",
		Long: `Show the given configs, or else all that are set. Brokers that agree share a line. The sources are,
in order of precedence: broker and cluster (from 'cluster config set'), startup (the broker's file,
environment or flags) and default. DYNAMIC says whether 'cluster config set' can change the key.
Secrets are never shown. If a broker does not respond, the others are shown and the command fails.`,
		Example: `  highwater cluster config get
  highwater cluster config get logging.level max.connections
  highwater cluster config get --all --broker 2`,
		RunE: func(cmd *cobra.Command, keys []string) error {
			node, err := o.node(cmd)
			if err != nil {
				return err
			}
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				configs, err := admin.BrokerConfigs(ctx, cl, node, keys...)
				if len(configs) == 0 {
					return err
				}
				if !all && len(keys) == 0 {
					configs = withoutDefaults(configs)
				}
				return errors.Join(err, o.Print(cmd.OutOrStdout(), configs, func(w io.Writer) {
					printBrokerConfigs(w, configs)
				}))
			})
		},
	}
	o.addFlags(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "also show the configs that have their default on every broker")
	return cmd
}

// withoutDefaults removes the keys that are set on no broker.
func withoutDefaults(configs []admin.BrokerConfig) []admin.BrokerConfig {
	set := map[string]bool{}
	for _, c := range configs {
		set[c.Key] = set[c.Key] || c.Source != admin.SourceDefault
	}
	return slices.DeleteFunc(configs, func(c admin.BrokerConfig) bool { return !set[c.Key] })
}

func printBrokerConfigs(w io.Writer, configs []admin.BrokerConfig) {
	cli.Table(w, func(row func(...any)) {
		row("KEY", "BROKERS", "SOURCE", "DYNAMIC", "VALUE")
		for _, c := range configs {
			dynamic, value := "no", configText(c.Value)
			if c.Dynamic {
				dynamic = "yes"
			}
			if len(c.Overrides) > 0 && (c.Source == admin.SourceBroker || c.Source == admin.SourceCluster) {
				value += " (overrides " + overriddenText(c.Key, c.Overrides[0]) + ")"
			}
			row(c.Key, nodeList(c.Brokers), c.Source, dynamic, value)
		}
	})
}

func configText(value *string) string {
	if value == nil {
		return "(secret)"
	}
	return cli.Text(*value)
}

func overriddenText(key string, v admin.ConfigValue) string {
	if v.Key != key {
		return fmt.Sprintf("%s %s=%s", v.Source, v.Key, configText(v.Value))
	}
	return v.Source + " " + configText(v.Value)
}

func nodeList(nodes []int32) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(nodes), "[]"), " ", ",")
}

// parseSetting parses KEY=VALUE. As in a broker's file, a size may have a unit.
func parseSetting(arg string) (admin.ConfigChange, error) {
	key, value, ok := strings.Cut(arg, "=")
	if !ok || key == "" {
		return admin.ConfigChange{}, cli.Usagef("%q is not KEY=VALUE", arg)
	}
	hasUnit := strings.HasSuffix(strings.ToUpper(value), "B")
	if k, err := config.Find(key); err == nil && k.Type == "bytes" && hasUnit {
		if n, err := humanize.ParseBytes(value); err == nil {
			value = strconv.FormatUint(n, 10)
		}
	}
	return admin.ConfigChange{Key: key, Value: &value}, nil
}

func parseRemoval(arg string) (admin.ConfigChange, error) {
	if key, _, hasValue := strings.Cut(arg, "="); hasValue {
		return admin.ConfigChange{}, cli.Usagef("give the key %q without a value", key)
	}
	return admin.ConfigChange{Key: arg}, nil
}

// configReport is the result of `cluster config set` and `unset`.
type configReport struct {
	Broker  *int32               `json:"broker"` // null for all
	Changes []admin.ConfigChange `json:"changes"`
	Applied bool                 `json:"applied"`
}

func newClusterConfigChange(parse func(string) (admin.ConfigChange, error), cmd *cobra.Command) *cobra.Command {
	var o configOptions
	o.addFlags(cmd)
	o.AddDryRunFlag(cmd, "validate the changes and show the present values")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		node, err := o.node(cmd)
		if err != nil {
			return err
		}
		if len(args) == 0 {
			return cli.Usagef("nothing to change: %s", cmd.UseLine())
		}
		report := configReport{Changes: make([]admin.ConfigChange, len(args)), Applied: !o.IsDryRun()}
		if node != admin.AllBrokers {
			report.Broker = &node
		}
		for i, arg := range args {
			report.Changes[i], err = parse(arg)
			if err != nil {
				return err
			}
		}
		return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
			if err := admin.AlterBrokerConfigs(ctx, cl, node, report.Changes, o.IsDryRun()); err != nil {
				return err
			}
			return o.Print(cmd.OutOrStdout(), report, func(w io.Writer) { report.print(w, &o.Output) })
		})
	}
	return cmd
}

func (r *configReport) print(w io.Writer, out *cli.Output) {
	scope := "all brokers"
	if r.Broker != nil {
		scope = fmt.Sprint("broker ", *r.Broker)
	}
	for _, c := range r.Changes {
		if c.Value == nil {
			cli.Linef(w, "%s %s for %s", out.Verb("unset", "unset"), c.Key, scope)
		} else {
			cli.Linef(w, "%s %s=%s for %s", out.Verb("set", "set"), c.Key, cli.Text(*c.Value), scope)
		}
		for _, before := range c.Before {
			cli.Linef(w, "  broker %s: %s", nodeList(before.Brokers), r.effect(&c, &before))
		}
	}
}

// effect says what a change means for the brokers that had the value before.
func (r *configReport) effect(c *admin.ConfigChange, before *admin.BrokerConfig) string {
	changed, old := admin.SourceCluster, configText(before.Value)
	if r.Broker != nil {
		changed = admin.SourceBroker
	}
	switch {
	case before.Source == admin.SourceBroker && r.Broker == nil:
		return "keeps its own value " + old + "; remove that with: cluster config unset " + c.Key + " --broker NODE"
	case c.Value != nil:
		return fmt.Sprintf("replaces %s %s", before.Source, old)
	case before.Source != changed:
		return fmt.Sprintf("keeps %s %s", before.Source, old)
	case len(before.Overrides) > 0:
		return fmt.Sprintf("returns from %s to %s", old, overriddenText(c.Key, before.Overrides[0]))
	}
	return "returns from " + old + " to its default"
}
