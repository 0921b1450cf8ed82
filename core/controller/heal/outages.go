package heal

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
)

// Outages measures for how long each broker has been fenced, or has had an offline disk, and counts its pauses.
// Every broker keeps one, so the measurements survive a controller failover. The zero value is ready for use.
type Outages struct {
	list []outage
	at   event.Time // of the last observation
	// pauses lists the latest pauses of each broker, oldest first. Copies of an Outages share it, so it is immutable.
	pauses []pause
	// comebacks has the latest return of each broker that is up. It is immutable too.
	comebacks []comeback
}

// comeback is the end of an outage.
type comeback struct {
	node   event.NodeID
	at     event.Time
	lasted event.Time
}

type outage struct {
	node    event.NodeID
	epoch   int64 // a new registration ends the outage
	fenced  bool
	offline int // number of offline stores
	lasted  event.Time
}

// maxObservationGap is the most that one observation adds to an outage. A longer gap means that this broker was paused
// or its clock jumped, and says nothing about the other.
const maxObservationGap = 2 * event.LoadInterval

// Observe extends the outages that continue in im, and forgets the others. Time counts only if im is current.
func (o *Outages) Observe(now event.Time, im *metadata.Image, current bool) {
	elapsed := min(now-o.at, maxObservationGap)
	if !current {
		elapsed = 0
	}
	o.noteComebacks(now, im)
	var list []outage
	for b := range im.Brokers() {
		if !b.Fenced && len(b.Offline) == 0 {
			continue
		}
		next := outage{node: b.Node, epoch: b.Epoch, fenced: b.Fenced, offline: len(b.Offline)}
		if old := o.find(b.Node); old != nil && old.continuesIn(b) {
			next.lasted = old.lasted + elapsed
		}
		list = append(list, next)
	}
	o.list, o.at = list, now
}

// noteComebacks records the outages that have ended in im, and forgets the returns of brokers that are down or gone.
func (o *Outages) noteComebacks(now event.Time, im *metadata.Image) {
	var comebacks []comeback
	for b := range im.Brokers() {
		earlier := slices.IndexFunc(o.comebacks, func(c comeback) bool { return c.node == b.Node })
		switch ended := o.find(b.Node); {
		case b.Fenced || len(b.Offline) > 0:
		case ended != nil:
			comebacks = append(comebacks, comeback{node: b.Node, at: now, lasted: ended.lasted})
		case earlier >= 0:
			comebacks = append(comebacks, o.comebacks[earlier])
		}
	}
	o.comebacks = comebacks
}

// continuesIn reports whether b is down in the same way. If more of it is down, the outage starts over.
func (o *outage) continuesIn(b *metadata.Broker) bool {
	return o.epoch == b.Epoch && o.fenced == b.Fenced && o.offline == len(b.Offline)
}

func (o *Outages) find(n event.NodeID) *outage {
	if i := slices.IndexFunc(o.list, func(x outage) bool { return x.node == n }); i >= 0 {
		return &o.list[i]
	}
	return nil
}

// of returns for how long b has been in its present outage, or 0.
func (o *Outages) of(b *metadata.Broker) event.Time {
	if x := o.find(b.Node); x != nil && x.continuesIn(b) {
		return x.lasted
	}
	return 0
}
