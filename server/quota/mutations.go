package quota

import (
	"cmp"
	"math"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// admitMutations charges the partitions that body may create or delete. Charging in advance keeps a client from
// avoiding the quota by pipelining or disconnecting.
func (r *Request) admitMutations(now event.Time, im *metadata.Image, version int16, body event.Body) {
	q, l := r.limits.mutations, r.client.limiter
	if q.rate == 0 {
		return
	}
	counts, strictSince := r.client.countMutations(im, body)
	if sum(counts) == 0 {
		return
	}
	if r.charge(now, q, 0, maxThrottle) && version >= strictSince {
		if req, ok := body.(*event.Metadata); ok {
			req.AllowAutoCreate = false
			return
		}
		r.Rejection = body.(event.Rejectable).ErrorReply(event.Failure{
			Code:   event.CodeThrottlingQuotaExceeded,
			Reason: "The client is over its " + event.QuotaMutations + ": retry after the throttle time.",
		})
		return
	}
	// No debt may be forgiven yet, or the refund for a huge, invalid request would cancel earlier charges.
	r.mutations = counts
	l.charge(now, q, sum(counts), math.MaxInt64)
}

// countMutations returns the partitions that each topic of a request would gain or lose, and the first API version
// that can be rejected. Clients can observe the charge, so it does not depend on topics that are hidden from them.
func (c *Client) countMutations(im *metadata.Image, body event.Body) (counts []float64, strictSince int16) {
	const maxCharge = 10_000 // for one topic
	defaultPartitions := c.limiter.defaultPartitions
	sees := func(name string) bool { return c.SeesTopic == nil || c.SeesTopic(im, name) }
	add := func(partitions int32, effective bool) {
		if !effective {
			partitions = 0
		}
		counts = append(counts, float64(min(max(partitions, 0), maxCharge)))
	}
	size := func(t *metadata.Topic) int32 {
		if t == nil || !sees(t.Name) {
			return 0
		}
		return t.Count()
	}
	switch req := body.(type) {
	case *event.CreateTopics:
		for _, t := range req.Topics {
			add(cmp.Or(int32(len(t.Assignment)), max(t.Partitions, 0), defaultPartitions), !req.ValidateOnly)
		}
		return counts, 6
	case *event.CreateMirrorTopic:
		add(cmp.Or(max(req.Partitions, 0), defaultPartitions), true)
	case *event.CreatePartitions:
		for _, t := range req.Topics {
			add(max(t.Count, 0)-size(im.TopicNamed(t.Name)), !req.ValidateOnly)
		}
		return counts, 3
	case *event.DeleteTopics:
		for _, t := range req.Topics { // at least 1, so that a rejection does not reveal which topics exist
			add(max(1, size(cmp.Or(im.Topic(t.ID), im.TopicNamed(t.Name)))), true)
		}
		return counts, 5
	case *event.Metadata:
		for _, t := range req.Topics {
			add(defaultPartitions, req.AllowAutoCreate && t.ID.IsZero() && im.TopicNamed(t.Name) == nil && sees(t.Name))
		}
	}
	return counts, 0
}

// settleMutations refunds the topics that certainly failed, and throttles the client for the rest.
func (r *Request) settleMutations(now event.Time, reply event.Body) {
	if r.mutations == nil {
		return
	}
	refund := 0.0
	for i, n := range r.mutations {
		var code event.Code
		switch reply := reply.(type) {
		case *event.CreateTopicsReply:
			code = reply.Topics[i].Code
		case *event.AdminReply:
			code = reply.Code
		case *event.CreatePartitionsReply:
			code = reply.Topics[i].Code
		case *event.DeleteTopicsReply:
			code = reply.Topics[i].Code
		case *event.MetadataReply:
			code = reply.Topics[i].Code
		}
		if code != event.CodeNone && code != event.CodeRequestTimedOut && code != event.CodeLeaderNotAvailable {
			refund += n
		}
	}
	r.charge(now, r.limits.mutations, -refund, maxThrottle)
}

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}
