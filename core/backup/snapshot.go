package backup

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// Snapshot describes the records and group offsets of a backup. It is also the state from which the next backup
// continues. docs/internals/formats/backup.md describes its encoding.
type Snapshot struct {
	Cluster string `json:"cluster"`
	// TimeMs is when the topics were listed for the cut, in Unix milliseconds. The cut has everything that was
	// acknowledged before.
	TimeMs int64    `json:"time_ms"`
	Topics []*Topic `json:"topics"` // by name
	// Offsets are those of the cut, by group, topic and partition. Replay.Clamp must limit them.
	Offsets []Offset `json:"offsets"`
	// HasShareOffsets is false if an older release has read the offsets topic, and skipped the share groups.
	HasShareOffsets bool `json:"has_share_offsets,omitempty"`
	// Commits has each producer's last copied commit, if other markers of that transaction may still be missing.
	Commits map[int64]Stamp `json:"commits,omitempty"`
	// Missing has what the backup has given up, by topic and partition. A backup with any is partial.
	Missing []Omission `json:"missing,omitempty"`
	// Excluded has the names of the topics that the operator has left out, in order.
	Excluded []string `json:"excluded,omitempty"`
}

// Topic is a topic in a Snapshot.
type Topic struct {
	Name     string            `json:"name"`
	ID       event.UUID        `json:"id"`
	Replicas int               `json:"replicas"`
	Configs  map[string]string `json:"configs"` // those that were set on the topic
	// Inherited has the cluster's defaults for all other configs.
	Inherited map[string]string `json:"inherited"`
	Logs      []*Log            `json:"logs"` // by partition
	// WasCompacted is set if compaction was on during an earlier backup, so that the logs may have replaced values.
	WasCompacted bool `json:"was_compacted,omitempty"`
}

// IsRestored reports whether a restore creates the topic. The offsets topic is kept only for restores to a time.
func (t *Topic) IsRestored() bool { return t.Name != metadata.OffsetsTopic }

// Log is the copy of one partition. Its batches have passed through mirror.Convert.
type Log struct {
	Start  int64   `json:"start"` // the log start offset; the first chunk may begin below it
	Next   int64   `json:"next"`  // where the copy continues
	Epoch  int32   `json:"epoch"` // the leader epoch before Next, or -1
	Chunks []Chunk `json:"chunks,omitempty"`
	Cut    Cut     `json:"cut"`

	// Clean is the lowest event.Compaction.Clean of the replicas that the chunks came from.
	Clean int64 `json:"clean,omitempty"`
	// Gaps has one entry for each backup that found the log compacted.
	Gaps []Gap `json:"gaps,omitempty"`
	// FirstBytes is the size of the chunks when the first backup with them was complete.
	FirstBytes int64 `json:"first_bytes,omitempty"`

	// Open has the transactions without a marker below Next, by producer.
	Open map[int64]*Txn `json:"open,omitempty"`
	// Offsets is the content of a partition of the offsets topic, by the record's key in hexadecimal.
	Offsets map[string]Offset `json:"offsets,omitempty"`

	regained bool // a Plan has brought back deleted records
}

// Bytes returns the size of the chunks.
func (l *Log) Bytes() (n int64) {
	for i := range l.Chunks {
		n += l.Chunks[i].Size
	}
	return n
}

// Location is where an Environment has stored some bytes.
type Location struct {
	Object string `json:"object"`
	At     int64  `json:"at"`
}

// Chunk is a run of batches of one log, which lie next to each other in an object.
type Chunk struct {
	Location
	Size         int64  `json:"size"`
	Checksum     uint32 `json:"crc32c"`
	Base         int64  `json:"base"`
	Next         int64  `json:"next"`
	Records      int64  `json:"records"` // without markers
	MaxTimestamp int64  `json:"max_timestamp"`
	// MinTimestamp is the lowest timestamp with which a batch begins, or 0 if that is unknown.
	MinTimestamp int64 `json:"min_timestamp,omitempty"`
	// Transactional is set if any of the batches belongs to a transaction.
	Transactional bool `json:"transactional,omitempty"`
}

// add extends c by the next batch.
func (c *Chunk) add(b record.Batch) {
	if c.Size == 0 {
		c.Base, c.MaxTimestamp = b.BaseOffset(), b.MaxTimestamp()
		c.MinTimestamp = firstTimestamp(b)
	}
	c.MinTimestamp = min(c.MinTimestamp, firstTimestamp(b))
	c.Size += int64(len(b))
	c.Checksum = record.ChecksumUpdate(c.Checksum, b)
	c.Next = b.NextOffset()
	c.MaxTimestamp = max(c.MaxTimestamp, b.MaxTimestamp())
	c.Transactional = c.Transactional || b.Transactional()
	if !b.Control() {
		c.Records += int64(b.Count())
	}
}

// firstTimestamp returns the timestamp of the first record that was written in b.
func firstTimestamp(b record.Batch) int64 {
	if b.LogAppendTime() {
		return b.MaxTimestamp()
	}
	return min(b.BaseTimestamp(), b.MaxTimestamp())
}

// Cut selects the batches of a log that are restored.
type Cut struct {
	End int64 `json:"end"` // batches from this offset on are left out
	// Omit has, by producer, the offset from which its transactional batches and markers are left out.
	Omit map[int64]int64 `json:"omit,omitempty"`
}

// keeps reports whether b is in the cut.
func (c *Cut) keeps(b record.Batch) bool {
	from, omits := c.Omit[b.ProducerID()]
	omitted := omits && b.Transactional() && b.BaseOffset() >= from
	return b.BaseOffset() < c.End && !omitted
}

// Gap records that compaction had removed records from offset First on, which records below offset Below displaced.
type Gap struct {
	First int64 `json:"first"`
	Below int64 `json:"below"` // 0 until a backup has the whole log
}

// Stamp orders the commits of one producer. All markers of a transaction have the same.
type Stamp struct {
	Epoch int16 `json:"epoch"`
	Ms    int64 `json:"ms"`
}

func (s Stamp) after(o Stamp) bool { return s.Epoch > o.Epoch || s.Epoch == o.Epoch && s.Ms > o.Ms }

// Txn is the part of a transaction in one partition.
type Txn struct {
	First   int64             `json:"first"`             // the offset of its first batch
	Offsets map[string]Offset `json:"offsets,omitempty"` // like Log.Offsets
}

// Offset is a group's committed offset.
type Offset struct {
	Group     string     `json:"group"`
	Topic     string     `json:"topic"`
	TopicID   event.UUID `json:"topic_id"` // zero if unknown
	Partition int32      `json:"partition"`
	Offset    int64      `json:"offset"`
	Metadata  []byte     `json:"metadata,omitempty"`
	Position  int64      `json:"position"` // of its record in the offsets topic
	Deleted   bool       `json:"deleted,omitempty"`
	Share     bool       `json:"share,omitempty"` // Offset is the start offset of a share group
}

// Topic returns the topic with the given name, or nil.
func (s *Snapshot) Topic(name string) *Topic {
	i, found := slices.BinarySearchFunc(s.Topics, name, func(t *Topic, name string) int {
		return cmp.Compare(t.Name, name)
	})
	if !found {
		return nil
	}
	return s.Topics[i]
}

// topicWithID returns the topic with the given ID, or nil. It looks under name first.
func (s *Snapshot) topicWithID(id event.UUID, name string) *Topic {
	if t := s.Topic(name); t != nil && t.ID == id {
		return t
	}
	if i := slices.IndexFunc(s.Topics, func(t *Topic) bool { return t.ID == id }); i >= 0 {
		return s.Topics[i]
	}
	return nil
}

// locate returns the topic and the log that o refers to, or nil if they have been deleted. The ID decides, because the
// name in an offset's key is out of date for a while after its topic has been deleted or undeleted.
func (s *Snapshot) locate(o *Offset) (*Topic, *Log) {
	t := s.Topic(o.Topic)
	if !o.TopicID.IsZero() {
		t = s.topicWithID(o.TopicID, o.Topic)
	}
	if t == nil || o.Partition < 0 || int(o.Partition) >= len(t.Logs) {
		return nil, nil
	}
	return t, t.Logs[o.Partition]
}
