package router

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// page builds one DescribeTopicPartitions response, in topic name order.
type page struct {
	reply     *event.DescribeTopicPartitionsReply
	from      event.TopicCursor
	remaining int32 // partitions that still fit
}

// describeTopicPartitions describes up to req.Limit partitions, starting at the cursor.
func (rt *Router) describeTopicPartitions(
	req *event.DescribeTopicPartitions, out *event.Buf,
) *event.DescribeTopicPartitionsReply {
	p := &page{reply: &event.DescribeTopicPartitionsReply{}, from: req.From, remaining: max(req.Limit, 1)}
	if req.All {
		for t := range rt.image.Topics() {
			if t.Name >= p.from.Name && !p.add(rt.image, t) {
				break
			}
		}
	}
	for _, name := range req.Names {
		if name < p.from.Name {
			continue
		}
		if t, code := rt.topic(name, event.UUID{}); code == event.CodeNone {
			if !p.add(rt.image, t) {
				break
			}
		} else if !p.addError(name, code) {
			break
		}
	}
	out.Touch(int(max(req.Limit, 1) - p.remaining))
	return p.reply
}

// add adds as many partitions of t as fit and reports whether all of them did.
func (p *page) add(im *metadata.Image, t *metadata.Topic) bool {
	if p.full(t.Name) {
		return false
	}
	first := int32(0)
	if t.Name == p.from.Name {
		first = min(p.from.Partition, t.Count())
	}
	end := first + min(t.Count()-first, p.remaining)
	r := event.MetadataTopicReply{
		Name: t.Name, ID: t.ID, Internal: metadata.InternalTopic(t.Name),
		Partitions: make([]event.MetadataPartition, 0, end-first),
	}
	for n := first; n < end; n++ {
		r.Partitions = append(r.Partitions, describePartition(im, t, t.Partition(n)))
	}
	p.reply.Topics = append(p.reply.Topics, r)
	p.remaining -= end - first
	if end < t.Count() {
		p.reply.Next = &event.TopicCursor{Name: t.Name, Partition: end}
		return false
	}
	return true
}

// addError adds an entry for an unknown topic and reports whether it fit.
func (p *page) addError(name string, code event.Code) bool {
	if p.full(name) {
		return false
	}
	if metadata.BadTopicName(name) != "" {
		code = event.CodeInvalidTopic
	}
	p.reply.Topics = append(p.reply.Topics, event.MetadataTopicReply{Code: code, Name: name})
	return true
}

// full reports whether the page is full and, if so, points the next cursor at the named topic.
func (p *page) full(name string) bool {
	if p.remaining == 0 {
		p.reply.Next = &event.TopicCursor{Name: name}
	}
	return p.remaining == 0
}
