package debugtool

import (
	"cmp"
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/server/config"
	"github.com/highwater-log/highwater/server/diagnostics/doctor"
	"github.com/highwater-log/highwater/server/platform"
)

// doctorCommand holds the flags of `doctor`.
type doctorCommand struct {
	profile    *string
	out        cli.Output
	file, data string
	timeout    time.Duration
	strict     bool
}

// NewDoctorCommand returns the `doctor` command.
func NewDoctorCommand() *cobra.Command {
	d := &doctorCommand{}
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Check whether this host suits a broker",
		Long: `Check each data directory (access, file system, free space, direct I/O, io_uring, flush latency) and
the host (open files, file size, memory, clock, the store of tiered storage). Each check has a verdict:
ok, warning, failure or skipped. A warning or a failure comes with a remedy. With a profile, it
also tests the login to that cluster.

The configuration is read as by 'highwater serve'. Run the command as the broker's user, and in its
container if it has one. A broker may be running: the command takes no lock, and writes less than
1 MiB for each directory to temporary files. It writes one small object to the store, and deletes it.

The exit code is 0 without failures, 10 with a failure, and 2 if the configuration is invalid.`,
		Example: `  highwater doctor --data /var/lib/highwater
  sudo -u highwater highwater doctor --config /etc/highwater/server.properties --strict --output json`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error { return d.run(cmd) },
	}
	d.out.AddOutputFlag(cmd)
	d.profile = cli.AddProfileFlag(cmd)
	cmd.Flags().StringVar(&d.file, "config", "", "configuration `FILE` in server.properties format")
	cmd.Flags().StringVar(&d.data, "data", "", "data directory `DIR`, or several separated by commas (log.dirs)")
	cmd.Flags().DurationVar(&d.timeout, "timeout", 10*time.Second, "how long each check may take")
	cmd.Flags().BoolVar(&d.strict, "strict", false, "fail on warnings too")
	return cmd
}

// doctorReport is the output of `doctor`.
type doctorReport struct {
	Checks   []doctor.Result `json:"checks"`
	Failures int             `json:"failures"`
	Warnings int             `json:"warnings"`
}

func (d *doctorCommand) run(cmd *cobra.Command) error {
	if d.timeout <= 0 {
		return cli.Usagef("--timeout must be positive, not %s", d.timeout)
	}
	if err := platform.CheckBroker(); err != nil {
		return cli.WithCode(cli.ExitFinding, "%w", err)
	}
	var settings []config.Setting
	if cmd.Flags().Changed("data") {
		settings = append(settings, config.Setting{Key: config.LogDirs, Value: d.data, Where: "--data"})
	}
	c, err := config.Load(d.file, os.Environ(), settings)
	if err != nil {
		return cli.Usagef("%w", err)
	}
	r := &doctorReport{Checks: doctor.Run(cmd.Context(), &c, d.timeout)}
	r.Checks = slices.Concat(d.checkProfile(cmd.Context(), cmd.ErrOrStderr()), r.Checks)
	if err := cmd.Context().Err(); err != nil {
		return err
	}
	for _, check := range r.Checks {
		switch check.Verdict {
		case doctor.Failure:
			r.Failures++
		case doctor.Warning:
			r.Warnings++
		}
	}
	if err := d.out.Print(cmd.OutOrStdout(), r, r.print); err != nil {
		return err
	}
	if r.Failures > 0 || d.strict && r.Warnings > 0 {
		return cli.WithCode(cli.ExitFinding, "this host did not pass the check")
	}
	return nil
}

// checkProfile tests the login to the cluster of the profile. It returns nothing if the profile names none.
func (d *doctorCommand) checkProfile(ctx context.Context, warnings io.Writer) []doctor.Result {
	t, err := cli.ChooseTarget(*d.profile, warnings)
	var settings cli.Settings
	if err == nil {
		settings, err = t.Settings()
	}
	client := cli.Client{Bootstrap: settings.BootstrapServers(), Timeout: d.timeout, Config: t}
	if err == nil && len(client.Bootstrap) == 0 {
		return nil
	}
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, d.timeout)
		defer cancel()
		_, _, err = client.Reach(ctx)
	}
	if err != nil {
		detail, remedy, _ := strings.Cut(err.Error(), "\n")
		return []doctor.Result{{
			Check: "profile", Verdict: doctor.Warning, Detail: detail,
			Remedy: cmp.Or(remedy, "Correct the profile, or start its cluster."),
		}}
	}
	name := cmp.Or(t.Profile, t.File, "the environment")
	return []doctor.Result{{Check: "profile", Verdict: doctor.OK, Detail: name + " reaches its cluster"}}
}

func (r *doctorReport) print(w io.Writer) {
	heading := ""
	for _, check := range r.Checks {
		subject := "host"
		if check.Subject != "" {
			subject = "data directory " + check.Subject
		}
		if subject != heading {
			heading = subject
			cli.Linef(w, "%s", heading)
		}
		cli.Linef(w, "  %-8s %-14s %s", check.Verdict, check.Check, check.Detail)
		if check.Remedy != "" {
			cli.Linef(w, "  %-8s %-14s %s", "", "", check.Remedy)
		}
	}
	cli.Linef(w, "failures: %d, warnings: %d", r.Failures, r.Warnings)
}
