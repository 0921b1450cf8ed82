package main

import (
	"io"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/buildinfo"
)

func newVersion() *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version of this binary",
		Args:  cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			b := buildinfo.Read()
			return out.Print(cmd.OutOrStdout(), b, func(w io.Writer) { cli.Linef(w, "%s", b) })
		},
	}
	out.AddOutputFlag(cmd)
	return cmd
}
