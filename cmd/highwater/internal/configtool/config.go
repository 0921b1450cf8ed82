// Package configtool implements `highwater config`.
package configtool

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/config"
)

// New returns the config command.
func New() *cobra.Command {
	return cli.Group("config", "Check a broker configuration, or show the documentation of its keys",
		newCheck(), newExplain(), newReference())
}

func newReference() *cobra.Command {
	return &cobra.Command{
		Use:     "reference",
		Short:   "Print all broker, topic and group keys as Markdown",
		Example: "  highwater config reference",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := io.WriteString(cmd.OutOrStdout(), config.Reference())
			return err
		},
	}
}

func newExplain() *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use:   "explain [KEY]",
		Short: "Print the description, type and default of KEY, or of all keys",
		Example: `  highwater config explain
  highwater config explain journal.bytes`,
		Args: cli.MaxArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			keys := config.Keys()
			if len(args) == 1 {
				k, err := config.Find(args[0])
				if err != nil {
					return cli.Usagef("%w", err)
				}
				keys = []config.Key{k}
			}
			return out.Print(cmd.OutOrStdout(), keys, func(w io.Writer) { printKeys(w, keys) })
		},
	}
	out.AddOutputFlag(cmd)
	return cmd
}

func printKeys(w io.Writer, keys []config.Key) {
	for i, k := range keys {
		if i > 0 {
			cli.Linef(w, "")
		}
		cli.Linef(w, "%s\n  %s\n  type %s, default %q, environment %s", k.Name, k.Doc, k.Type, k.Default, k.Env)
		if k.Kafka == "" {
			cli.Linef(w, "  Specific to Highwater.")
		} else {
			cli.Linef(w, "  Equivalent to Kafka's %s.", k.Kafka)
		}
		if k.Restart {
			cli.Linef(w, "  Read at startup; changes require a restart.")
		} else {
			cli.Linef(w,
				"  Can be changed at run time with IncrementalAlterConfigs; the dynamic value takes precedence.")
		}
	}
}
