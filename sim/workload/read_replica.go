package workload

import "github.com/twmb/franz-go/pkg/kmsg"

// source returns the broker to fetch a partition from: the preferred read replica (KIP-392), or else the leader.
func (r *consumer) source(c *Client, s partitionRef) int {
	if at := r.sources[s]; at != 0 {
		return at - 1
	}
	return c.leader(&c.topics[s.topic], s.partition)
}

// connectSource reports whether the partition's source is connected. If the read replica is unreachable, it falls
// back to the leader, which may suggest another.
func (r *consumer) connectSource(c *Client, m Moment, s partitionRef) bool {
	if r.sources[s] != 0 {
		at := r.source(c, s)
		if lost := c.conns[at].state == connDown && c.conns[at].redialAt > 0; c.ensureConnected(at) || !lost {
			r.retryAt = c.retryTime(m)
			return c.conns[at].state == connUp
		}
		delete(r.sources, s)
	}
	return r.connectLeader(c, m, &c.topics[s.topic], s.partition)
}

// followRedirect switches to the preferred read replica and repeats the operation there, at most once.
func (r *consumer) followRedirect(c *Client, s partitionRef, part *kmsg.FetchResponseTopicPartition) {
	to := int(part.PreferredReadReplica)
	if to >= len(c.conns) || c.spec.Rack == "" {
		c.fail("Fetch response has an invalid preferred read replica: the broker does not exist or the consumer has " +
			"no rack")
		return
	}
	delete(r.sources, s)
	if to != c.leader(&c.topics[s.topic], s.partition) {
		r.sources[s] = to + 1
	}
	if !r.redirected && c.next == c.begun { // Another partition of the response may have repeated it already.
		r.redirected = true
		c.repeat()
	}
}
