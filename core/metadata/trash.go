package metadata

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/wire"
)

// A deleted topic keeps its ID, replicas and configs in the trash, under a name that is illegal for clients
// (docs/internals/design/recovery.md#the-trash). Topic, TopicNamed, Topics and Partition omit it. Code that replicates
// or ends transactions uses the Stored methods.

// Configs of the trash.
const (
	DeletionProtection = "deletion.protection"
	TrashMaxPartitions = "topic.trash.max.partitions"
	TrashRetention     = "topic.trash.retention.ms"
)

// keyTopicName is the API key of TopicNameRecord, far above Kafka's.
const keyTopicName = 10_020

// tagDeleter is the tagged field of TopicNameRecord.Deleter.
const tagDeleter = 0

// TopicNameRecord moves a topic with its configs into or out of the trash.
type TopicNameRecord struct {
	Topic     event.UUID
	Name      string // as clients know it, or last knew it
	FirstName string // with which the topic was created
	DeletedMs int64  // Unix milliseconds; 0 if the topic is not deleted
	Deleter   uint64 // as in Topic
}

// DeleterID returns the value of Topic.Deleter for a principal: its FNV-1a hash. Unlike the name, it has a fixed size.
func DeleterID(principal string) uint64 { return rand.Label(principal) }

// TrashName returns the name of a topic while it is in the trash.
func TrashName(name string, id event.UUID) string { return name + "@" + IDString(id) }

// SplitTrashName returns the parts of a TrashName. For any other name, it returns that name and an empty ID.
func SplitTrashName(trashName string) (name, id string) {
	name, id, _ = strings.Cut(trashName, "@")
	return name, id
}

// IsDeleted reports whether t is in the trash.
func (t *Topic) IsDeleted() bool { return t.DeletedMs != 0 }

// ClientName returns the name by which clients know t, or knew it before it was deleted.
func (t *Topic) ClientName() string {
	name, _ := SplitTrashName(t.Name)
	return name
}

// FirstName returns the name with which t was created.
func (t *Topic) FirstName() string { return cmp.Or(t.firstName, t.Name) }

// NameRecord returns the record that gives t a name, and moves it into the trash unless deletedMs is 0.
func (t *Topic) NameRecord(name string, deletedMs int64) *TopicNameRecord {
	r := &TopicNameRecord{Topic: t.ID, Name: name, FirstName: t.FirstName(), DeletedMs: deletedMs}
	if deletedMs != 0 {
		r.Deleter = t.Deleter
	}
	return r
}

// StoredTopic is like Topic, but includes the trash.
func (im *Image) StoredTopic(id event.UUID) *Topic {
	t, _ := im.topics.get(id)
	return t
}

// StoredPartition is like Partition, but includes the trash.
func (im *Image) StoredPartition(tp event.TP) (*Topic, *Partition) {
	t := im.StoredTopic(tp.Topic)
	if t == nil {
		return nil, nil
	}
	return t, t.Partition(tp.Partition)
}

// StoredTopics yields Topics, and then the topics in the trash.
func (im *Image) StoredTopics() iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for t := range im.names.all() {
			if !yield(t) {
				return
			}
		}
		im.trash.all()(yield)
	}
}

// DeletedTopic returns the topic in the trash with the given TrashName, or nil.
func (im *Image) DeletedTopic(trashName string) *Topic {
	t, _ := im.trash.get(trashName)
	return t
}

// Trash returns the deleted topics that are still stored, oldest first.
func (im *Image) Trash() []*Topic {
	if im.trash.count == 0 {
		return nil
	}
	return slices.SortedStableFunc(im.trash.all(), func(a, b *Topic) int {
		return cmp.Compare(a.DeletedMs, b.DeletedMs)
	})
}

// IsProtected reports whether the named topic has deletion.protection=true.
func (im *Image) IsProtected(topic string) bool {
	return im.Override(event.ResourceTopic, topic, DeletionProtection) == "true"
}

// PurgeTime returns when the deleted topic t expires, in Unix milliseconds.
func (s *Settings) PurgeTime(t *Topic) int64 {
	return t.DeletedMs + min(s.Int64(TrashRetention), maxInt64-t.DeletedMs)
}

// DescribeTrash describes the deleted topics that had the given name, or all if it is empty, oldest first.
func (s *Settings) DescribeTrash(im *Image, name string) (out []event.DeletedTopic) {
	for _, t := range im.Trash() {
		if name != "" && name != t.ClientName() {
			continue
		}
		limits := s.Limits(im.Configs(event.ResourceTopic, t.Name))
		if !limits.Deleted {
			limits.RetentionMs = -1
		}
		d := event.DeletedTopic{
			Name: t.ClientName(), ID: t.ID, DeletedMs: t.DeletedMs, PurgeMs: s.PurgeTime(t),
			RetentionMs: limits.RetentionMs,
		}
		for p := range t.Partitions() {
			d.Partitions = append(d.Partitions,
				event.DeletedPartition{Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, ELR: p.ELR})
		}
		out = append(out, d)
	}
	return out
}

func (e *Edit) renameTopic(r *TopicNameRecord) error {
	old := e.im.StoredTopic(r.Topic)
	if old == nil || r.DeletedMs < 0 || BadTopicName(r.Name) != "" {
		return fmt.Errorf("topic ID %s does not exist, or its name %q or deletion time %d is invalid", r.Topic, r.Name,
			r.DeletedMs)
	}
	t := *old
	t.Name, t.firstName, t.DeletedMs = r.Name, r.FirstName, r.DeletedMs
	t.autoCreated = false
	t.Deleter = r.Deleter
	if t.IsDeleted() {
		t.Name = TrashName(r.Name, t.ID)
	} else if other := e.im.TopicNamed(t.Name); other != nil && other.ID != t.ID {
		return fmt.Errorf("topic %q already exists", t.Name)
	}

	configs := e.im.Configs(event.ResourceTopic, old.Name)
	e.releaseName(old)
	if !t.IsDeleted() {
		e.im.normalized.put(e.token, normalizeName(t.Name), t.Name)
	}
	if len(configs) > 0 {
		e.im.configs.put(e.token, resource{event.ResourceTopic, t.Name}, configs)
	}
	e.putTopic(&t)
	e.touch(&t)
	return nil
}

func (*TopicNameRecord) apiKey() int16  { return keyTopicName }
func (*TopicNameRecord) version() int16 { return 0 }

func (t *TopicNameRecord) encode(w *wire.Writer, _ int16) {
	w.UUID(t.Topic)
	w.CompactString(t.Name)
	w.CompactString(t.FirstName)
	w.Int64(t.DeletedMs)
	var tags []wire.Tag
	if t.Deleter != 0 {
		tags = append(tags, wire.Tag{Number: tagDeleter, Data: binary.BigEndian.AppendUint64(nil, t.Deleter)})
	}
	w.Tags(tags...)
}

func (t *TopicNameRecord) decode(r *wire.Reader, _ int16) {
	t.Topic, t.Name, t.FirstName, t.DeletedMs = r.UUID(), r.CompactString(), r.CompactString(), r.Int64()
	for tag, field := range r.Tags() {
		if tag == tagDeleter {
			t.Deleter = uint64(field.Int64())
		}
	}
}
