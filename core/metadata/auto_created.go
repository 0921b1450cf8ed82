package metadata

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/wire"
)

// keyAutoCreated is the API key of AutoCreatedRecord, far above Kafka's.
const keyAutoCreated = 10_021

// AutoCreatedRecord marks a topic that the cluster has created on demand. A TopicNameRecord removes the
// mark, and only a recovery that replaces the topic sets it again in the trash.
type AutoCreatedRecord struct {
	Topic event.UUID
}

// IsAutoCreated reports whether the cluster has created t on demand, and no operator has since deleted it, fenced it
// or made it a copy. Such a topic is in the trash only if a recovery has replaced it.
func (t *Topic) IsAutoCreated() bool { return t.autoCreated && t.origin == nil && t.fence == nil }

// DescribeAutoCreated describes t, for which IsAutoCreated must be true.
func (t *Topic) DescribeAutoCreated() event.AutoCreatedTopic {
	d := event.AutoCreatedTopic{Name: t.ClientName(), ID: t.ID, Replaced: t.IsDeleted()}
	for p := range t.Partitions() {
		d.Partitions = append(d.Partitions, event.AutoCreatedPartition{Leader: p.Leader, LeaderEpoch: p.LeaderEpoch})
	}
	return d
}

// AutoCreatedTopics describes the automatically created topics with the given name, or all if it is empty.
func (im *Image) AutoCreatedTopics(name string) (topics []event.AutoCreatedTopic) {
	for t := range im.StoredTopics() {
		if t.IsAutoCreated() && (name == "" || name == t.ClientName()) {
			topics = append(topics, t.DescribeAutoCreated())
		}
	}
	return topics
}

func (e *Edit) markAutoCreated(r *AutoCreatedRecord) error {
	old := e.im.StoredTopic(r.Topic)
	if old == nil {
		return fmt.Errorf("the automatically created topic ID %s does not exist", r.Topic)
	}
	t := *old
	t.autoCreated = true
	e.putTopic(&t)
	return nil
}

func (*AutoCreatedRecord) apiKey() int16  { return keyAutoCreated }
func (*AutoCreatedRecord) version() int16 { return 0 }

func (a *AutoCreatedRecord) encode(w *wire.Writer, _ int16) {
	w.UUID(a.Topic)
	w.Tags()
}

func (a *AutoCreatedRecord) decode(r *wire.Reader, _ int16) {
	a.Topic = r.UUID()
	r.SkipTags()
}
