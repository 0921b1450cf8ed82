package fault

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
)

// Outage is the fault of the liveness phase: a minority of the brokers stays broken, and clients must still progress.
type Outage struct {
	Kind   string `json:"kind"`
	Victim string `json:"victim"` // the role of the first broken broker
	// Brokers is the number of broken brokers. Fewer are broken if the others would not be a majority.
	Brokers int `json:"brokers"`
	// Refuse makes blocked connections fail at once instead of timing out.
	Refuse bool `json:"refuse,omitempty"`
	// For is the least duration. The outage also lasts until every operation has succeeded three times.
	For event.Time `json:"for_ns,omitempty"`
	// Share adds canaries that consume in share groups.
	Share bool `json:"share,omitempty"`
}

// The values of Outage.Kind. Clients can reach every broker that runs.
const (
	OutageDown     = "down"      // killed, or without power
	OutagePaused   = "paused"    // the process is suspended
	OutageIsolated = "isolated"  // no traffic to or from other brokers
	OutageInbound  = "inbound"   // no broker can connect to it
	OutageOutbound = "outbound"  // it can connect to no broker
	OutageLink     = "link"      // it cannot connect to one other broker, nor perhaps that one to it
	OutageHungDisk = "hung-disk" // no disk operation completes
)

// The values of Outage.Victim.
const (
	VictimController       = "controller"
	VictimGroupCoordinator = "group-coordinator"
	VictimTxnCoordinator   = "transaction-coordinator"
	VictimAny              = "any"
)

var (
	outageKinds = []string{
		OutageDown, OutagePaused, OutageIsolated, OutageInbound, OutageOutbound, OutageLink, OutageHungDisk,
	}
	victims = []string{VictimController, VictimGroupCoordinator, VictimTxnCoordinator, VictimAny}
)

// DrawOutage gives a liveness phase to half of the runs that have replicated topics and at least three brokers.
func DrawOutage(h *Header) {
	s := KnobOutage.Rand(h.Seed).Seq()
	if h.BrokerCount() < 3 || !h.Replicated() || s.OneIn(2) {
		return
	}
	h.Outage = &Outage{
		Kind:    Pick(s, outageKinds...),
		Victim:  Pick(s, VictimController, Pick(s, victims...)),
		Brokers: s.Between(1, (h.BrokerCount()-1)/2),
		Refuse:  s.OneIn(2),
		For:     3 * event.Second, // longer than it takes to fence or demote a broker
	}
	if h.Erratic != nil {
		h.Erratic.IDExpirationMs = 0 // the transactional ID of a canary must outlast its retries
	}
	if s.OneIn(8) && h.BrokerCount() == 3 { // long enough for a demotion to expire, and for a leader rebalance
		h.Outage.For = 20 * event.Second
	}
	mayLackMemory := h.Share != nil && h.Share.Memory > 0 // a canary's session could be refused
	h.Outage.Share = !mayLackMemory && (h.Outage.Kind == OutageLink || s.OneIn(4))
	if h.Outage.Share && h.Erratic != nil { // A trash sets Erratic without any member that has needed this so far.
		fitGroupSession(h)
	}
}

// validate accepts a nil outage.
func (o *Outage) validate(h *Header) error {
	if o == nil {
		return nil
	}
	return cmp.Or(
		oneOf("outage kind", o.Kind, outageKinds),
		oneOf("outage victim", o.Victim, victims),
		within("outage brokers", 1, h.BrokerCount(), o.Brokers),
		within("outage for_ns", 0, 60*event.Second, o.For),
	)
}
