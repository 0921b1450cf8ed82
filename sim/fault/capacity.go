package fault

import "github.com/highwater-log/highwater/core/event"

// Capacity gives all nodes of a run the same finite hardware; see package resource. Rates are per second, and 0 means
// no limit. The times add to those of Header.Net, Header.PeerNet and Header.Disk.
type Capacity struct {
	LinkRate       int64      `json:"link_rate,omitempty"` // bytes in each direction
	Queue          event.Time `json:"queue_ns,omitempty"`  // the delay of a full link
	DiskRate       int64      `json:"disk_rate,omitempty"` // bytes
	DiskOperations int64      `json:"disk_operations,omitempty"`
	StepTime       event.Time `json:"step_ns,omitempty"` // for each unit of a step's cost
	// Delays has an entry for each of the first nodes. The one-way delay between two nodes is the larger of theirs.
	Delays []event.Time `json:"delays_ns,omitempty"`
}

// Delay returns the one-way delay between two nodes.
func (c *Capacity) Delay(from, to int) (delay event.Time) {
	for node, d := range c.Delays {
		if node == from || node == to {
			delay = max(delay, d)
		}
	}
	return delay
}
