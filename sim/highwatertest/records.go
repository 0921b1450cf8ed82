package highwatertest

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
	"github.com/highwater-log/highwater/net/kafka"
	"github.com/highwater-log/highwater/sim/ledger"
)

// maxRecordBytes bounds the batches that a cluster keeps for Records and the assertions.
const maxRecordBytes = 64 << 20

// Record is a record that a client has written.
type Record struct {
	Topic      string
	Partition  int32
	Offset     int64
	Key, Value []byte            // nil if null
	Headers    map[string][]byte // the last value of each
	Client     string            // the writer; empty if unknown
}

// Records returns the committed records of a topic, by partition and offset, without those of aborted and open
// transactions. It includes records that retention or compaction has removed, and works while brokers are down. It
// fails if the topic does not exist, or once clients have written more than 64 MiB to the cluster.
func (c *Cluster) Records(topic string) ([]Record, error) {
	c.lock()
	defer c.unlock()
	return c.records.ofTopic(c.sim.Ledger(), topic)
}

// recordStore keeps the contents of the batches in the ledger, which knows which of them are committed.
type recordStore struct {
	batches map[*ledger.Batch]storedBatch // never iterated
	bytes   int
	full    bool
	version int // counts the changes of what is committed
	codec   *kafka.Codec
}

type storedBatch struct {
	data   record.Batch
	client string
}

// add keeps a batch that a leader appends.
func (s *recordStore) add(a ledger.Append, client string) {
	const overhead = 64
	if s.full || a.Replica.Partition.Name == metadata.TransactionsTopic {
		return
	}
	s.bytes += len(a.Data) + overhead
	if s.bytes > maxRecordBytes || a.Batch == nil {
		s.full, s.batches = true, nil
		return
	}
	if s.batches == nil {
		s.batches = map[*ledger.Batch]storedBatch{}
	}
	s.batches[a.Batch] = storedBatch{slices.Clone(a.Data), client}
}

// decode returns copies of the first records of a batch, up to limit.
func (s *recordStore) decode(p *ledger.Partition, b storedBatch, limit int) (records []Record, err error) {
	if s.codec == nil {
		s.codec = kafka.NewCodec(kafka.Limits{})
	}
	data, err := s.codec.Inflate(b.data, nil)
	if err != nil {
		return nil, fmt.Errorf("decompress the batch of %s at offset %d: %w", p, b.data.BaseOffset(), err)
	}
	err = b.data.WalkStored(data, func(r *record.Record) error {
		if len(records) == limit {
			return nil
		}
		out := Record{
			Topic: p.Name, Partition: p.TP.Partition, Offset: b.data.BaseOffset() + int64(r.Index),
			Key: slices.Clone(r.Key), Value: slices.Clone(r.Value), Client: b.client,
		}
		if r.HeaderCount > 0 {
			out.Headers = map[string][]byte{}
			for key, value := range r.Headers() {
				out.Headers[string(key)] = slices.Clone(value)
			}
		}
		records = append(records, out)
		return nil
	})
	return records, err
}

// walk calls visit for the committed data batches of p, from the last to the first. marker is the one that ends the
// batch's transaction, or nil if that is open or there is none.
func walk(p *ledger.Partition, visit func(b, marker *ledger.Batch)) {
	markers := map[int64]*ledger.Batch{} // by producer ID
	for _, b := range slices.Backward(p.Newest().Committed) {
		switch h := b.Header; {
		case h.Control():
			markers[h.ProducerID()] = b
		case h.Transactional():
			visit(b, markers[h.ProducerID()])
		default:
			visit(b, nil)
		}
	}
}

func (s *recordStore) ofPartition(p *ledger.Partition) (records []Record, err error) {
	if s.full {
		return nil, fmt.Errorf("the cluster keeps %d MiB of records for assertions, and the clients have written more",
			maxRecordBytes>>20)
	}
	var visible []*ledger.Batch
	walk(p, func(b, marker *ledger.Batch) {
		committed := !b.Header.Transactional()
		if marker != nil {
			m, _ := s.batches[marker].data.Marker()
			committed = m.Commit
		}
		if committed {
			visible = append(visible, b)
		}
	})
	for _, b := range slices.Backward(visible) {
		decoded, err := s.decode(p, s.batches[b], -1)
		if err != nil {
			return nil, err
		}
		records = append(records, decoded...)
	}
	return records, nil
}

func (s *recordStore) ofTopic(l *ledger.Ledger, name string) (records []Record, err error) {
	topic := l.Image().TopicNamed(name)
	if topic == nil || name == metadata.TransactionsTopic {
		return nil, fmt.Errorf("unknown topic %q: use one of %s", name, strings.Join(userTopics(l.Image()), ", "))
	}
	for number := range topic.Count() {
		more, err := s.ofPartition(l.Partition(topic.TP(number)))
		if err != nil {
			return nil, err
		}
		records = append(records, more...)
	}
	return records, nil
}

func userTopics(im *metadata.Image) (names []string) {
	for t := range im.Topics() {
		if !metadata.IsCoordinatorTopic(t.Name) {
			names = append(names, t.Name)
		}
	}
	slices.Sort(names)
	return names
}

// partition names a partition.
type partition struct {
	topic  string
	number int32
}

func (p partition) String() string { return fmt.Sprintf("%s-%d", p.topic, p.number) }

func (p partition) compare(q partition) int {
	return cmp.Or(cmp.Compare(p.topic, q.topic), cmp.Compare(p.number, q.number))
}

// committedOffsets returns the offsets of a group, as its coordinator would load them.
func (s *recordStore) committedOffsets(l *ledger.Ledger, group string) (map[partition]int64, error) {
	offsets := map[partition]int64{}
	topic := l.Image().TopicNamed(metadata.OffsetsTopic)
	if topic == nil {
		return offsets, nil
	}
	records, err := s.ofPartition(l.Partition(topic.TP(topic.PartitionFor(group).Number)))
	for _, r := range records {
		var key kmsg.OffsetCommitKey
		var value kmsg.OffsetCommitValue
		if key.ReadFrom(r.Key) != nil || key.Version > 1 || key.Group != group {
			continue // another type of record
		}
		if at := (partition{key.Topic, key.Partition}); r.Value == nil {
			delete(offsets, at)
		} else if err := value.ReadFrom(r.Value); err != nil {
			return nil, fmt.Errorf("decode the offset of group %q for %s: %w", group, at, err)
		} else {
			offsets[at] = value.Offset
		}
	}
	return offsets, err
}
