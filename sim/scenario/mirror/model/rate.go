package model

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
)

// rateChecker measures the bytes that one broker fetches from the sources of its mirrors (mirror-rate).
type rateChecker struct {
	*checker
	image   *metadata.Image // of the mirror manager
	meters  map[string]*meter
	pending map[uint64]*transfer // by the sequence number of the request
}

// meter has the fetches for one mirror since its revision or the broker's share last changed.
type meter struct {
	revision  int64
	share     int64 // bytes per second
	transfers []*transfer
}

// transfer is one fetch.
type transfer struct {
	sentAt event.Time
	bytes  int64 // 0 until the response arrives
}

func newRateChecker(c *checker) rateChecker {
	return rateChecker{checker: c, meters: map[string]*meter{}, pending: map[uint64]*transfer{}}
}

// stepped observes a step of the mirror manager.
func (c *rateChecker) stepped(ev *event.Event, effects []event.Effect) {
	switch body := ev.Body.(type) {
	case *event.ImageUpdate:
		c.image = body.Image.(*metadata.Image)
	case *event.MirrorResult:
		t := c.pending[ev.RequestID.Seq]
		delete(c.pending, ev.RequestID.Seq)
		if reply, ok := body.Reply.(*event.FetchReply); ok && t != nil {
			for i := range reply.Partitions {
				t.bytes += int64(reply.Partitions[i].Bytes())
			}
		}
	}
	for i := range effects {
		if call, ok := effects[i].Body.(*event.MirrorCall); ok {
			if req, ok := call.Request.(*event.Fetch); ok {
				t := &transfer{sentAt: ev.Now}
				c.pending[effects[i].RequestID.Seq] = t
				c.checkFetch(call.Mirror, req, t)
			}
		}
	}
}

func (c *rateChecker) checkFetch(name string, req *event.Fetch, t *transfer) {
	def := definitionOf(c.image, name)
	c.cl.Count(property.MirrorRate)
	if def.paused() || def.promoted() || !def.exists() {
		c.failf(property.MirrorRate, "mirror %s fetches in the state %q", name, def.state)
	}
	rate := def.number(metadata.MirrorRate, 0)
	if rate == 0 {
		return
	}
	m, share := c.meters[name], c.shareOf(rate, def.topics(c.image))
	if m == nil || m.revision != def.revision || m.share != share {
		m = &meter{revision: def.revision, share: share}
		c.meters[name] = m
	}
	if int64(req.MaxBytes) > share {
		c.failf(property.MirrorRate, "mirror %s asks for %d bytes at once, but the broker's share is %d per second",
			name, req.MaxBytes, share)
	}
	if bytes, span := m.findExcess(t.sentAt); bytes > 0 {
		c.failf(property.MirrorRate, "mirror %s fetches again after %d bytes in %d ms, but the broker's share is %d "+
			"per second", name, bytes, span/event.Millisecond, share)
	}
	m.transfers = append(m.transfers, t)
}

// shareOf returns the broker's part of a rate, in proportion to the partitions of topics that it leads. It rounds up.
func (c *rateChecker) shareOf(rate int64, topics []*metadata.Topic) int64 {
	var led, total int64
	for _, t := range topics {
		for p := range t.Partitions() {
			total++
			if int(p.Leader) == c.node {
				led++
			}
		}
	}
	return (rate*led + total - 1) / max(total, 1)
}

// findExcess returns the bytes and length of a period up to now in which the broker has received too much, or zeros.
// The limit is in bytes per second, so the broker may be one second ahead. A source returns a whole batch of any size,
// so an excess is a violation only if the broker asks for more.
func (m *meter) findExcess(now event.Time) (bytes int64, span event.Time) {
	for i := len(m.transfers) - 1; i >= 0; i-- {
		bytes += m.transfers[i].bytes
		span = now - m.transfers[i].sentAt
		if event.Time(bytes)*event.Second/event.Time(max(m.share, 1)) > span+event.Second {
			return bytes, span
		}
	}
	return 0, 0
}
