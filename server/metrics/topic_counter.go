package metrics

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/record"
)

// TopicCounter counts a run of one connection's responses. Consecutive partitions usually belong to one topic, so it
// looks that up once, and touches the shared counters once. It is not safe for concurrent use.
type TopicCounter struct {
	topics *Topics
	image  *metadata.Image // nil if nothing is counted

	name   string // with id, how the last request has identified the current topic
	id     event.UUID
	counts topicCounts
}

// Counter returns a TopicCounter for the topics of im, which may be nil. The caller must call Flush.
func (t *Topics) Counter(im *metadata.Image) TopicCounter {
	if t.Limit == 0 {
		return TopicCounter{}
	}
	return TopicCounter{topics: t, image: im}
}

// Count counts the response to a Produce, Fetch or ShareFetch request, and ignores others. The batches of a Produce
// request must still be valid.
func (c *TopicCounter) Count(request, reply event.Body) {
	if c.image == nil {
		return
	}
	switch reply := reply.(type) {
	case *event.ProduceReply:
		if request, ok := request.(*event.Produce); ok {
			c.countProduce(request, reply)
		}
	case *event.FetchReply:
		named := reply.Named
		if request, ok := request.(*event.Fetch); ok && named == nil {
			named = request.Partitions
		}
		for i := range min(len(named), len(reply.Partitions)) {
			c.countFetch(named[i].Name, named[i].ID, reply.Partitions[i].Code, reply.Partitions[i].Records)
		}
	case *event.ShareFetchReply:
		for i := range reply.Partitions {
			p := &reply.Partitions[i]
			c.countFetch("", p.TP.Topic, p.Code, p.Records)
		}
	}
}

func (c *TopicCounter) countProduce(request *event.Produce, reply *event.ProduceReply) {
	for i := range reply.Partitions {
		p := &request.Partitions[i]
		c.selectTopic(p.Name, p.ID)
		if reply.Partitions[i].Code != event.CodeNone {
			c.counts[produceErrors]++
			continue
		}
		c.counts[producedBytes] += uint64(len(p.Batch))
		c.counts[producedRecords] += uint64(record.Batch(p.Batch).Count())
	}
}

func (c *TopicCounter) countFetch(name string, id event.UUID, code event.Code, records [][]byte) {
	if code == event.CodeNone && len(records) == 0 {
		return
	}
	c.selectTopic(name, id)
	if code != event.CodeNone {
		c.counts[fetchErrors]++
	}
	for _, piece := range records {
		c.counts[topicFetchedBytes] += uint64(len(piece))
	}
}

func (c *TopicCounter) selectTopic(name string, id event.UUID) {
	if id != c.id || name != c.name {
		c.Flush()
		c.name, c.id = name, id
	}
}

// Flush publishes the counts. It drops those of a topic that does not exist, so clients cannot invent label values.
func (c *TopicCounter) Flush() {
	if c.counts == (topicCounts{}) {
		return
	}
	var topic *metadata.Topic
	if c.id.IsZero() {
		topic = c.image.TopicNamed(c.name)
	} else {
		topic = c.image.Topic(c.id)
	}
	if topic != nil {
		u := c.topics.of(topic.ID)
		for i, n := range c.counts {
			if n > 0 {
				u.pending[i].Add(n)
			}
		}
	}
	c.counts = topicCounts{}
}
