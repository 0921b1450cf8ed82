package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/highwater-log/highwater/server/config"
)

// Group returns a command that only contains subcommands.
func Group(use, short string, subcommands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short}
	OnlySubcommands(cmd)
	cmd.AddCommand(subcommands...)
	return cmd
}

// OnlySubcommands makes cmd print its help when run without arguments, and reject unknown subcommands.
func OnlySubcommands(cmd *cobra.Command) {
	cmd.Args = cobra.ArbitraryArgs
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 {
			return cmd.Help()
		}
		return unknownCommand(cmd, args[0])
	}
}

// FlagError converts a flag parsing error to a usage error, suggesting the closest name for an unknown flag.
func FlagError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		if unknown.GetSpecifiedShortnames() != "" {
			return Usagef("%sunknown flag -%s", errorPrefix(cmd), unknown.GetSpecifiedName())
		}
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
		name := "--" + unknown.GetSpecifiedName()
		for _, known := range names {
			if strings.HasPrefix(known, name+"-") || strings.HasPrefix(name, known+"-") {
				return Usagef("%sunknown flag %s: did you mean %q?", errorPrefix(cmd), name, known)
			}
		}
		return Usagef("%sunknown flag %s%s", errorPrefix(cmd), name, config.DidYouMean(name, names))
	}
	return Usagef("%s%w", errorPrefix(cmd), err)
}

// unknownCommand returns a usage error that suggests the closest subcommand.
func unknownCommand(cmd *cobra.Command, name string) error {
	var names []string
	for _, sub := range cmd.Commands() {
		names = append(names, sub.Name())
	}
	return Usagef("%sunknown command %q%s", errorPrefix(cmd), name, config.DidYouMean(name, names))
}

// errorPrefix returns the subcommand path, such as "topic create: ", or "" for the root.
func errorPrefix(cmd *cobra.Command) string {
	_, path, sub := strings.Cut(cmd.CommandPath(), " ")
	if !sub {
		return ""
	}
	return path + ": "
}

// ExactArgs requires exactly n positional arguments.
func ExactArgs(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != n {
			return Usagef("%stakes %d argument(s), not %d: %s", errorPrefix(cmd), n, len(args), cmd.UseLine())
		}
		return nil
	}
}

// MaxArgs allows up to n positional arguments.
func MaxArgs(n int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) > n {
			return Usagef("%stakes at most %d argument(s), not %d: %s", errorPrefix(cmd), n, len(args), cmd.UseLine())
		}
		return nil
	}
}
