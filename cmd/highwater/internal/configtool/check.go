package configtool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/certs"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/node"
)

// report is the result of `config check`.
type report struct {
	Errors   []config.Problem `json:"errors"`
	Warnings []config.Problem `json:"warnings"`
}

func newCheck() *cobra.Command {
	var out cli.Output
	var strict bool
	cmd := &cobra.Command{
		Use:   "check FILE",
		Short: "Report all errors and warnings in a server.properties file",
		Long: `Read FILE and the HIGHWATER_ environment variables as 'highwater serve' would, and the certificate,
key and password files that they name. The configured ports are not bound and the data directories
are only read, so a broker may be running. A port that another process uses, or a directory that the
broker cannot write to, is therefore not detected. An address that this host lacks is a warning, and
so is a certificate that lacks its listener's advertised host, or an inter-broker certificate that
does not match the truststore.

If FILE is in hosts/HOST, where 'cluster init' writes it, the files beside it stand in for those of
the same name that the broker will read on its host.

The exit code is 0 if the configuration is valid, 10 if it is not, and 2 if FILE cannot be read.`,
		Example: `  highwater config check server.properties
  highwater config check server.properties --strict --output json`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := check(cmd.Context(), args[0], cmd.ErrOrStderr())
			if err != nil {
				return cli.Usagef("%w", err)
			}
			if err := out.Print(cmd.OutOrStdout(), r, r.print); err != nil {
				return err
			}
			if len(r.Errors) > 0 || strict && len(r.Warnings) > 0 {
				return cli.WithCode(cli.ExitFinding, "%s did not pass the check", args[0])
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&strict, "strict", false, "fail on warnings too")
	out.AddOutputFlag(cmd)
	return cmd
}

func check(ctx context.Context, file string, notes io.Writer) (*report, error) {
	c, err := config.Load(file, os.Environ(), nil)
	problems, invalid := errors.AsType[config.Problems](err)
	if err != nil && !invalid {
		return nil, err
	}
	r := &report{append([]config.Problem{}, problems...), append([]config.Problem{}, c.Warnings...)}
	if c.TopologyValid {
		useFilesBeside(file, &c, notes)
		for _, err := range node.CheckConfig(&c) {
			r.Errors = append(r.Errors, config.Problem{Message: err.Error()})
		}
		for _, err := range node.CheckHost(ctx, &c) { // the file may be meant for another host
			r.Warnings = append(r.Warnings, config.Problem{Message: err.Error()})
		}
		for _, l := range c.Listen { // Clients may skip the check of the host name.
			if err := certs.CheckAdvertised(&c, l); err != nil {
				r.Warnings = append(r.Warnings, config.Problem{Message: err.Error()})
			}
		}
		if err := node.CheckPeerCertificate(&c); err != nil { // The other brokers may have other truststores.
			r.Warnings = append(r.Warnings, config.Problem{Message: err.Error()})
		}
	}
	for _, name := range c.IgnoredEnv {
		r.Warnings = append(r.Warnings, config.Problem{Where: name, Message: "no effect: the variable is unknown"})
	}
	return r, nil
}

// useFilesBeside makes c name the files that will be copied to a host together with file, if that is in a host's
// directory from `cluster init`. Anywhere else, a file of the same name must not hide a wrong path.
func useFilesBeside(file string, c *config.Config, notes io.Writer) {
	dir, err := filepath.Abs(filepath.Dir(file))
	if err != nil || filepath.Base(filepath.Dir(dir)) != "hosts" {
		return
	}
	paths := []*string{&c.BootstrapPasswordFile, &c.MetricsPasswordFile}
	for _, l := range c.AllListeners() {
		s := c.SecurityOf(l.Name)
		paths = append(paths, &s.Keystore, &s.PrivateKey, &s.Truststore)
	}
	noted := map[string]bool{}
	for _, path := range paths {
		beside := filepath.Join(dir, filepath.Base(*path))
		if _, err := os.Stat(beside); err != nil || *path == "" || *path == beside {
			continue
		}
		if !noted[*path] {
			cli.Linef(notes, "checking %s in place of %s", beside, *path)
		}
		noted[*path] = true
		*path = beside
	}
}

func (r *report) print(w io.Writer) {
	for _, p := range r.Warnings {
		cli.Linef(w, "warning: %s", p)
	}
	for _, p := range r.Errors {
		cli.Linef(w, "error: %s", cli.Message(fmt.Sprint(p)))
	}
	cli.Linef(w, "errors: %d, warnings: %d", len(r.Errors), len(r.Warnings))
}
