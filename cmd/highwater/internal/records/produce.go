package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/highwater-log/highwater/cmd/highwater/internal/cli"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/quote"
	"github.com/highwater-log/highwater/server/textfile"
)

// producer is one run of `produce`.
type producer struct {
	cli.Client
	cli.Output
	topic    string
	input    input
	encoding encoding
	acks     string
	codec    string
	// partition receives every record, unless it is -1.
	partition      int32
	keepPartitions bool

	target target
	group  *lineGroup
	fail   context.CancelCauseFunc // ends the run; the first cause wins

	mu     sync.Mutex
	report produceReport
}

// produceReport counts the acknowledged records.
type produceReport struct {
	Topic        string `json:"topic"`
	Acknowledged int64  `json:"acknowledged"`
	Bytes        int64  `json:"bytes"`             // of keys and values
	Created      bool   `json:"created,omitempty"` // the topic did not exist before
	Moved        int64  `json:"moved,omitempty"`   // records whose line names another partition
}

// NewProduceCommand returns the `produce` command.
func NewProduceCommand() *cobra.Command {
	p := &producer{}
	cmd := &cobra.Command{
		Use:   "produce TOPIC",
		Short: "Append the lines of standard input to a topic",
		Long: `Each line becomes one record, without its LF or CR LF. A line may have 128 MiB, and a record what the
topic allows. A byte-order mark at the start is dropped, and selects UTF-8 or UTF-16.

With --key-delim, the text before the delimiter is the key, and keys map to the same partitions as in
Kafka's Java client. --partition sends all records to one partition of an existing topic instead.

With --input json, each line is an object as 'consume --output json' prints it, with any of the fields
key or key_base64, value or value_base64, headers, timestamp_ms and partition. An absent or null value
is a tombstone. topic and offset are ignored, and partition only keeps records without keys together,
unless --keep-partitions is given.

With --encode, --key-schema or --value-schema, keys or values are JSON as 'consume --decode' prints it,
and are written in the format of a registered Avro, Protobuf or JSON schema.

The command exits once all records are acknowledged, or at the first failure. A record that is not
acknowledged within --timeout is a failure.`,
		Example: `  echo hello | highwater produce greetings
  seq 1 100000 | highwater produce numbers -z zstd
  printf 'anna:1\nbert:2\n' | highwater produce scores --key-delim : --header origin=shop
  echo anna | highwater produce scores --tombstone
  echo '{"sku":"tea"}' | highwater produce orders --encode
  highwater consume orders --output json | highwater produce copy --input json --keep-partitions`,
		Args: cli.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			p.topic, p.report.Topic = args[0], args[0]
			return p.run(cmd)
		},
	}
	p.AddClientFlags(cmd)
	p.AddOutputFlag(cmd)
	p.input.addFlags(cmd)
	p.encoding.addFlags(cmd)
	cmd.Flags().BoolVar(&p.keepPartitions, "keep-partitions", false,
		"with --input json, write each record to the partition that it names")
	cmd.Flags().Int32VarP(&p.partition, "partition", "p", -1,
		"partition for all records, whatever their keys; -1 chooses by key")
	cmd.Flags().StringVar(&p.acks, "acks", "all",
		"required acknowledgements: all, 1 or 0; with 1 or 0, a change of leader can lose or repeat records")
	cmd.Flags().StringVarP(&p.codec, "compression", "z", "none", "compression codec: none, gzip, snappy, lz4 or zstd")
	return cmd
}

func (p *producer) run(cmd *cobra.Command) error {
	opts, err := p.options()
	if err := cmp.Or(err, p.input.parseFlags()); err != nil {
		return err
	}
	ctx, fail := context.WithCancelCause(cmd.Context())
	defer fail(nil)
	p.fail = fail
	cli.WillNeed(ctx, event.ACLWrite, event.ACLTopic, p.topic)
	// The client asks for the size of batches only when it first writes to the topic.
	var batchBytes atomic.Int32
	batchBytes.Store(defaultBatchBytes)
	cl, err := p.Open(ctx, append(opts, kgo.MaxBufferedBytes(64<<20),
		kgo.ProducerBatchMaxBytesFn(func(string) int32 { return batchBytes.Load() }))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	if err := p.prepare(ctx, cl); err != nil {
		return err
	}
	batchBytes.Store(int32(p.target.batchBytes()))
	done := make(chan error, 1)
	go func() { // a read from standard input cannot be canceled
		done <- errors.Join(p.produceLines(ctx, cl, opts, cmd.InOrStdin()), cl.Flush(ctx))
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
	report.Created = p.target.missing && report.Acknowledged > 0
	if report.Created {
		cli.Linef(cmd.ErrOrStderr(), "highwater: topic %q did not exist, and the cluster has created it", p.topic)
	}
	if report.Moved > 0 {
		cli.Linef(cmd.ErrOrStderr(), "highwater: %d record(s) went to another partition than their line names: see "+
			"--keep-partitions", report.Moved)
	}
	return errors.Join(err, p.Print(cmd.OutOrStdout(), report, func(io.Writer) {
		cli.Linef(cmd.ErrOrStderr(), "%d record(s) acknowledged, %d bytes", report.Acknowledged, report.Bytes)
	}))
}

// prepare describes the topic, and fetches the schemas.
func (p *producer) prepare(ctx context.Context, cl *kgo.Client) (err error) {
	limited, cancel := context.WithTimeout(ctx, p.Timeout)
	defer cancel()
	p.target, err = describeTarget(limited, cl, p.topic)
	if p.partition >= 0 || p.keepPartitions { // Otherwise, the writes report what is wrong with the topic.
		if err := cmp.Or(err, p.target.checkPartition(p.topic, p.partition)); err != nil {
			return p.ExplainTopic(err, p.topic)
		}
	}
	return cmp.Or(p.Explain(limited.Err()), p.encoding.load(ctx, &p.Client, p.topic))
}

func (p *producer) options() ([]kgo.Opt, error) {
	partitioner := javaPartitioner()
	switch {
	case p.partition < -1:
		return nil, cli.Usagef("--partition must be a partition number or -1, not %d", p.partition)
	case p.keepPartitions && (p.partition >= 0 || !p.input.isJSON()):
		return nil, cli.Usagef("--keep-partitions needs --input json, and cannot be used with --partition")
	case p.partition >= 0 || p.keepPartitions:
		partitioner = kgo.ManualPartitioner()
	case p.input.isJSON():
		partitioner = copyPartitioner()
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
		kgo.AllowAutoTopicCreation(),
	}
	if p.acks != "all" && p.acks != "-1" {
		opts = append(opts, kgo.DisableIdempotentWrite()) // idempotence requires acks=all
	}
	return opts, nil
}

// produceLines appends every line of in, and stops at the first failure.
func (p *producer) produceLines(ctx context.Context, cl *kgo.Client, opts []kgo.Opt, in io.Reader) error {
	var large *kgo.Client // for the records that exceed a batch of cl, whose size the broker checks one by one
	number, batchBytes, spread := int64(0), p.target.batchBytes(), rand.Int32N(1<<16)
	err := textfile.EachLine(in, maxLineBytes, func(line []byte) error {
		number++
		r, err := p.input.parse(line)
		if r == nil || err != nil {
			return err
		}
		named, err := p.place(r, spread+int32(number>>10))
		err = cmp.Or(err, p.encoding.key.encode(ctx, r, &r.Key), p.encoding.value.encode(ctx, r, &r.Value), ctx.Err())
		if err != nil {
			return err
		}
		size := batchSize(r)
		if size <= batchBytes {
			cl.Produce(ctx, r, p.promise(number, named))
			return nil
		}
		if size > maxRecordBytes {
			return fmt.Errorf("the record has about %d bytes, and this command writes at most %d", size, maxRecordBytes)
		}
		if large == nil {
			large, err = p.Open(ctx, append(opts, kgo.ProducerBatchMaxBytes(maxRecordBytes))...)
		}
		if err := cmp.Or(err, cl.Flush(ctx)); err != nil { // Flushing keeps the order.
			return err
		}
		p.promise(number, named)(large.ProduceSync(ctx, r).First())
		return ctx.Err()
	})
	if large != nil {
		large.Close()
	}
	return err
}

// place sets the partition of r for the partitioner, with fallback if the line names none. It returns the partition
// that r is expected in, or -1.
func (p *producer) place(r *kgo.Record, fallback int32) (named int32, err error) {
	named = r.Partition
	switch {
	case p.partition >= 0:
		r.Partition, named = p.partition, -1
	case p.keepPartitions && named < 0:
		err = errors.New("the line names no partition, which --keep-partitions needs")
	case p.keepPartitions:
		err = p.target.checkPartition(p.topic, named)
	case named < 0:
		r.Partition = fallback
	}
	return named, err
}

// promise starts the timeout of the record on a line, and returns the function that takes its result.
func (p *producer) promise(number int64, named int32) func(*kgo.Record, error) {
	if p.group == nil || p.group.closed.Load() {
		p.group = p.newLineGroup(number)
	}
	group := p.group
	group.unacked.Add(1)
	return func(r *kgo.Record, err error) {
		group.unacked.Add(-1)
		if err != nil {
			p.fail(fmt.Errorf("line %d: %w", number, p.explainRefusal(r, err)))
			return
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		p.report.Acknowledged++
		p.report.Bytes += int64(len(r.Key) + len(r.Value))
		if named >= 0 && named != r.Partition {
			p.report.Moved++
		}
	}
}

// explainRefusal makes up for the broker's reason and the record's index, which the client drops.
func (p *producer) explainRefusal(r *kgo.Record, err error) error {
	switch size := batchSize(r); {
	case errors.Is(err, kerr.InvalidRecord):
		return fmt.Errorf("%w\nThis record or another in its batch may lack a schema that the topic validates (see "+
			"--encode), or a key in a compacted topic", err)
	case errors.Is(err, kerr.MessageTooLarge) && p.target.limit > 0:
		return fmt.Errorf("%w\nThe record takes about %d bytes, and the topic's max.message.bytes is %d",
			err, size, p.target.limit)
	case errors.Is(err, kerr.MessageTooLarge) && size <= defaultBatchBytes:
		return fmt.Errorf("%w\nThe command makes smaller batches only for an existing topic on which it has "+
			"DESCRIBE_CONFIGS", err)
	}
	return err
}

// lineGroup holds the lines read within lineGroupSpan, which share one timer. franz-go's delivery timeout cannot
// enforce --timeout: it does not apply once an idempotent batch has been sent and its outcome is unknown.
type lineGroup struct {
	closed  atomic.Bool
	unacked atomic.Int64
}

const lineGroupSpan = 50 * time.Millisecond

// newLineGroup starts a group at line first. The run fails unless its lines are acknowledged within the timeout.
func (p *producer) newLineGroup(first int64) *lineGroup {
	g := &lineGroup{}
	time.AfterFunc(lineGroupSpan, func() { g.closed.Store(true) })
	time.AfterFunc(p.Timeout+lineGroupSpan, func() {
		if g.unacked.Load() > 0 {
			p.fail(cli.WithCode(cli.ExitTimeout, "no acknowledgement within %s: records from line %d on may or may "+
				"not be stored\nCheck the partitions with: highwater topic describe %s", p.Timeout, first,
				quote.Shell(p.topic)))
		}
	})
	return g
}
