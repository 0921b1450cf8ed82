package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/apply"
	"github.com/highwater-log/highwater/server/clusterfile"
	"github.com/highwater-log/highwater/server/textfile"
)

const maxApplyBytes = 16 << 20

type applyOptions struct {
	options
	allowed apply.Options
	check   bool
}

// applyReport is the result of `apply`.
type applyReport struct {
	*apply.Plan
	Ignored []string `json:"ignored_sections"`
	DryRun  bool     `json:"dry_run"`
	Error   string   `json:"error,omitempty"`
}

func newApply() *cobra.Command {
	o := &applyOptions{}
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Make topics, configs, ACLs and quotas match a file",
		Long: `Print how the cluster differs from a YAML file, and then change it. FILE may be - for standard input,
and has up to 16 MiB. 'highwater export' prints such a file. Each section is optional:

  topics:
    orders: {partitions: 6, replicas: 3, configs: {retention.ms: 86400000}}
  dynamic_configs: {log.retention.ms: 604800000}   # of all brokers
  acls:   # also transactional_id, cluster: true, host, prefixed: true and deny: true
    - {user: alice, operations: [read], topic: orders, group: billing}
  quotas: # also client_id, ip, default_user: true, default_client_id and default_ip
    - {user: alice, producer_byte_rate: 10MB}

Nothing is deleted without --prune, and no topic keeps less without --shorten. If a change needs
--shorten, is impossible or is invalid, nothing is changed and the exit code is 1. After an
interruption, run the command again.`,
		Example: `  highwater apply cluster.yaml --dry-run
  highwater apply cluster.yaml --prune --shorten
  highwater apply cluster.yaml --check --prune --output json`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) },
	}
	o.addCommonFlags(cmd)
	o.AddDryRunFlag(cmd, "print and validate the difference, and count what it would delete")
	cmd.Flags().BoolVar(&o.check, "check", false, "like --dry-run, but exit with 10 if there is a difference")
	cmd.Flags().BoolVar(&o.allowed.Prune, "prune", false,
		"delete the topics, configs, ACLs and quotas that the file's sections do not list")
	cmd.Flags().BoolVar(&o.allowed.Shorten, "shorten", false,
		"allow changes that delete records, such as a lower retention.ms")
	return cmd
}

func readResources(stdin io.Reader, name string) (*clusterfile.Resources, error) {
	var data []byte
	var err error
	if name == "-" {
		name = "standard input"
		data, err = textfile.ReadAll(stdin, maxApplyBytes)
	} else {
		data, err = textfile.Read(name, maxApplyBytes)
	}
	if err != nil {
		return nil, err
	}
	return clusterfile.ParseResources(name, data)
}

func (o *applyOptions) run(cmd *cobra.Command, name string) error {
	file, err := readResources(cmd.InOrStdin(), name)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	r := applyReport{Ignored: append([]string{}, file.Simulated...), DryRun: o.IsDryRun() || o.check}
	err = o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) (err error) {
		r.Plan, err = apply.NewPlan(ctx, cl, file, o.allowed)
		return err
	})
	if err != nil {
		return err
	}
	w := cmd.OutOrStdout()
	if !o.JSON() {
		if err := o.Print(w, nil, r.printPlan); err != nil {
			return err
		}
	}
	switch {
	case o.check && len(r.Changes)+len(r.Problems) > 0:
		err = cli.WithCode(cli.ExitFinding, "%s",
			strings.Join(append([]string{"the cluster differs from the file"}, r.Problems...), "\n  "))
	case len(r.Problems) > 0:
		err = errors.New("nothing was changed:\n  " + strings.Join(r.Problems, "\n  "))
	case !r.DryRun && len(r.Changes) > 0:
		if err = o.apply(cmd, r.Plan); err == nil && !o.JSON() {
			cli.Linef(w, "applied %d change(s)", len(r.Changes))
		}
	}
	if !o.JSON() {
		return err
	}
	if err != nil {
		r.Error = admin.ErrorText(err)
	}
	return cmp.Or(o.Print(w, r, nil), err)
}

func (o *applyOptions) apply(cmd *cobra.Command, plan *apply.Plan) error {
	cl, err := o.Open(cmd.Context())
	if err != nil {
		return err
	}
	defer cl.Close()
	applied, progress := 0, cli.NewProgress(cmd.ErrOrStderr(), uint64(len(plan.Changes)))
	defer progress.Clear()
	err = plan.Apply(cmd.Context(), cl, o.Timeout, func() {
		applied++
		progress.Step()
	})
	if err != nil {
		return fmt.Errorf("%w\n%d of %d change(s) were applied. Run the command again for the others",
			o.Explain(err), applied, len(plan.Changes))
	}
	return nil
}

func (r *applyReport) printPlan(w io.Writer) {
	signs, counts := map[string]string{apply.Create: "+", apply.Update: "~", apply.Delete: "-"}, map[string]int{}
	value := func(text *string) string {
		if text == nil {
			return "(not set)"
		}
		return cli.Text(*text)
	}
	for _, c := range r.Changes {
		counts[c.Action]++
		cli.Linef(w, "%s %s", signs[c.Action], c)
		for _, f := range c.Fields {
			if c.Action == apply.Create {
				cli.Linef(w, "    %s: %s", f.Key, value(f.After))
			} else {
				cli.Linef(w, "    %s: %s -> %s", f.Key, value(f.Before), value(f.After))
			}
		}
		if c.Loss != nil {
			cli.Linef(w, "    ! %s", c.Loss)
		}
	}
	if len(r.Changes) > 0 {
		cli.Linef(w, "%d to create, %d to update, %d to delete", counts[apply.Create], counts[apply.Update],
			counts[apply.Delete])
	} else if len(r.Problems) == 0 {
		cli.Linef(w, "nothing to change")
	}
	if len(r.Unlisted) > 0 {
		cli.Linef(w, "kept %d object(s) that the file does not list in full: see them with --prune --dry-run",
			len(r.Unlisted))
	}
	if len(r.Ignored) > 0 {
		cli.Linef(w, "only the simulator reads the internal topics, and the sections %s", strings.Join(r.Ignored, ", "))
	}
}

func newExport() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Print the topics, configs, ACLs and quotas as a file to apply",
		Long: `Print the YAML file that 'highwater apply' reads. It has no passwords, records, internal topics or
mirrored topics, and changes only when the cluster does, so it can be kept in git.

If something cannot be read, the file and the error say what, and the exit code is 15.`,
		Example: "  highwater export > cluster.yaml",
		Args:    cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
				r, mirrored, err := apply.Export(ctx, cl)
				if err != nil {
					return err
				}
				comments := []string{"Make a cluster match this file with: highwater apply FILE"}
				for _, topic := range mirrored {
					comments = append(comments, "A mirror manages the topic "+topic)
				}
				return o.printExport(cmd.OutOrStdout(), r.Format(comments...), r.Incomplete, mirrored)
			})
		},
	}
	o.addCommonFlags(cmd)
	return cmd
}
