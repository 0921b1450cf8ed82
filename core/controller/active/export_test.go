package active

import "github.com/highwater-log/highwater/core/event"

// Sessions returns the brokers that have a session.
func (c *Controller) Sessions() (nodes []event.NodeID) {
	for _, s := range c.epoch.sessions {
		nodes = append(nodes, s.node)
	}
	return nodes
}
