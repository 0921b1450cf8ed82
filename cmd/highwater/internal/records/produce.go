package records

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin"
)

// producer is one run of `produce`.
type producer struct {
	cli.Client
	cli.Output
	topic    string
	keyDelim string
	acks     string
	codec    string
	// partition receives every record, unless it is -1.
	partition int32

	fail context.CancelCauseFunc // ends the run; the first cause wins

	mu     sync.Mutex
	report produceReport
}

// produceReport counts the acknowledged records.
type produceReport struct {
	Topic        string `json:"topic"`
	Acknowledged int64  `json:"acknowledged"`
	Bytes        int64  `json:"bytes"` // of keys and values
}

// NewProduceCommand returns the `produce` command.
func NewProduceCommand() *cobra.Command {
	p := &producer{}
	cmd := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Append the lines of standard input to a topic",
		Long: `Each line becomes one record. With --key-delim, the text before the delimiter is the key, and keys
map to the same partitions as in Kafka's Java client. --partition sends all records to one partition of
an existing topic instead. The command exits once all records are acknowledged, or at the first failure.
A record that is not acknowledged within --timeout is a failure.`,
		Example: `  echo hello | highwater produce greetings
  seq 1 100000 | highwater produce numbers -z zstd
  printf 'anna:1\nbert:2\n' | highwater produce scores --key-delim :`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p.topic, p.report.Topic = args[0], args[0]
			return p.run(cmd)
		},
	}
	p.AddClientFlags(cmd)
	p.AddOutputFlag(cmd)
	cmd.Flags().StringVar(&p.keyDelim, "key-delim", "",
		"delimiter between key and value in each line (default: no keys)")
	cmd.Flags().Int32VarP(&p.partition, "partition", "p", -1,
		"partition for all records, whatever their keys; -1 chooses by key")
	cmd.Flags().StringVar(&p.acks, "acks", "all",
		"required acknowledgements: all, 1 or 0; with 1 or 0, a change of leader can lose or repeat records")
	cmd.Flags().StringVarP(&p.codec, "compression", "z", "none", "compression codec: none, gzip, snappy, lz4 or zstd")
	return cmd
}

func (p *producer) run(cmd *cobra.Command) error {
	opts, err := p.options()
	if err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(cmd.Context())
	defer fail(nil)
	p.fail = fail
	cli.WillNeed(ctx, event.ACLWrite, event.ACLTopic, p.topic)
	cl, err := p.Open(ctx, opts...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := p.checkPartition(ctx, cl); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { // a read from standard input cannot be canceled
		done <- errors.Join(p.produceLines(ctx, cl, cmd.InOrStdin()), cl.Flush(ctx))
	}()
	select {
	case err = <-done:
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		err = p.ExplainTopic(context.Cause(ctx), p.topic)
	}

	p.mu.Lock()
	report := p.report
	p.mu.Unlock()
	return errors.Join(err, p.Print(cmd.OutOrStdout(), report, func(io.Writer) {
		cli.Linef(cmd.ErrOrStderr(), "%d record(s) acknowledged, %d bytes", report.Acknowledged, report.Bytes)
	}))
}

// checkPartition fails if --partition names a partition that the topic lacks. It creates no topic.
func (p *producer) checkPartition(ctx context.Context, cl *kgo.Client) error {
	if p.partition < 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	t, err := admin.FindTopic(ctx, cl, p.topic)
	if err != nil {
		return p.ExplainTopic(err, p.topic)
	}
	if int(p.partition) >= len(t.Partitions) {
		return fmt.Errorf("topic %q has no partition %d: its partitions are 0 to %d",
			p.topic, p.partition, len(t.Partitions)-1)
	}
	return nil
}

func (p *producer) options() ([]kgo.Opt, error) {
	partitioner := javaPartitioner()
	switch {
	case p.partition < -1:
		return nil, cli.Usagef("--partition must be a partition number or -1, not %d", p.partition)
	case p.partition >= 0:
		partitioner = kgo.ManualPartitioner()
	}
	acks, ok := map[string]kgo.Acks{
		"all": kgo.AllISRAcks(), "-1": kgo.AllISRAcks(), "1": kgo.LeaderAck(), "0": kgo.NoAck(),
	}[p.acks]
	if !ok {
		return nil, cli.Usagef("--acks must be all, 1 or 0, not %q", p.acks)
	}
	codec, ok := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}[p.codec]
	if !ok {
		return nil, cli.Usagef("--compression must be none, gzip, snappy, lz4 or zstd, not %q", p.codec)
	}
	opts := []kgo.Opt{
		kgo.DefaultProduceTopic(p.topic),
		kgo.RequiredAcks(acks),
		kgo.ProducerBatchCompression(codec),
		kgo.RecordPartitioner(partitioner),
		kgo.MaxBufferedBytes(64 << 20),
		kgo.AllowAutoTopicCreation(),
	}
	if p.acks != "all" && p.acks != "-1" {
		opts = append(opts, kgo.DisableIdempotentWrite()) // idempotence requires acks=all
	}
	return opts, nil
}

// javaPartitioner partitions like Kafka's Java client: murmur2 of the key modulo the partition count. Records without
// a key stick to one partition per batch.
func javaPartitioner() kgo.Partitioner { return kgo.StickyKeyPartitioner(nil) }

// produceLines appends every line of in, and stops at the first failure.
func (p *producer) produceLines(ctx context.Context, cl *kgo.Client, in io.Reader) error {
	lines := bufio.NewReaderSize(in, 256<<10)
	var group *lineGroup
	for number := int64(1); ; number++ {
		line, err := lines.ReadBytes('\n')
		if len(line) > 0 {
			record, bad := p.record(line, number)
			if bad != nil {
				return bad
			}
			if group == nil || time.Since(group.began) > lineGroupSpan {
				group = p.newLineGroup(number)
			}
			record.Partition = max(p.partition, 0) // only the manual partitioner reads it
			unacked := &group.unacked
			unacked.Add(1)
			cl.Produce(ctx, record, func(r *kgo.Record, err error) {
				unacked.Add(-1)
				p.acked(r, number, err)
			})
		}
		if errors.Is(err, io.EOF) || ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return fmt.Errorf("standard input, line %d: %w", number, err)
		}
	}
}

func (p *producer) record(line []byte, number int64) (*kgo.Record, error) {
	text := strings.TrimSuffix(strings.TrimSuffix(string(line), "\n"), "\r")
	if p.keyDelim == "" {
		return kgo.StringRecord(text), nil
	}
	key, value, ok := strings.Cut(text, p.keyDelim)
	if !ok {
		return nil, fmt.Errorf("line %d has no %q between key and value", number, p.keyDelim)
	}
	return kgo.KeyStringRecord(key, value), nil
}

func (p *producer) acked(r *kgo.Record, number int64, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if errors.Is(err, kerr.InvalidRecord) { // the client drops the broker's reason and the record's index
		err = fmt.Errorf("%w\nThis record or another in its batch may lack a schema that the topic validates, or a "+
			"key in a compacted topic", err)
	}
	if err != nil {
		p.fail(fmt.Errorf("line %d: %w", number, err))
		return
	}
	p.report.Acknowledged++
	p.report.Bytes += int64(len(r.Key) + len(r.Value))
}

// lineGroup holds the lines read within lineGroupSpan, which share one timer. franz-go's delivery timeout cannot
// enforce --timeout: it does not apply once an idempotent batch has been sent and its outcome is unknown.
type lineGroup struct {
	began   time.Time
	unacked atomic.Int64
}

const lineGroupSpan = 50 * time.Millisecond

// newLineGroup starts a group at line first. The run fails unless its lines are acknowledged within the timeout.
func (p *producer) newLineGroup(first int64) *lineGroup {
	g := &lineGroup{began: time.Now()}
	time.AfterFunc(p.Timeout+lineGroupSpan, func() {
		if g.unacked.Load() > 0 {
			p.fail(cli.WithCode(cli.ExitTimeout, "no acknowledgement within %s: records from line %d on may or may "+
				"not be stored\nCheck the partitions with: highwater topic describe %s", p.Timeout, first, p.topic))
		}
	})
	return g
}
