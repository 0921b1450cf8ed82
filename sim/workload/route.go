package workload

import "github.com/highwater-log/highwater/core/event"

const noLeader = -1

// refreshInterval is how often to refresh metadata while a leader is unreachable, in case leadership has moved.
const refreshInterval = 100 * event.Millisecond

// leader returns a partition's leader according to the cached metadata, or noLeader.
func (c *Client) leader(t *topic, partition int32) int {
	switch {
	case len(c.conns) == 1:
		return 0
	case int(partition) >= len(t.leaders):
		return noLeader
	}
	return t.leaders[partition]
}

// connectLeader reports whether a partition's leader is connected. If not, it requests a dial and sets retryAt.
func (md *metadata) connectLeader(c *Client, m Moment, t *topic, partition int32) bool {
	if c.ensureConnected(c.leader(t, partition)) {
		return true
	}
	md.retryAt = c.retryTime(m)
	if m.Now >= md.refreshAt+refreshInterval {
		md.stale = true
	}
	return false
}
