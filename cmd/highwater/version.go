package main

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
)

func newVersion() *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version of this binary",
		Args:  cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			b := cli.ReadBuild()
			return out.Print(cmd.OutOrStdout(), b, func(w io.Writer) { cli.Linef(w, "%s", b) })
		},
	}
	out.AddOutputFlag(cmd)
	return cmd
}
