package admincmd

import (
	"cmp"
	"errors"
	"io"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	corebackup "github.com/highwater-log/highwater/core/backup"
	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/backup"
	"github.com/highwater-log/highwater/server/objectstore"
)

// newBackup returns the `backup` command.
func newBackup() *cobra.Command {
	return cli.Group("backup", "Back up a whole cluster to an object store, and restore it",
		newBackupCreate(), newBackupList(), newBackupVerify(), newBackupRestore(), newBackupPrune())
}

// backupOptions has the flags that the backup commands share.
type backupOptions struct {
	options
	location objectstore.Config
	flag     string // that has the location's URL
	retryFor time.Duration
	rate     string
}

func (o *backupOptions) addFlags(cmd *cobra.Command, flag string) {
	o.flag = flag
	o.AddOutputFlag(cmd)
	flags := cmd.Flags()
	flags.StringVar(&o.location.URL, flag, "", "`URL` of the backups: s3://BUCKET/PREFIX or file:///DIRECTORY")
	flags.StringVar(&o.location.Endpoint, "endpoint", "",
		"`URL` of the S3 server (default: $AWS_ENDPOINT_URL, or Amazon S3)")
	flags.StringVar(&o.location.Region, "region", "", "`REGION` of the bucket")
	flags.DurationVar(&o.retryFor, "retry-for", 2*time.Minute, "how long to retry when the cluster or a transfer fails")
}

func (o *backupOptions) addClusterFlags(cmd *cobra.Command, rate string) {
	o.AddClientFlags(cmd)
	cmd.Flags().StringVar(&o.rate, "rate", rate, "copy at most this `SIZE` per second; 0 for no limit")
}

func (o *backupOptions) open(cmd *cobra.Command) (*backup.Repository, error) {
	if o.location.URL == "" {
		return nil, cli.Usagef("backup %s: --%s is required", cmd.Name(), o.flag)
	}
	store, err := objectstore.Open(o.location)
	if err != nil {
		return nil, cli.Usagef("--%s: %w", o.flag, err)
	}
	progress := &backupProgress{w: cmd.ErrOrStderr(), began: time.Now(), shown: time.Now()}
	return &backup.Repository{Store: store, RetryFor: o.retryFor, Progress: progress.show}, nil
}

// withCluster opens the repository and the cluster, and calls run with them and the rate in bytes per second.
func (o *backupOptions) withCluster(
	cmd *cobra.Command, run func(*backup.Repository, backup.Cluster, int64) error,
) error {
	rate, err := cli.ParseSize("rate", o.rate, 0, 1<<40)
	if err != nil {
		return err
	}
	r, err := o.open(cmd)
	if err != nil {
		return err
	}
	// A batch can be larger than the default limits.
	cl, err := o.Open(cmd.Context(), kgo.BrokerMaxReadBytes(1<<30), kgo.BrokerMaxWriteBytes(1<<30))
	if err != nil {
		return o.Explain(err)
	}
	defer cl.Close()
	return explainBackup(run(r, backup.Cluster{Client: cl, Timeout: o.Timeout}, int64(rate)))
}

// explainBackup gives an error its exit code.
func explainBackup(err error) error {
	switch {
	case errors.Is(err, backup.ErrDamaged), errors.Is(err, backup.ErrInexact):
		return cli.WithCode(cli.ExitFinding, "%w", err)
	case errors.Is(err, corebackup.ErrUnavailable):
		return cli.WithCode(cli.ExitTimeout, "%w", err)
	}
	return err
}

// backupProgressInterval is the time between progress lines.
const backupProgressInterval = 2 * time.Second

// backupProgress prints a line now and then.
type backupProgress struct {
	w     io.Writer
	began time.Time
	mu    sync.Mutex
	shown time.Time
	cause string // of the last line, if that was about a retry
}

func (b *backupProgress) show(p backup.Progress) {
	b.mu.Lock()
	defer b.mu.Unlock()
	cause := ""
	if p.Retrying != nil {
		cause = admin.ErrorText(p.Retrying)
	}
	if time.Since(b.shown) < backupProgressInterval || cause != "" && cause == b.cause {
		return
	}
	b.shown, b.cause = time.Now(), cause
	done, rate := formatBytes(p.Bytes), formatBytes(int64(float64(p.Bytes)/time.Since(b.began).Seconds()))
	switch {
	case p.Retrying != nil:
		cli.Linef(b.w, "retrying: %s", cause)
	case p.Total > 0:
		cli.Linef(b.w, "%s of %s (%d%%), %s/s", done, formatBytes(p.Total), 100*p.Bytes/p.Total, rate)
	case p.Remaining > 0:
		cli.Linef(b.w, "%s, %s/s, %d offsets to go", done, rate, p.Remaining)
	default:
		cli.Linef(b.w, "%s, %s/s", done, rate)
	}
}

func formatBytes(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }

func printNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		cli.Linef(w, "note: %s", note)
	}
}

func printOmissions(w io.Writer, prefix string, o backup.Omissions) {
	for _, line := range o.Lines() {
		cli.Linef(w, "%s%s", prefix, line)
	}
}

// partialError returns the error for a result that lacks something, and otherwise nil.
func partialError(result string, o backup.Omissions) error {
	if len(o.Missing) == 0 {
		return nil
	}
	return cli.WithCode(cli.ExitPartial, "%s is partial: see the %d missing item(s) in the output",
		result, len(o.Missing))
}

// parseExclude returns a function that reports whether a pattern matches the whole name of a topic.
func parseExclude(patterns []string) (func(string) bool, error) {
	for _, pattern := range patterns {
		if _, err := regexp.Compile(pattern); err != nil {
			return nil, cli.Usagef("--exclude: %w", err)
		}
	}
	whole, err := regexp.Compile("^(?:(?:" + strings.Join(patterns, ")|(?:") + "))$")
	if err != nil {
		return nil, cli.Usagef("--exclude: %w", err)
	}
	return whole.MatchString, nil
}

// backupOverwritesRemedy is the consequence and the remedy of a store that ignores create-only writes.
const backupOverwritesRemedy = "A backup that stalls until its lock has expired can replace the manifest of another. " +
	"Start no backup to this location while one is running, or use a store that honors If-None-Match."

func newBackupCreate() *cobra.Command {
	var o backupOptions
	var create backup.CreateOptions
	var exclude []string
	cmd := &cobra.Command{
		Use:   "create --to URL",
		Short: "Make a consistent backup while the cluster runs",
		Long: `Copy the records of all topics with their offsets, topic configs, group offsets, schemas, users, ACLs and
quotas. Every transaction is wholly in the backup or wholly out, together with its offsets.

Only what the previous backup lacks is copied. After an interruption, repeat the command to continue.
The command writes the store itself, with the credentials in its own environment.

A partition that cannot be copied within --retry-for is given up, and the rest is saved as a partial
backup. The output lists what is missing, and the exit code is 15. The same holds for a topic that is
deleted during the backup.

A backup holds the keys that verify users' passwords: restrict who can read it.` +
			clusterstate.Backup.Help(),
		Example: `  highwater backup create --to s3://backups/prod
  highwater backup create --to file:///mnt/backups/prod --rate 0`,
		Args: cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			create.Exclude, err = parseExclude(exclude)
			if err != nil {
				return err
			}
			return o.withCluster(cmd, func(r *backup.Repository, c backup.Cluster, rate int64) error {
				create.Rate = rate
				result, err := r.Create(cmd.Context(), c, create)
				if err != nil {
					return err
				}
				warnIfOverwrites(cmd.Context(), cmd.ErrOrStderr(), r.Store, backupOverwritesRemedy)
				err = o.Print(cmd.OutOrStdout(), result, func(w io.Writer) { printCreatedBackup(w, result) })
				err = cmp.Or(err, partialError("backup "+result.ID, result.Omissions))
				if err == nil && len(result.Deleted) > 0 {
					err = cli.WithCode(cli.ExitPartial, "backup %s lacks %d topic(s) that were deleted meanwhile: see "+
						"the output", result.ID, len(result.Deleted))
				}
				return err
			})
		},
	}
	o.addFlags(cmd, "to")
	o.addClusterFlags(cmd, "50MiB")
	cmd.Flags().StringArrayVar(&exclude, "exclude", nil,
		"leave out the topics whose whole name matches this `REGEXP`; may be repeated")
	cmd.Flags().BoolVar(&create.Full, "full", false, "copy everything, and share no data with earlier backups")
	cmd.Flags().BoolVar(&create.WithoutUsers, "without-users", false, "leave out users and their credentials")
	return cmd
}

func printCreatedBackup(w io.Writer, c *backup.Created) {
	if c.Resumed {
		cli.Linef(w, "continued an interrupted backup")
	}
	printNotes(w, c.Notes)
	printOmissions(w, "", c.Omissions)
	for _, name := range c.Deleted {
		cli.Linef(w, "missing: topic %s was deleted during the backup (if by mistake, undelete it and back up again)",
			name)
	}
	cli.Linef(w, "created backup %s: %d topic(s), %d group(s), %d user(s), %d ACL(s), %d quota(s); %s, %s new",
		c.ID, c.Topics, c.Groups, c.Users, c.ACLs, c.Quotas, formatBytes(c.Bytes), formatBytes(c.NewBytes))
}

func newBackupList() *cobra.Command {
	var o backupOptions
	cmd := &cobra.Command{
		Use:   "list --from URL",
		Short: "List the backups at a location, oldest first",
		Args:  cli.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := o.open(cmd)
			if err != nil {
				return err
			}
			entries, err := r.List(cmd.Context())
			if err != nil {
				return err
			}
			return o.Print(cmd.OutOrStdout(), entries, func(w io.Writer) { printBackups(w, entries) })
		},
	}
	o.addFlags(cmd, "from")
	return cmd
}

func printBackups(w io.Writer, entries []backup.Entry) {
	if len(entries) == 0 {
		cli.Linef(w, "no backups")
		return
	}
	cli.Table(w, func(row func(...any)) {
		row("ID", "TIME", "TOPICS", "GROUPS", "USERS", "SIZE", "COPIED", "EXCLUDED", "STATE")
		for _, e := range entries {
			if e.Problem != "" {
				row(e.ID, "-", "-", "-", "-", "-", "-", "-", "unreadable")
				continue
			}
			state := "complete"
			if e.Partial {
				state = "partial"
			}
			row(e.ID, e.Time.Format(backupTimeLayout), e.Topics, e.Groups, e.Users, formatBytes(e.Bytes),
				formatBytes(e.NewBytes), e.ExcludedTopics, state)
		}
	})
	for _, e := range entries {
		if e.Problem != "" {
			cli.Linef(w, "%s: %s", e.ID, e.Problem)
		}
	}
}

const backupTimeLayout = "2006-01-02T15:04:05.000Z07:00"

func newBackupVerify() *cobra.Command {
	var o backupOptions
	cmd := &cobra.Command{
		Use:   "verify [ID...] --from URL",
		Short: "Read backups and check every byte",
		Long: `Read the named backups, or all, and check their checksums. Data that backups share is read once.
No cluster is needed. The exit code is 10 if a backup is damaged. Otherwise it is 15 if a named backup
is partial, or without names the newest.`,
		RunE: func(cmd *cobra.Command, ids []string) error {
			r, err := o.open(cmd)
			if err != nil {
				return err
			}
			verdicts, err := r.Verify(cmd.Context(), ids...)
			if err != nil {
				return err
			}
			printed := o.Print(cmd.OutOrStdout(), verdicts, func(w io.Writer) { printVerdicts(w, verdicts) })
			for _, v := range verdicts {
				if len(v.Problems) > 0 {
					return cli.WithCode(cli.ExitFinding, "backup %s cannot be restored completely. Later backups may "+
						"share its data: make the next one with --full", v.ID)
				}
			}
			if len(ids) == 0 { // An older partial backup has been superseded.
				verdicts = verdicts[len(verdicts)-1:]
			}
			for _, v := range verdicts {
				printed = cmp.Or(printed, partialError("backup "+v.ID, v.Omissions))
			}
			return printed
		},
	}
	o.addFlags(cmd, "from")
	return cmd
}

func printVerdicts(w io.Writer, verdicts []backup.Verdict) {
	for _, v := range verdicts {
		if len(v.Problems) == 0 && v.Partial {
			cli.Linef(w, "%s: intact but partial, %s", v.ID, formatBytes(v.Bytes))
		} else if len(v.Problems) == 0 {
			cli.Linef(w, "%s: intact, %s", v.ID, formatBytes(v.Bytes))
		}
		printOmissions(w, v.ID+": ", v.Omissions)
		for _, problem := range v.Problems {
			cli.Linef(w, "%s: %s", v.ID, problem)
		}
	}
}

func newBackupPrune() *cobra.Command {
	var o backupOptions
	var prune backup.PruneOptions
	var since string
	cmd := &cobra.Command{
		Use:   "prune [ID...] --from URL",
		Short: "Remove backups, and the data that only they need",
		Long: `Remove the named backups, or each that neither --keep-last nor --keep-since keeps. Those two always
keep the newest backup, the newest complete one, and the newest with a partition that the later ones
lack or exclude. Data that a remaining backup needs is never removed.`,
		Example: `  highwater backup prune --from s3://backups/prod --keep-last 7 --keep-since 30d --dry-run`,
		RunE: func(cmd *cobra.Command, ids []string) (err error) {
			hasLast := cmd.Flags().Changed("keep-last")
			switch hasRule := hasLast || since != ""; {
			case hasRule && len(ids) > 0, !hasRule && len(ids) == 0 && !prune.Unfinished:
				return cli.Usagef("backup prune: give either IDs, or --keep-last or --keep-since")
			case hasLast && prune.KeepLast < 1:
				return cli.Usagef("--keep-last must be at least 1, not %d", prune.KeepLast)
			case since != "":
				prune.KeepSince, err = cli.ParseTime("keep-since", since, time.Now())
			}
			if err != nil {
				return err
			}
			r, err := o.open(cmd)
			if err != nil {
				return err
			}
			prune.IDs = ids
			result, err := r.Prune(cmd.Context(), prune)
			if err != nil {
				return explainBackup(err)
			}
			return o.Print(cmd.OutOrStdout(), result, func(w io.Writer) { printPruned(w, result) })
		},
	}
	o.addFlags(cmd, "from")
	cmd.Flags().IntVar(&prune.KeepLast, "keep-last", 0, "keep the newest `N` backups, and the newest N complete ones")
	cmd.Flags().StringVar(&since, "keep-since", "", "keep the backups since this `TIME`, such as 30d or a timestamp")
	cmd.Flags().BoolVar(&prune.Unfinished, "unfinished", false, "remove what an interrupted backup has copied")
	cmd.Flags().BoolVar(&prune.DryRun, "dry-run", false, "show what would be removed")
	return cmd
}

func printPruned(w io.Writer, p *backup.Pruned) {
	verb := "removed"
	if p.DryRun {
		verb = "would remove"
	}
	printNotes(w, p.Notes)
	for _, id := range p.Removed {
		cli.Linef(w, "%s backup %s", verb, id)
	}
	cli.Linef(w, "%s %d backup(s) and %d object(s) with %s (%d bytes); %d backup(s) remain",
		verb, len(p.Removed), p.Objects, formatBytes(p.Bytes), p.Bytes, len(p.Kept))
}
