// Package deadletters lists dead letters, returns them to their topics, and creates them for consumer groups. It is a
// Kafka client, and also reads the dead letters of Apache Kafka.
package deadletters

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/admin/logs"
)

// TopicPrefix precedes the name of a topic in the default name of its dead-letter topic.
const TopicPrefix = "dlq."

// Client performs the operations. For those that write, Kafka must have been created with ClientOptions.
type Client struct {
	Kafka   *kgo.Client
	Timeout time.Duration // for each page of a dead-letter topic
}

// ClientOptions returns the options that writing records needs.
func ClientOptions() []kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 4) // Later versions have no retention time.
	return []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(64 << 20), kgo.ManualFlushing(),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.UnknownTopicRetries(20), kgo.MaxVersions(versions),
	}
}

// Position is the place of a record.
type Position struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
}

func (p Position) next() Position { return Position{p.Topic, p.Partition, p.Offset + 1} }

func (p Position) String() string { return fmt.Sprintf("%s-%d@%d", p.Topic, p.Partition, p.Offset) }

// Letter is a dead letter.
type Letter struct {
	Position
	Timestamp  int64    `json:"timestamp_ms"`
	Source     Position `json:"source"`
	Group      string   `json:"group"`
	Deliveries int      `json:"delivery_count"` // 0 if unknown
	Message    string   `json:"message"`
	Copied     bool     `json:"copied"` // it has the content of the source record
	Redriven   bool     `json:"redriven"`

	content  *kgo.Record
	sourceID string // of the source topic, or "" if the letter has none
}

// size returns about how many bytes of memory l refers to.
func (l *Letter) size() int {
	const headerOverhead = 40
	n := len(l.Source.Topic) + len(l.sourceID) + len(l.Group) + len(l.Message)
	n += len(l.content.Key) + len(l.content.Value)
	for _, h := range l.content.Headers {
		n += headerOverhead + len(h.Key) + len(h.Value)
	}
	return n
}

// split copies r without its dead-letter headers, and returns those separately.
func split(r logs.Record) (*kgo.Record, map[string]string) {
	content, own := &kgo.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}, map[string]string{}
	for key, value := range r.Headers() {
		if key := string(key); strings.HasPrefix(key, event.DeadLetterPrefix) {
			own[key] = string(value)
		} else {
			content.Headers = append(content.Headers, kgo.RecordHeader{Key: key, Value: bytes.Clone(value)})
		}
	}
	return content, own
}

// parse returns the letter in r, or false if r is an ordinary record.
func parse(at *logs.Cursor, r logs.Record) (Letter, bool) {
	content, h := split(r)
	partition, badPartition := strconv.ParseUint(h[event.DeadLetterPartition], 10, 31)
	offset, badOffset := strconv.ParseUint(h[event.DeadLetterOffset], 10, 62)
	deliveries, _ := strconv.Atoi(h[event.DeadLetterDeliveries])
	return Letter{
		Position: Position{at.Topic.Name, at.Partition, r.Offset}, Timestamp: r.Timestamp,
		Source: Position{h[event.DeadLetterTopic], int32(partition), int64(offset)}, Group: h[event.DeadLetterGroup],
		Deliveries: deliveries, Message: h[event.DeadLetterMessage], content: content,
		sourceID: h[event.DeadLetterTopicID],
		Copied:   content.Key != nil || content.Value != nil || content.Headers != nil,
	}, badPartition == nil && badOffset == nil && h[event.DeadLetterTopic] != ""
}

// Selection chooses letters.
type Selection struct {
	Topic string // the dead-letter topic
	Group string // empty for all
	All   bool   // include those that were redriven
	Limit int    // 0 for none
}

// List returns the selected letters by partition and offset.
func (c Client) List(ctx context.Context, s Selection) ([]Letter, error) {
	list := []Letter{}
	err := c.Visit(ctx, s, func(l Letter) { list = append(list, l) })
	return list, err
}

// Visit calls visit for each letter that List would return.
func (c Client) Visit(ctx context.Context, s Selection, visit func(Letter)) error {
	return c.scan(ctx, s, func(_ context.Context, page []Letter) error {
		for _, l := range page {
			l.content = nil
			visit(l)
		}
		return nil
	})
}

// Limits of a page.
const (
	pageLetters = 200
	pageBytes   = 256 << 10
	// pageMemory ends a page whose records have been decompressed to far more than pageBytes.
	pageMemory = 4 << 20
)

// scan visits the selected letters that exist when it starts. Each page is from one partition.
func (c Client) scan(ctx context.Context, s Selection, visit func(context.Context, []Letter) error) error {
	setup, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	topic, err := logs.Lookup(setup, c.Kafka, s.Topic)
	if err != nil {
		return err
	}
	starts, startErr := kadm.NewClient(c.Kafka).ListStartOffsets(setup, s.Topic)
	ends, endErr := kadm.NewClient(c.Kafka).ListCommittedOffsets(setup, s.Topic)
	if err := cmp.Or(startErr, endErr, starts.Error(), ends.Error()); err != nil {
		return err
	}
	remaining := cmp.Or(s.Limit, math.MaxInt)
	for p := range int32(len(topic.Partitions)) {
		at := &logs.Cursor{Topic: topic, Partition: p, Offset: starts[s.Topic][p].Offset}
		for end := ends[s.Topic][p].Offset; at.Offset < end && remaining > 0; {
			step, cancel := context.WithTimeout(ctx, c.Timeout)
			page, err := c.readPage(step, at, end, s)
			page = page[:min(len(page), remaining)]
			if len(page) > 0 {
				err = visit(step, page)
			}
			cancel()
			if err != nil {
				return err
			}
			remaining -= len(page)
		}
	}
	return nil
}

// progressGroup returns the consumer group whose offsets record how far a group's letters were redriven.
func progressGroup(group string) string { return "highwater-redrive." + group }

func (c Client) readPage(ctx context.Context, at *logs.Cursor, end int64, s Selection) (page []Letter, err error) {
	var read []Letter
	held := 0
	for from := at.Offset; at.Offset == from && err == nil; {
		err = at.Read(ctx, c.Kafka, pageBytes, time.Second, func(r logs.Record) bool {
			if len(read) == pageLetters || held >= pageMemory {
				return false
			}
			if l, ok := parse(at, r); ok && r.Offset < end && (s.Group == "" || l.Group == s.Group) {
				read = append(read, l)
				held += l.size()
			}
			return true
		})
	}
	if err != nil {
		return nil, err
	}
	progress := map[string]int64{}
	for _, l := range read {
		if _, known := progress[l.Group]; !known {
			offsets, err := kadm.NewClient(c.Kafka).FetchOffsets(ctx, progressGroup(l.Group))
			if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
				return nil, fmt.Errorf("read the offsets of group %q: %w", progressGroup(l.Group), err)
			}
			progress[l.Group] = offsets[l.Topic][l.Partition].At
		}
		l.Redriven = l.Offset < progress[l.Group]
		if s.All || !l.Redriven {
			page = append(page, l)
		}
	}
	return page, nil
}

// readNext returns the first record at or after the cursor, with its offset, or nil if there is none.
func (c Client) readNext(ctx context.Context, at *logs.Cursor) (next *kgo.Record, err error) {
	err = at.Topic.Check(at.Partition)
	for at.End = math.MaxInt64; err == nil && next == nil && at.Offset < at.End; {
		err = at.Read(ctx, c.Kafka, 16<<10, 100*time.Millisecond, func(r logs.Record) bool {
			next, _ = split(r)
			next.Offset, next.Timestamp = r.Offset, time.UnixMilli(r.Timestamp)
			return false
		})
	}
	return next, err
}

// produce writes records to one partition, and returns how many precede the first failure. Unlike ProduceSync, it also
// returns if ctx ends while a request is in flight.
func (c Client) produce(ctx context.Context, records ...*kgo.Record) (int, error) {
	results := make([]chan error, len(records))
	for i, r := range records {
		results[i] = make(chan error, 1)
		c.Kafka.Produce(ctx, r, func(_ *kgo.Record, err error) { results[i] <- err })
	}
	if err := c.Kafka.Flush(ctx); err != nil {
		return 0, err
	}
	for i, result := range results {
		if err := <-result; err != nil {
			return i, err
		}
	}
	return len(records), nil
}

// keepProgress is the retention of a redrive's progress, in milliseconds. With the broker's default, it could expire
// before its letters do, and they would be redriven again. It ends with the dead-letter topic.
const keepProgress = 100 * 365 * 24 * 3600 * 1000

// saveProgress records that the letters of a group before next were redriven.
func (c Client) saveProgress(ctx context.Context, group string, next Position) error {
	return c.commit(ctx, progressGroup(group), next, keepProgress)
}

// commit sets a group's offset to at. retentionMs is -1 for the broker's default.
func (c Client) commit(ctx context.Context, group string, at Position, retentionMs int64) error {
	partition := kmsg.NewOffsetCommitRequestTopicPartition()
	partition.Partition, partition.Offset = at.Partition, at.Offset
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.RetentionTimeMillis = group, retentionMs
	req.Topics = []kmsg.OffsetCommitRequestTopic{
		{Topic: at.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{partition}},
	}
	resp, err := req.RequestWith(ctx, c.Kafka)
	for i := 0; err == nil && i < len(resp.Topics); i++ {
		for _, result := range resp.Topics[i].Partitions {
			err = kerr.ErrorForCode(result.ErrorCode)
		}
	}
	if err != nil {
		return fmt.Errorf("commit the offset of group %q: %w", group, err)
	}
	return nil
}
