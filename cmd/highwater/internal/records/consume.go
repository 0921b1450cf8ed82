package records

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
	"github.com/highwater-log/highwater/server/admin/groups"
)

// consumer is one run of `consume`.
type consumer struct {
	cli.Client
	cli.Output
	topic      string
	group      string
	isolation  string
	from       string
	until      string
	partitions []int32
	format     string
	follow     bool
	limit      int64
	decode     bool
	registry   string

	decoder   func(*kgo.Record) error // nil without --decode
	print     printer
	printed   int64
	start     map[int32]int64 // log start offsets
	next, end map[int32]int64 // per partition: next offset to read, and where to stop
	stable    map[int32]int64 // last stable offsets, as of the latest fetches

	stderr io.Writer
	// notesOpen is set if the user may not expect a partition to end at an open transaction.
	notesOpen bool
	activeAt  time.Time // of the latest records, or of the latest request of explainWait
	deferred  bool      // explainWait has found the reason
}

// NewConsumeCommand returns the `consume` command.
func NewConsumeCommand() *cobra.Command {
	c := &consumer{}
	cmd := &cobra.Command{
		Use:   "consume TOPIC",
		Short: "Print the records of a topic",
		Long: `Read every partition up to its current end and exit. With --follow, keep waiting for new records.

--from sets the starting POSITION. --until ends each partition before a POSITION: for a time, that is
the first record with that timestamp or a later one.

` + cli.PositionHelp + `

With --group, join that consumer group, read the assigned partitions from their committed offsets, and
commit after printing. --from then applies only to partitions without a committed offset.

Aborted records are skipped, and a partition ends before its first open transaction. To see those
records too, use --isolation read_uncommitted.

With --decode, print keys and values that name a schema in the registry as JSON.

--format uses franz-go's record format: %t topic, %p partition, %o offset, %k key, %v value, %d
timestamp in milliseconds, %h{ %k=%v } headers, %K and %V lengths, and the escapes \n \t \xNN.`,
		Example: `  highwater consume greetings
  highwater consume greetings --follow
  highwater consume orders --group billing
  highwater consume orders --from 15m --format '%p %o %k %v\n'
  highwater consume orders --from '2026-01-31 09:00' --until '2026-01-31 09:15'
  highwater consume orders --from -10 --output json`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			c.topic = args[0]
			return c.run(cmd)
		},
	}
	c.AddClientFlags(cmd)
	c.AddOutputFlag(cmd)
	cmd.Flags().StringVar(&c.from, "from", "start",
		"starting position: start, end, OFFSET, TIME or a duration before now")
	cmd.Flags().StringVar(&c.until, "until", "end", "`POSITION` before which to stop")
	cmd.Flags().StringVarP(&c.group, "group", "g", "", "consume as a member of this `GROUP`, and commit offsets")
	cmd.Flags().StringVar(&c.isolation, "isolation", readCommitted, "read_committed or read_uncommitted")
	cmd.Flags().Int32SliceVarP(&c.partitions, "partition", "p", nil, "partitions to read (default: all)")
	cmd.Flags().StringVarP(&c.format, "format", "f", `%v\n`, "format string for each record")
	cmd.Flags().BoolVar(&c.follow, "follow", false, "keep waiting for new records")
	cmd.Flags().Int64VarP(&c.limit, "number", "n", 0, "maximum number of records to print; 0 means no limit")
	cmd.Flags().BoolVar(&c.decode, "decode", false, "decode Avro, Protobuf and JSON Schema records")
	cli.AddRegistryFlag(cmd, &c.registry)
	return cmd
}

func (c *consumer) run(cmd *cobra.Command) (err error) {
	c.print, err = c.printer()
	if err != nil {
		return err
	}
	if c.isolation != readUncommitted && c.isolation != readCommitted {
		return cli.Usagef("--isolation %q: use read_uncommitted or read_committed", c.isolation)
	}
	if c.follow && cmd.Flags().Changed("until") {
		return cli.Usagef("--until cannot be used with --follow, which never stops")
	}
	from, until, err := c.parseRange(time.Now())
	if err != nil {
		return err
	}
	if cmd.Flags().Changed("group") {
		if len(c.partitions) > 0 {
			return cli.Usagef("--partition cannot be used with --group, because the group assigns the partitions")
		}
		if err := cli.CheckGroupName(c.group); err != nil {
			return err
		}
	}
	if c.decode || c.registry != "" {
		d, err := newDecoder(c.registry, &c.Client, func(err error) {
			cli.Linef(cmd.ErrOrStderr(), "highwater: %s", cli.Message(admin.ErrorText(err)))
		})
		if err != nil {
			return err
		}
		c.decoder = func(r *kgo.Record) error { return d.Decode(cmd.Context(), r) }
	}
	cli.WillNeed(cmd.Context(), event.ACLRead, event.ACLTopic, c.topic)
	cli.WillNeed(cmd.Context(), event.ACLRead, event.ACLGroup, c.group)
	c.stderr = cmd.ErrOrStderr()
	c.notesOpen = !c.follow && !cmd.Flags().Changed("isolation")
	if err := c.Do(cmd.Context(), func(ctx context.Context, cl *kgo.Client) error {
		return c.resolveOffsets(ctx, kadm.NewClient(cl), from, until)
	}); err != nil {
		return err
	}
	c.stable = map[int32]int64{}
	c.activeAt = time.Now()
	out := bufio.NewWriterSize(cmd.OutOrStdout(), 64<<10)
	if c.group != "" {
		return c.readAsMember(cmd.Context(), out)
	}
	if !c.follow && c.done() {
		return nil
	}
	cl, err := c.Open(cmd.Context(), append(c.fetchOptions(), kgo.ConsumePartitions(c.starts()))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	return c.read(cmd.Context(), cl, out)
}

func (c *consumer) fetchOptions() []kgo.Opt {
	opts := []kgo.Opt{kgo.KeepControlRecords(), kgo.FetchMaxWait(500 * time.Millisecond)}
	if c.isolation == readCommitted {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	return opts
}

// printer appends a formatted record to line.
type printer func(line []byte, r *kgo.Record) []byte

func (c *consumer) printer() (printer, error) {
	if c.JSON() {
		return appendRecordJSON, nil
	}
	f, err := kgo.NewRecordFormatter(c.format)
	if err != nil {
		return nil, cli.Usagef("--format: %w", err)
	}
	return f.AppendRecord, nil
}

func (c *consumer) starts() map[string]map[int32]kgo.Offset {
	offsets := make(map[int32]kgo.Offset)
	for p, at := range c.next {
		if c.follow || at < c.end[p] {
			offsets[p] = kgo.NewOffset().At(at)
		}
	}
	return map[string]map[int32]kgo.Offset{c.topic: offsets}
}

// done reports whether every partition has been read to the end offset it had at startup.
func (c *consumer) done() bool {
	for p, at := range c.next {
		if at < c.end[p] {
			return false
		}
	}
	return true
}

// poll waits for records, indefinitely with --follow and otherwise up to the timeout.
func (c *consumer) poll(ctx context.Context, cl *kgo.Client) kgo.Fetches {
	if !c.follow {
		limited, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		ctx = limited
	}
	for c.follow || !c.done() {
		idle, stop := context.WithTimeout(ctx, idlePoll)
		fetches := cl.PollFetches(idle)
		stop()
		if ctx.Err() != nil || !errors.Is(fetches.Err0(), context.DeadlineExceeded) {
			return fetches
		}
		for p := range c.next {
			c.skipAborted(ctx, cl, p)
			c.explainWait(ctx, cl, p)
		}
	}
	return nil
}

func (c *consumer) read(ctx context.Context, cl *kgo.Client, out *bufio.Writer) error {
	for {
		fetches := c.poll(ctx, cl)
		if ctx.Err() != nil {
			return nil // an interrupt is a normal way to stop
		}
		if errors.Is(fetches.Err0(), context.DeadlineExceeded) {
			return cli.WithCode(cli.ExitTimeout,
				"timed out after %s before reaching the end of the topic: %d record(s) printed\n"+
					"If the cluster is healthy, it may be overloaded with writes, and then serves older records last: "+
					"raise --timeout", c.Timeout, c.printed)
		}
		for _, failed := range fetches.Errors() {
			return c.ExplainTopic(fmt.Errorf("partition %d: %w", failed.Partition, failed.Err), c.topic)
		}
		if limited, err := c.write(fetches, out); limited || err != nil || !c.follow && c.done() {
			return err
		}
		fetches.EachPartition(func(p kgo.FetchTopicPartition) { // Do not read what follows --until.
			if !c.follow && c.next[p.Partition] >= c.end[p.Partition] {
				cl.PauseFetchPartitions(map[string][]int32{c.topic: {p.Partition}})
			}
		})
	}
}

// write prints and flushes records, advances the positions, and reports whether it reached --number.
func (c *consumer) write(fetches kgo.Fetches, out *bufio.Writer) (limited bool, err error) {
	fetches.EachPartition(func(p kgo.FetchTopicPartition) {
		if len(p.Records) > 0 {
			c.activeAt = time.Now()
			c.stable[p.Partition] = p.LastStableOffset
		}
	})
	var line []byte
	for records := fetches.RecordIter(); !records.Done() && !limited; {
		r := records.Next()
		if end := c.end[r.Partition]; !c.follow && r.Offset >= end {
			c.next[r.Partition] = max(c.next[r.Partition], end) // compaction may have removed the records before end
			continue
		}
		c.next[r.Partition] = r.Offset + 1
		if r.Attrs.IsControl() {
			continue
		}
		if c.decoder != nil {
			if err := c.decoder(r); err != nil {
				c.next[r.Partition] = r.Offset
				return false, errors.Join(err, out.Flush())
			}
		}
		line = c.print(line[:0], r)
		_, _ = out.Write(line) // Flush returns the error
		c.printed++
		limited = c.printed == c.limit
	}
	if err := out.Flush(); err != nil {
		return false, fmt.Errorf("print: %w", err)
	}
	return limited, nil
}

func (c *consumer) parseRange(now time.Time) (from, until groups.Target, err error) {
	from, fromErr := cli.ParsePosition("from", c.from, now)
	until, err = cli.ParsePosition("until", c.until, now)
	if err := cmp.Or(fromErr, err); err != nil {
		return from, until, err
	}
	if from.Time != nil && until.Time != nil && from.Time.After(*until.Time) ||
		from.Time == nil && until.Time == nil && (from.Offset < 0) == (until.Offset < 0) && from.Offset > until.Offset {
		err = cli.Usagef("--from %s is later than --until %s: swap them", c.from, c.until)
	}
	return from, until, err
}

// resolveOffsets determines the offset range to read in each partition.
func (c *consumer) resolveOffsets(ctx context.Context, adm *kadm.Client, from, until groups.Target) (err error) {
	list := func(found kadm.ListedOffsets, failure error) map[int32]int64 {
		err = cmp.Or(err, failure, found.Error())
		offsets := map[int32]int64{}
		found.Each(func(o kadm.ListedOffset) { offsets[o.Partition] = o.Offset })
		return offsets
	}
	byTime := func(t groups.Target) map[int32]int64 {
		if t.Time == nil || err != nil {
			return nil
		}
		return list(adm.ListOffsetsAfterMilli(ctx, max(t.Time.UnixMilli(), 0), c.topic))
	}
	c.start = list(adm.ListStartOffsets(ctx, c.topic))
	highWatermarks := list(adm.ListEndOffsets(ctx, c.topic))
	ends := highWatermarks
	if err == nil && c.isolation == readCommitted {
		ends = list(adm.ListCommittedOffsets(ctx, c.topic))
	}
	fromTime, untilTime := byTime(from), byTime(until)
	if err != nil {
		return c.ExplainTopic(err, c.topic)
	}
	if len(c.partitions) == 0 {
		c.partitions = slices.Sorted(maps.Keys(c.start))
	}
	c.next, c.end = map[int32]int64{}, map[int32]int64{}
	for _, p := range c.partitions {
		if _, ok := c.start[p]; !ok {
			return fmt.Errorf("topic %q has no partition %d", c.topic, p)
		}
		next, fromErr := c.locate("from", from, p, ends[p], highWatermarks[p], fromTime[p])
		stop, untilErr := c.locate("until", until, p, ends[p], highWatermarks[p], untilTime[p])
		if err := cmp.Or(fromErr, untilErr); err != nil {
			return err
		}
		c.next[p], c.end[p] = next, min(stop, ends[p])
		if c.notesOpen && stop >= ends[p] && ends[p] < highWatermarks[p] {
			cli.Linef(c.stderr, "highwater: partition %d has an open transaction at offset %d, and is read only up to "+
				"there: see --isolation", p, ends[p])
		}
	}
	return nil
}

// locate returns the offset that a flag selects in partition p. end is where reading ends at the isolation level.
func (c *consumer) locate(flag string, t groups.Target, p int32, end, highWatermark, byTime int64) (int64, error) {
	if t.Offset >= 0 && t.Offset != groups.End { // It may lie within an open transaction.
		end = max(end, highWatermark)
	}
	offset, outside, err := t.Locate(c.start[p], end, byTime)
	if err != nil {
		return 0, fmt.Errorf("--%s: partition %d: %w", flag, p, err)
	}
	if outside {
		cli.Linef(c.stderr, "highwater: --%s %d is outside the log of partition %d, whose nearer end is %d",
			flag, t.Offset, p, offset)
	}
	return offset, nil
}
