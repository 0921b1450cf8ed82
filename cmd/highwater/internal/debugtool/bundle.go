package debugtool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin/bundle"
	"github.com/highwater-log/highwater/server/buildinfo"
	"github.com/highwater-log/highwater/server/diagnostics"
)

// NewCommand returns the `debug` command.
func NewCommand() *cobra.Command {
	return cli.Group("debug", "Collect information for a bug report", newBundle())
}

// bundleCommand holds the flags of `debug bundle`.
type bundleCommand struct {
	cli.Client
	out     cli.Output
	profile time.Duration

	openErr error // why the cluster could not be reached
}

func newBundle() *cobra.Command {
	b := &bundleCommand{}
	cmd := &cobra.Command{
		Use:   "bundle [FILE]",
		Short: "Save the configuration, status, metrics, profiles and recent events of all brokers",
		Long: `Write a .tar.gz archive with the state of the cluster and of each broker and controller. FILE must not
exist, and defaults to highwater-bundle-TIME.tar.gz. With -, the archive goes to standard output and
the report to standard error, so that nothing is written in a container.

The archive holds no keys, values or headers of records, and no passwords, tokens or private keys. It
does hold the names of topics, groups, users, clients, hosts and files.

The caller needs ALTER and DESCRIBE_CONFIGS on the cluster, and sees the topics and groups that it may
describe. A broker that does not respond within --timeout is left out. The exit code is 0 if the
archive is complete, 10 if parts are missing, and 1 or 3 if nothing could be collected.`,
		Example: `  highwater debug bundle
  highwater debug bundle incident.tar.gz --cpu-profile 30s --timeout 10s
  kubectl exec highwater-0 -- highwater debug bundle - -b highwater-0.logs.svc:9092 >bundle.tar.gz`,
		Args: cli.MaxArgs(1),
		RunE: b.run,
	}
	b.AddClientFlags(cmd)
	b.out.AddOutputFlag(cmd)
	cmd.Flags().DurationVar(&b.profile, "cpu-profile", 5*time.Second, "length of the CPU profiles; 0 omits them")
	return cmd
}

// bundleReport is the output of `debug bundle`.
type bundleReport struct {
	File    string        `json:"file"`
	Files   int           `json:"files"`
	Missing []bundle.Part `json:"missing"`
}

func (b *bundleCommand) run(cmd *cobra.Command, args []string) error {
	if b.profile < 0 || b.profile > diagnostics.MaxWindow {
		return cli.Usagef("--cpu-profile must be between 0 and %s, not %s", diagnostics.MaxWindow, b.profile)
	}
	directory := "highwater-bundle-" + time.Now().UTC().Format("20060102T150405Z")
	r := &bundleReport{File: directory + ".tar.gz"}
	if len(args) > 0 {
		r.File = args[0]
	}
	m, err := b.write(cmd, r.File, directory)
	if err != nil {
		return err
	}
	report := cmd.OutOrStdout()
	if r.File == standardOutput {
		report = cmd.ErrOrStderr()
	}
	r.Missing = slices.DeleteFunc(slices.Clone(m.Parts), func(p bundle.Part) bool { return p.Error == "" })
	r.Files = len(m.Parts) - len(r.Missing)
	if r.Files == 0 {
		cause := cmp.Or(b.openErr, errors.New(r.Missing[0].Error))
		return errors.Join(fmt.Errorf("nothing could be collected: %w", cause), remove(r.File))
	}
	if err := b.out.Print(report, r, r.print); err != nil || len(r.Missing) == 0 {
		return err
	}
	return cli.WithCode(cli.ExitFinding, "%d part(s) are missing from the bundle", len(r.Missing))
}

// write creates the archive at path, and removes it again after an error.
func (b *bundleCommand) write(cmd *cobra.Command, path, directory string) (*bundle.Manifest, error) {
	ctx, cancel := context.WithCancel(cmd.Context())
	defer cancel()
	direct, err := b.DirectOptions(ctx)
	if err != nil {
		return nil, err
	}
	file, err := create(path)
	if err != nil {
		return nil, err
	}
	m, err := bundle.Write(ctx, file, bundle.Options{
		Directory: directory, Version: buildinfo.Read().String(), Direct: direct, Bootstrap: b.Bootstrap,
		Timeout: b.Timeout, Profile: b.profile,
		Open: func(ctx context.Context) (*kgo.Client, error) {
			cl, err := b.Open(ctx)
			b.openErr = err
			return cl, err
		},
		Progress: func(directory string, missing int) {
			cli.Linef(cmd.ErrOrStderr(), "%s: done, %d part(s) missing", directory, missing)
		},
	})
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, errors.Join(fmt.Errorf("write %s: %w", path, err), remove(path))
	}
	return m, nil
}

// standardOutput is the FILE that selects standard output.
const standardOutput = "-"

// create opens the destination of the archive.
func create(path string) (*os.File, error) {
	if path == standardOutput {
		if cli.IsTerminal(os.Stdout) {
			return nil, cli.Usagef("standard output is a terminal: redirect it to a file, and leave out the -t of " +
				"kubectl exec or docker exec")
		}
		return os.Stdout, nil
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, fmt.Errorf("create the bundle: %w. Name another FILE, or - for standard output", err)
	}
	return file, nil
}

// remove deletes an unusable archive, if it is a file.
func remove(path string) error {
	if path == standardOutput {
		return nil
	}
	return os.Remove(path)
}

func (r *bundleReport) print(w io.Writer) {
	for _, p := range r.Missing {
		cli.Linef(w, "missing %s: %s", p.Name, p.Error)
	}
	destination := r.File
	if destination == standardOutput {
		destination = "standard output"
	}
	cli.Linef(w, "wrote %d files to %s", r.Files, destination)
}
