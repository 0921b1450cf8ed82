package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/mutant"
)

// bootstrapRecords returns the records that precede broker n's registration in a new metadata log, or in that of a
// single broker that n joins. Recording min.insync.replicas there makes all brokers use the same value.
func (c *Controller) bootstrapRecords(im *metadata.Image, n event.NodeID) (records []metadata.Record) {
	const key = "min.insync.replicas"
	if im.FeatureLevel(metadata.VersionFeature) == 0 {
		records = append(records, &metadata.FeatureLevelRecord{
			Name: metadata.VersionFeature, Level: metadata.MaxVersion,
		})
	}
	if im.CredentialCount() == 0 && len(c.cfg.FirstUser) > 0 {
		records = append(records, withDecoyKey(c.cfg.FirstUser, c.decoyKey(im))...)
	}
	defaults := im.Configs(event.ResourceBroker, "")
	stored := slices.ContainsFunc(defaults, func(e event.ConfigEntry) bool { return e.Key == key })
	if c.cfg.MinISR > 0 && !stored && im.Broker(n) == nil && len(slices.Collect(im.Brokers())) <= 1 {
		records = append(records, &metadata.ConfigRecord{
			Type: event.ResourceBroker, Key: key, Value: strconv.Itoa(c.cfg.MinISR),
		})
	}
	return records
}

// Register registers a broker incarnation; the broker epoch is the offset of the record. A broker with the same
// directory keeps its ISR and ELR memberships, unless that was rolled back. Every partition that it leads or takes over
// gets a new leader epoch (C-3). A retry by the same incarnation returns only the records still missing.
//
// If the registered broker is not fenced and shares a store with r, the caller must know that its process has exited.
func (c *Controller) Register(
	im *metadata.Image, r *event.RegisterBroker,
) ([]metadata.Record, *event.RegisterBrokerReply) {
	old := im.Broker(r.Broker)
	if old != nil && old.Incarnation != r.Incarnation && !old.Fenced && !SharesStore(old, r) {
		return nil, RefuseDuplicate(old, r)
	}
	if old != nil && old.Incarnation != r.Incarnation && r.Previous < old.Epoch {
		// A delayed request from an earlier process must not replace the current registration.
		return nil, &event.RegisterBrokerReply{Code: event.CodeStaleBrokerEpoch, Epoch: -1, Reason: fmt.Sprintf(
			"stale registration: broker %d has since registered with epoch %d", r.Broker, old.Epoch)}
	}
	supported := event.SupportedLevel(r.Features)
	if supported < im.Level() {
		return nil, &event.RegisterBrokerReply{Code: event.CodeUnsupportedVersion, Epoch: -1, Reason: fmt.Sprintf(
			"the cluster is finalized at %s %d, but broker %d supports only %d. Start it with the newer release",
			event.LevelFeature, im.Level(), r.Broker, supported)}
	}
	if reason := cmp.Or(checkRoles(im, r), checkLayout(r)); reason != "" {
		return nil, &event.RegisterBrokerReply{Code: event.CodeInvalidRequest, Epoch: -1, Reason: reason}
	}
	records := c.bootstrapRecords(im, r.Broker)
	if im.FeatureLevel(metadata.VersionFeature) == 0 { // a new cluster
		records = append(records, metadata.LevelRecord(min(supported, event.MaxLevel)))
	}
	fresh := old == nil || old.Incarnation != r.Incarnation
	restarted := fresh && old != nil
	if mutant.Enabled(mutant.WipedLeads) {
		restarted = false
	}
	if restarted {
		lost := func(tp event.TP) bool { return r.RolledBack || lostReplica(im, old, r, tp) }
		records = append(records, removeFromISRAndELR(im, r.Broker, lost)...) // while the old stores are on record
	}
	epoch := im.Offset() + 1 + int64(len(records))
	if fresh {
		records = append(records, &metadata.RegisterBrokerRecord{
			Broker: r.Broker, Incarnation: r.Incarnation, Epoch: epoch, Endpoints: r.Endpoints, Features: r.Features,
			Rack: r.Rack, Directories: r.Directories, Offline: r.Offline, Layout: r.Layout,
		})
		level := im.Level()
		if mutant.Enabled(mutant.RecordBeforeFinalization) {
			level = supported
		}
		if level >= event.TestLevel {
			records = append(records, &metadata.TestRecord{})
		}
	} else {
		epoch = old.Epoch
	}
	if len(r.Offline) > 0 {
		records = append(records, deactivateBroker(Draft(im, records), r.Broker)...)
	}
	return append(records, activateBroker(Draft(im, records), r.Broker)...), &event.RegisterBrokerReply{Epoch: epoch}
}

// RefuseDuplicate returns the response to r, which comes from a second process with the ID of the running broker b.
func RefuseDuplicate(b *metadata.Broker, r *event.RegisterBroker) *event.RegisterBrokerReply {
	reply := &event.RegisterBrokerReply{Code: event.CodeDuplicateBrokerRegistration, Epoch: -1, Copy: SharesStore(b, r)}
	cause := "with another data directory. Give this broker a unique node.id, or stop the other"
	if reply.Copy {
		cause = "and one of the two data directories is a copy of the other. Empty neither until you know which: " +
			"see docs/operating/cluster.md"
	}
	reply.Reason = fmt.Sprintf("broker %d is already running at %s, %s", b.Node, b.PeerAddress(), cause)
	return reply
}

// removeFromISRAndELR handles the loss of broker n's data. If n was the last electable replica, the partition stays
// leaderless, so that the loss of acknowledged records is not hidden (WAL8).
func removeFromISRAndELR(im *metadata.Image, n event.NodeID, lost func(event.TP) bool) (records []metadata.Record) {
	minISR := im.MinISR()
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			if !slices.Contains(p.ISR, n) && !slices.Contains(p.ELR, n) || !lost(t.TP(p.Number)) {
				continue
			}
			s := newPartitionChange(minISR, t, p)
			s.removeLostReplica(n)
			if p.Leader == n || p.Leader == metadata.NoLeader {
				s.electLeader(im, p.Replicas)
			}
			records = s.appendIfChanged(records)
		}
	}
	return records
}

// sameDirectory reports whether r has b's metadata store.
func sameDirectory(b *metadata.Broker, r *event.RegisterBroker) bool {
	return len(b.Directories) > 0 && len(r.Directories) > 0 && b.Directories[0] == r.Directories[0]
}
