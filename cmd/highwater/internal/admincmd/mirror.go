package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/config"
)

// newMirror returns the `mirror` command.
func newMirror() *cobra.Command {
	return cli.Group("mirror", "Copy topics and group offsets from another cluster, keeping their offsets",
		newMirrorCreate(), newMirrorList(), newMirrorStatus(), newMirrorAlter(),
		newMirrorSetState("pause", "Stop copying until the mirror is resumed", metadata.MirrorPaused),
		newMirrorSetState("resume", "Continue a paused mirror, or withdraw a promotion", metadata.MirrorRunning),
		newMirrorPromote(), newMirrorFailback(), newMirrorDelete())
}

type mirrorOptions struct {
	options

	clientOptions []kgo.Opt
}

// command adds the common flags to cmd, and makes it call run with the mirror's name, if it takes one.
func (o *mirrorOptions) command(cmd *cobra.Command, run func(c mirrors.Client, name string) error) *cobra.Command {
	o.addCommonFlags(cmd)
	cmd.Args = cli.ExactArgs(strings.Count(cmd.Use, " NAME"))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		// The client outlives an interruption, after which a promotion is withdrawn.
		lifetime, cancel := context.WithCancel(context.WithoutCancel(cmd.Context()))
		defer cancel()
		connected := context.AfterFunc(cmd.Context(), cancel)
		cl, err := o.Open(lifetime, o.clientOptions...)
		connected()
		if err != nil {
			return err
		}
		defer cl.Close()
		err = run(mirrors.Client{Kafka: cl, Timeout: o.Timeout}, strings.Join(args, ""))
		switch {
		case errors.Is(err, mirrors.ErrNotFound):
			return fmt.Errorf("%w\nList the mirrors of this cluster with: highwater mirror list", err)
		case errors.Is(err, kerr.InvalidConfig), errors.Is(err, kerr.InvalidRequest):
			return cli.Usagef("%w", err)
		}
		return o.Explain(err)
	}
	return cmd
}

// mirrorDefinition holds the flags that define a mirror.
type mirrorDefinition struct {
	source                       []string
	file, rate                   string
	topics, exclude, skipDeleted string
	skipCompacted                string
	copy                         []string
	local, registry              string
	groups, excludeGroups        string
	replicas                     int16
	refresh                      time.Duration

	configs mirrors.Configs // for the flags that were given
}

// addFlags makes cmd fill d.configs before it connects.
func (d *mirrorDefinition) addFlags(cmd *cobra.Command, required ...string) {
	f := cmd.Flags()
	f.StringSliceVar(&d.source, "source", nil, "bootstrap brokers of the source, as `HOST:PORT`,...")
	f.StringVar(&d.file, "source-config", "", "properties `FILE` with the TLS and SASL settings for the source")
	f.StringVar(&d.topics, "topics", "", "regular expression for the whole names of the topics to copy")
	f.StringVar(&d.exclude, "exclude", "", "regular expression for topics to leave out")
	f.StringVar(&d.groups, "groups", ".*", `regular expression for the groups whose offsets to copy; "" for none`)
	f.StringVar(&d.excludeGroups, "exclude-groups", "", "regular expression for groups to leave out")
	f.StringVar(&d.skipDeleted, "skip-deleted", "",
		"regular expression for topics that continue if the source deletes records before they are copied")
	f.StringVar(&d.skipCompacted, "skip-compacted", "",
		"regular expression for topics that continue if the source may have compacted away tombstones")
	f.StringSliceVar(&d.copy, "copy", nil, "`LIST` of what else to copy: users (only from Highwater), acls, quotas")
	f.StringVar(&d.local, "local-principals", "",
		"regular expression for principals, such as User:ops-.*, whose users, ACLs and quotas are not copied")
	f.StringVar(&d.registry, "schema-registry", "",
		"`URL` of a Confluent-compatible registry whose schemas to copy, with their IDs")
	f.StringVar(&d.rate, "max-rate", "0", "limit in bytes per second for the whole mirror, such as 50MB; 0 for none")
	f.Int16Var(&d.replicas, "replication-factor", 0, "replicas of new topics (default: that of the target)")
	f.DurationVar(&d.refresh, "refresh", 5*time.Second, "how often to copy group offsets and look for changed topics")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		for _, name := range required {
			if !f.Changed(name) {
				return cli.Usagef("mirror %s needs --%s", cmd.Name(), name)
			}
		}
		return d.parse(f.Changed)
	}
}

func (d *mirrorDefinition) parse(given func(flag string) bool) error {
	d.source = cli.NormalizeAddresses(d.source)
	for _, address := range d.source {
		if _, err := config.ParseAddress(address); err != nil {
			return cli.Usagef("--source: %w", err)
		}
	}
	rate, err := cli.ParseSize("max-rate", d.rate, 0, 1<<40)
	if err != nil {
		return err
	}
	d.configs = mirrors.Configs{}
	for _, x := range [][3]string{
		{"source", metadata.MirrorServers, strings.Join(d.source, ",")},
		{"topics", metadata.MirrorTopics, d.topics},
		{"exclude", metadata.MirrorExclude, d.exclude},
		{"groups", metadata.MirrorGroups, d.groups},
		{"exclude-groups", metadata.MirrorExcludeGroups, d.excludeGroups},
		{"skip-deleted", metadata.MirrorSkipDeleted, d.skipDeleted},
		{"skip-compacted", metadata.MirrorSkipCompacted, d.skipCompacted},
		{"copy", metadata.MirrorCopy, strings.Join(d.copy, ",")},
		{"local-principals", metadata.MirrorLocal, d.local},
		{"schema-registry", metadata.MirrorRegistry, d.registry},
		{"max-rate", metadata.MirrorRate, strconv.FormatUint(rate, 10)},
		{"replication-factor", metadata.MirrorReplicas, strconv.Itoa(int(d.replicas))},
		{"refresh", metadata.MirrorRefresh, strconv.FormatInt(d.refresh.Milliseconds(), 10)},
	} {
		if given(x[0]) {
			d.configs[x[1]] = &x[2]
		}
	}
	if d.file != "" {
		security, err := cli.ReadSourceConfig(d.file)
		if err != nil {
			return cli.Usagef("--source-config: %w", err)
		}
		maps.Copy(d.configs, security)
	}
	if len(d.configs) == 0 {
		return cli.Usagef("nothing to change: give at least one setting")
	}
	return nil
}

func newMirrorCreate() *cobra.Command {
	var o mirrorOptions
	var d mirrorDefinition
	cmd := &cobra.Command{
		Use:   "create NAME --source HOST:PORT --topics PATTERN",
		Short: "Start copying from another cluster into this one",
		Long: `The brokers of the target (-b) copy the matching topics from Highwater or Apache Kafka, with their
offsets, configs and group offsets. The copies are read-only until the mirror is promoted. Mirroring is
asynchronous.

The command waits for the first contact with the source. If something cannot be mirrored, it says why and
exits with 10; the mirror then exists and keeps trying.` +
			clusterstate.Mirror.Help(),
		Example: `  highwater mirror create east --source kafka-1:9092 --topics 'orders|payments\..*' -b west-1:9092
  highwater mirror create east --source kafka-1:9093 --source-config east.properties --topics '.*'`,
	}
	d.addFlags(cmd, "source", "topics")
	return o.command(cmd, func(c mirrors.Client, name string) error {
		op := &event.CreateMirror{Mirror: name, State: metadata.MirrorRunning, Configs: admin.ConfigEntries(d.configs)}
		if err := c.Create(cmd.Context(), op); err != nil {
			return err
		}
		return o.reportChecked(cmd, c, name, "created")
	})
}

func newMirrorAlter() *cobra.Command {
	var o mirrorOptions
	var d mirrorDefinition
	cmd := &cobra.Command{
		Use:   "alter NAME",
		Short: "Change the credentials, patterns or rate limit of a mirror",
		Long: `Only the given settings change. --source-config replaces all TLS and SASL settings, and is required with
--source if the mirror has credentials. A topic that is already mirrored stays so until it is deleted here.`,
		Example: "  highwater mirror alter east --max-rate 20MB",
	}
	d.addFlags(cmd)
	return o.command(cmd, func(c mirrors.Client, name string) error {
		if err := c.Alter(cmd.Context(), name, d.configs); err != nil {
			return err
		}
		return o.reportChecked(cmd, c, name, "changed")
	})
}

// reportChecked prints the outcome of the first contact with the source after a change.
func (o *mirrorOptions) reportChecked(cmd *cobra.Command, c mirrors.Client, name, verb string) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), o.Timeout)
	defer cancel()
	s, err := c.Await(ctx, name, func(s *mirrors.Status) bool { return s.Checked || s.State == metadata.MirrorPaused })
	if err != nil {
		return cli.WithCode(cli.ExitTimeout, "mirror %q was %s, but has not examined its source yet: %w",
			name, verb, err)
	}
	if err := o.Print(cmd.OutOrStdout(), s, func(w io.Writer) {
		cli.Linef(w, "%s mirror %s: %d partition(s) from %s", verb, name, len(s.Partitions), cli.Text(s.Source))
		printMirrorMessages(w, s)
	}); err != nil || !s.Checked || len(s.Problems) == 0 {
		return err
	}
	return cli.WithCode(cli.ExitFinding, "mirror %q was %s, but has problems; it keeps trying", name, verb)
}

func newMirrorSetState(use, short, state string) *cobra.Command {
	var o mirrorOptions
	cmd := &cobra.Command{Use: use + " NAME", Short: short, Example: "  highwater mirror " + use + " east"}
	return o.command(cmd, func(c mirrors.Client, name string) error {
		if err := c.SetState(cmd.Context(), name, state); err != nil {
			return err
		}
		return o.printState(cmd, name, state)
	})
}

func (o *mirrorOptions) printState(cmd *cobra.Command, name, state string) error {
	return o.Print(cmd.OutOrStdout(), map[string]string{"name": name, "state": state}, func(w io.Writer) {
		cli.Linef(w, "mirror %s is %s", name, state)
	})
}

func newMirrorPromote() *cobra.Command {
	var o mirrorOptions
	var force bool
	var topic string
	var wait, quiet time.Duration
	cmd := &cobra.Command{
		Use:   "promote NAME",
		Short: "End a mirror and make its topics writable",
		Long: `Stop the source's producers and consumers first. The command waits until the target has every record and
group offset, no transaction is open, and the source has not changed for --quiet-period. If it is interrupted
or --wait passes, the mirror continues as before.

--force does not ask the source. Records that have not been copied are lost to this cluster, and transactions
that are open in the copy are aborted. The report shows where each copy ends, and its last known lag. With
--topic, it promotes only that topic, for example to keep one that has stopped, and the mirror continues.

A promotion cannot be undone.`,
		Example: "  highwater mirror promote east\n  highwater mirror promote east --force --output json",
	}
	cmd.Flags().BoolVar(&force, "force", false, "promote now, and lose what has not been copied")
	cmd.Flags().DurationVar(&wait, "wait", 10*time.Minute, "how long to wait for the target to have everything")
	cmd.Flags().DurationVar(&quiet, "quiet-period", time.Duration(metadata.DefaultQuietPeriod),
		"how long the source must stay unchanged; make it longer than its producers ever pause")
	cmd.Flags().StringVar(&topic, "topic", "", "with --force, promote only this `TOPIC`")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		switch err := checkQuietPeriod(quiet); {
		case cmd.Flags().Changed("topic") && (topic == "" || !force):
			return cli.Usagef("--topic needs the name of a topic, and --force")
		case err != nil:
			return err
		case cmd.Flags().Changed("quiet-period") && quiet >= wait:
			return cli.Usagef("--wait (%s) must be longer than --quiet-period (%s)", wait, quiet)
		}
		return nil
	}
	o.AddDryRunFlag(cmd, "show where each copy ends now, and how many records it is known to lack")
	return o.command(cmd, func(c mirrors.Client, name string) (err error) {
		if !force { // Waiting does not finish a failback.
			if err := checkNoFences(cmd, c, name); err != nil {
				return err
			}
		}
		if o.IsDryRun() {
			return o.previewPromotion(cmd, c, name, topic, force)
		}
		var s *mirrors.Status
		outcome := "mirror " + name + " is promoted: its topics are writable"
		switch {
		case topic != "":
			s, err = c.ForceTopic(cmd.Context(), name, topic)
			outcome = "topic " + topic + " is promoted and writable; mirror " + name + " no longer copies it"
		case force:
			s, err = c.Force(cmd.Context(), name)
		default:
			cli.BeginWait(cmd.Context(), wait)
			ctx, cancel := context.WithTimeout(cmd.Context(), wait)
			defer cancel()
			s, err = c.Promote(ctx, name, quiet, showWaiting(cmd.ErrOrStderr()))
		}
		switch {
		case errors.Is(err, mirrors.ErrIncomplete) && errors.Is(err, context.DeadlineExceeded):
			return cli.WithCode(cli.ExitTimeout, "%w\nIf the source is gone for good, use --force", err)
		case errors.Is(err, mirrors.ErrIncomplete):
			return cli.WithCode(cli.ExitFinding, "%w", err)
		case err != nil:
			return err
		}
		err = o.Print(cmd.OutOrStdout(), s, func(w io.Writer) {
			printMirrorPartitions(w, s)
			printMirrorOmissions(w, s)
			printAborted(w, s)
			cli.Linef(w, "%s", outcome)
			if force {
				cli.Linef(w, "the source's records from each END on are lost; it may have had more than last known")
			}
		})
		return cmp.Or(err, checkNoFences(cmd, c, name))
	})
}

// showWaiting returns a function that prints what a promotion waits for, at most once per second.
func showWaiting(w io.Writer) func(*mirrors.Status) {
	var shown string
	var at time.Time
	return func(s *mirrors.Status) {
		if s.Waiting != "" && s.Waiting != shown && time.Since(at) >= time.Second {
			shown, at = s.Waiting, time.Now()
			cli.Linef(w, "waiting: %s", shown)
		}
	}
}

func newMirrorDelete() *cobra.Command {
	var o mirrorOptions
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a mirror that has been promoted or has no topics",
		Long: `The command deletes the mirror's settings, credentials and status, but no topics. To keep the topics of a
running mirror, promote it first. To discard them, pause it and delete them first.`,
		Example: "  highwater mirror delete east",
	}
	o.AddDryRunFlag(cmd, "check that the mirror can be deleted, and show its status")
	return o.command(cmd, func(c mirrors.Client, name string) error {
		if o.IsDryRun() {
			return o.previewDeletion(cmd, c, name)
		}
		if err := c.Delete(cmd.Context(), name); err != nil {
			return err
		}
		return o.printState(cmd, name, "deleted")
	})
}

func checkQuietPeriod(quiet time.Duration) error {
	if quiet < time.Second || quiet > time.Hour {
		return cli.Usagef("--quiet-period is %s, but must be from 1s to 1h", quiet)
	}
	return nil
}
