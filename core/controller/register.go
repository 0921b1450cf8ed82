package controller

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// bootstrap is what a fresh metadata log begins with. That it says how many replicas must be in sync has everybody count the same.
func (c *Controller) bootstrap() []metadata.Record {
	records := []metadata.Record{&metadata.FeatureLevelRecord{Name: metadata.VersionFeature, Level: metadata.MaxVersion}}
	if c.cfg.MinISR > 0 {
		records = append(records, &metadata.ConfigRecord{Type: event.ResourceBroker, Key: "min.insync.replicas", Value: strconv.Itoa(c.cfg.MinISR)})
	}
	return records
}

// Register decides the registration of a broker's new incarnation. Its epoch is the offset of its record. The broker keeps its places among those
// who are in sync and who are eligible, as its directory proved that nothing was lost, and every partition that it leads, or that it can lead because
// nobody else does, gets a new leader epoch (C-3). Asked again for the same incarnation, it decides what is missing of that, if anything is.
func (c *Controller) Register(im *metadata.Image, r *event.RegisterBroker) ([]metadata.Record, *event.RegisterBrokerReply) {
	old := im.Broker(r.Broker)
	if old != nil && old.Incarnation != r.Incarnation && !old.Fenced && !sameHome(old, r) {
		return nil, &event.RegisterBrokerReply{Code: event.CodeDuplicateBrokerRegistration, Epoch: -1, Reason: fmt.Sprintf(
			"a broker %d with another data directory is up. Give this one a node.id of its own, or stop the other", r.Broker)}
	}
	if old != nil && old.Incarnation != r.Incarnation && r.Previous < old.Epoch {
		return nil, &event.RegisterBrokerReply{Code: event.CodeStaleBrokerEpoch, Epoch: -1, Reason: fmt.Sprintf(
			"broker %d was registered in epoch %d since", r.Broker, old.Epoch)} // the request was long on its way: who sent it may be dead, and another one live
	}
	var records []metadata.Record
	if im.FeatureLevel(metadata.VersionFeature) == 0 {
		records = c.bootstrap()
	}
	fresh := old == nil || old.Incarnation != r.Incarnation
	lostData := fresh && old != nil && !sameHome(old, r)
	if mutant.Enabled(mutant.WipedLeads) {
		lostData = false
	}
	if lostData {
		records = append(records, expel(im, r.Broker)...) // before the registration, which forgets whose directory that was
	}
	epoch := im.Offset() + 1 + int64(len(records))
	if fresh {
		records = append(records, &metadata.RegisterBrokerRecord{
			Broker: r.Broker, Incarnation: r.Incarnation, Epoch: epoch, Endpoints: r.Endpoints, Features: r.Features, Rack: r.Rack,
			Directories: r.Directories,
		})
	} else {
		epoch = old.Epoch
	}
	return append(records, welcome(Draft(im, records), r.Broker)...), &event.RegisterBrokerReply{Epoch: epoch}
}

// welcome gives a broker that is up again what it may lead and nobody else does, and new epochs for what it led before it registered.
func welcome(im *metadata.Image, n event.NodeID) (records []metadata.Record) {
	b, least, candidates := im.Broker(n), im.MinISR(), []event.NodeID{n}
	for t := range im.Topics() {
		for p := range t.Partitions() {
			switch {
			case !up(im.Broker(p.Leader)): // also one who was fenced just before another controller took over
				s := stand(least, t, p)
				s.elect(im, candidates)
				records = s.settle(records)
			case p.Leader == n && p.LeaderBrokerEpoch != b.Epoch:
				if mutant.Enabled(mutant.StandingEpochKept) {
					continue
				}
				s := stand(least, t, p)
				s.renewed = true
				records = s.settle(records)
			}
		}
	}
	return records
}

// expel takes a broker off wherever it counts for one who has a partition: its records are lost with its directory. Where it was the last one, nobody
// leads from now on: what was acknowledged is gone, and that is not passed over (WAL8).
func expel(im *metadata.Image, n event.NodeID) (records []metadata.Record) {
	least := im.MinISR()
	for t := range im.Topics() {
		for p := range t.Partitions() {
			if !slices.Contains(p.ISR, n) && !slices.Contains(p.ELR, n) {
				continue
			}
			s := stand(least, t, p)
			if s.lose(n); p.Leader == n || p.Leader == metadata.NoLeader {
				s.elect(im, p.Replicas)
			}
			records = s.settle(records)
		}
	}
	return records
}

// sameHome reports whether r comes from the data directory that b was registered with: then b has ended, for a directory has one broker.
func sameHome(b *metadata.Broker, r *event.RegisterBroker) bool {
	return len(b.Directories) > 0 && len(r.Directories) > 0 && b.Directories[0] == r.Directories[0]
}
