package admincmd

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/clusterstate"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/server/admin/failback"
	"github.com/highwater-log/highwater/server/admin/mirrors"
	"github.com/highwater-log/highwater/server/mirror"
)

func newMirrorFailback() *cobra.Command {
	o := mirrorOptions{clientOptions: mirror.ClientOptions()}
	var d mirrorDefinition
	var yes, cancel bool
	var quiet time.Duration
	cmd := &cobra.Command{
		Use:   "failback NAME --source HOST:PORT --topics PATTERN",
		Short: "Make a former source a mirror of its promoted standby, copying only what it lacks",
		Long: `Run it against the former source (-b), with the promoted cluster as --source. Stop the former source's
clients first. The command creates a mirror like create, but continues in the topics that already exist. It
truncates each partition to where the standby's copy ended, and discards the records that only this cluster has.

It first shows what it will discard, and then asks for confirmation. Without a terminal it needs --yes. If any
topic cannot be truncated, it says why, changes nothing and exits with 10.

After --quiet-period it makes the topics read-only, aborts their open transactions and fences those producers.
If the topics then have anything that it has not shown, it discards nothing and exits with 10. After that, or an
interruption, they stay read-only: repeat the command, or run it with --cancel.

A selected topic that the source lacks keeps its records. The others fail back, and the exit code is 10.` +
			clusterstate.Failback.Help(),
		Example: `  highwater mirror failback west --source west-1:9092 --topics '.*' -b east-1:9092 --dry-run
  highwater mirror failback west --source west-1:9092 --topics '.*' -b east-1:9092 --copy users,acls,quotas`,
	}
	d.addFlags(cmd, "source", "topics")
	parseDefinition := cmd.PreRunE
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if cancel {
			return nil
		}
		return parseDefinition(cmd, args)
	}
	cmd.Flags().BoolVar(&cancel, "cancel", false, "make the topics writable that have not been truncated yet")
	cmd.Flags().BoolVar(&yes, "yes", false, "discard what the plan shows without asking")
	cmd.Flags().DurationVar(&quiet, "quiet-period", time.Duration(metadata.DefaultQuietPeriod),
		"how long this cluster's topics must stay unchanged, as evidence that its producers have stopped")
	o.AddDryRunFlag(cmd, "show exactly what would be discarded")
	return o.command(cmd, func(c mirrors.Client, name string) error {
		if cancel {
			return o.cancelFailback(cmd, c, name)
		}
		if err := checkQuietPeriod(quiet); err != nil {
			return err
		}
		f, err := failback.Open(cmd.Context(), c, name, d.configs)
		if err != nil {
			return err
		}
		defer f.Close()
		f.Progress = showCompared(cmd.ErrOrStderr())
		plan, err := f.Plan(cmd.Context())
		if err != nil {
			return err
		}
		if err := o.Print(cmd.OutOrStdout(), plan, func(w io.Writer) { printFailback(w, plan) }); err != nil {
			return err
		}
		switch {
		case len(plan.Refused) > 0:
			return cli.WithCode(cli.ExitFinding, "%d topic(s) cannot fail back; nothing was changed", len(plan.Refused))
		case o.IsDryRun():
			return nil
		case !yes && !confirmFailback(cmd):
			return cli.Usagef("nothing was changed: confirm the failback, or add --yes")
		}
		err = o.reportFailback(cmd, c, name, f.Apply(cmd.Context(), plan, quiet))
		if err == nil && len(plan.Unmatched) > 0 {
			return cli.WithCode(cli.ExitFinding, "the failback is complete, except for %d topic(s) that the source "+
				"lacks: delete them here, or exclude them", len(plan.Unmatched))
		}
		return err
	})
}

func (o *mirrorOptions) cancelFailback(cmd *cobra.Command, c mirrors.Client, name string) error {
	fenced, err := c.FencedTopics(cmd.Context())
	if err != nil {
		return err
	}
	topics := append([]string{}, fenced[name]...)
	if len(topics) == 0 && len(fenced) > 0 {
		return fmt.Errorf("failback %q has no read-only topics: the unfinished failbacks are %q",
			name, slices.Sorted(maps.Keys(fenced)))
	}
	if err := c.Do(cmd.Context(), name, &event.RemoveFences{Mirror: name, ValidateOnly: o.IsDryRun()}); err != nil {
		return err
	}
	return o.Print(cmd.OutOrStdout(), map[string]any{"name": name, "writable_topics": topics}, func(w io.Writer) {
		cli.Linef(w, "canceling failback %s makes %d topic(s) writable again: %v", name, len(topics), topics)
		cli.Linef(w, "any topics that it has truncated stay in mirror %s", name)
	})
}

// checkNoFences returns a finding if a failback with the named mirror has left topics read-only.
func checkNoFences(cmd *cobra.Command, c mirrors.Client, name string) error {
	fenced, err := c.FencedTopics(cmd.Context())
	topics := fenced[name]
	if err != nil || len(topics) == 0 {
		return err
	}
	return cli.WithCode(cli.ExitFinding, "failback %q is unfinished, and %d topic(s) such as %s are read-only: repeat "+
		"highwater mirror failback, or add --cancel", name, len(topics), topics[0])
}

// reportFailback reports the outcome of a failback that has returned err.
func (o *mirrorOptions) reportFailback(cmd *cobra.Command, c mirrors.Client, name string, err error) error {
	const remedy = "Its topics may be read-only now. Repeat the command to continue the failback, or add --cancel"
	switch {
	case errors.Is(err, failback.ErrChanged):
		return cli.WithCode(cli.ExitFinding, "%w: stop this cluster's producers\n%s", err, remedy)
	case err != nil:
		return fmt.Errorf("%w\n%s", err, remedy)
	case o.JSON(): // The plan is the only value in the output.
		return nil
	}
	return o.reportChecked(cmd, c, name, "created")
}

// confirmFailback asks the user, if the standard input is a terminal.
func confirmFailback(cmd *cobra.Command) bool {
	if !cli.IsTerminal(os.Stdin) {
		return false
	}
	cli.Linef(cmd.ErrOrStderr(), "This cannot be undone. Type yes to continue:")
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(os.Stdin).ReadString('\n') // An error is no confirmation.
		answer <- line
	}()
	select {
	case line := <-answer:
		return strings.TrimSpace(line) == "yes"
	case <-cmd.Context().Done():
		return false
	}
}

// showCompared returns a function that prints the progress of a comparison, at most once per second.
func showCompared(w io.Writer) func(done, total int) {
	var mu sync.Mutex
	at := time.Now()
	return func(done, total int) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(at) >= time.Second {
			at = time.Now()
			cli.Linef(w, "compared %d of %d partition(s)", done, total)
		}
	}
}

func printFailback(w io.Writer, plan *failback.Plan) {
	var records, bytes int64
	var notes []string
	cli.Table(w, func(row func(...any)) {
		row("TOPIC", "PARTITION", "DIVERGES AT", "END", "SOURCE END", "DISCARDED RECORDS", "DISCARDED BYTES")
		for _, t := range plan.Topics {
			for _, p := range t.Partitions {
				row(t.Name, p.Partition, p.Divergence, p.End, p.SourceEnd, p.Records, p.Bytes)
				records, bytes = records+p.Records, bytes+p.Bytes
				if p.Recopy != "" {
					notes = append(notes, fmt.Sprintf("%s-%d is copied whole: %s", t.Name, p.Partition, p.Recopy))
				}
				if p.Commits > 0 {
					notes = append(notes, fmt.Sprintf("%s-%d loses %d committed transaction(s), with any records "+
						"that they have before offset %d; their parts in other partitions may stay committed",
						t.Name, p.Partition, p.Commits, p.Divergence))
				}
				if p.Expired > 0 {
					notes = append(notes, fmt.Sprintf("%s-%d also loses its first %d offset(s), which the source has "+
						"deleted", t.Name, p.Partition, p.Expired))
				}
			}
		}
	})
	for _, r := range plan.Rewinds {
		format := "rewind group %s in %s-%d from offset %d to %d"
		if r.Share {
			format = "rewind share group %s in %s-%d from offset %d to %d, and forget its later acknowledgements"
		} else if r.To == r.From {
			format = "remove the metadata of group %s in %s-%d, which stays at offset %[5]d"
		}
		notes = append(notes, fmt.Sprintf(format, r.Group, r.Topic, r.Partition, r.From, r.To))
	}
	for _, id := range plan.Transactions {
		notes = append(notes, "abort the open transaction of "+id+" in all its topics, and fence its producer")
	}
	for _, name := range plan.Unmatched {
		notes = append(notes, "left out: topic "+name+" keeps its records and stays writable: the source has deleted "+
			"it, has never copied it, or hides it from the mirror's user")
	}
	for _, r := range plan.Refused {
		notes = append(notes, "refused: topic "+r.Topic+": "+r.Reason)
	}
	for _, text := range append(notes, plan.Access...) {
		cli.Linef(w, "%s", quote.Text(text))
	}
	cli.Linef(w, "the failback discards %d record(s) with %d bytes from %d topic(s), which become read-only",
		records, bytes, len(plan.Topics))
}
