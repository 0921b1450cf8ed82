package main

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/config"
)

func newConfig() *cobra.Command {
	return cli.Group("config", "Show documentation for broker configuration keys", newConfigExplain())
}

func newConfigExplain() *cobra.Command {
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
