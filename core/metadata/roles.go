package metadata

import "github.com/highwater-log/highwater/core/event"

// ControllerOnly reports whether b runs with process.roles=controller. Such a node registers no client listener, and
// hosts no partitions.
func (b *Broker) ControllerOnly() bool {
	return len(b.Endpoints) == 1 && b.Endpoints[0].Name == event.PeerListener
}

// DataBrokerCount counts the registered brokers that can host partitions.
func (im *Image) DataBrokerCount() (n int) {
	for b := range im.Brokers() {
		if !b.ControllerOnly() {
			n++
		}
	}
	return n
}
