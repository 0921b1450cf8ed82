package world

import (
	"cmp"
	"fmt"
	"maps"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/tier"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/waiver"
)

// tierFeature configures tiered storage, and waits for it to converge. The object store itself is a device of the
// world, like the disks.
type tierFeature struct {
	featureDefaults
	idleAt  event.Time // first check of convergence, which follows the clients' last write
	checkAt event.Time // next check of convergence
	lag     string     // what the last check found
}

// configure applies the plan's limits. A broker that only recovers a disk gets no object store.
func (*tierFeature) configure(c *brokerSetup) {
	limits := c.header.Tier
	c.TierBytes = limits.Memory * int64(len(c.Shards))
	c.TierBlockBytes = limits.BlockBytes
	c.TierPageKeys = limits.PageKeys
	c.TierManifestBytes = limits.ManifestBytes
	if c.background {
		c.set(metadata.RemoteURL, "s3://simulated")
		c.setInt(metadata.RemoteInterval, limits.IntervalMs)
	}
}

// pending waits until tiered storage has nothing left to do, and checks that once per interval. It fails the run if
// the wait exceeds two full sweeps.
func (f *tierFeature) pending(w *World) string {
	if w.plan.Header.NoFinalRestart && w.now < w.healedAt+event.Second {
		return "brokers may still remember a failed read of the object store"
	}
	if w.now < f.checkAt {
		return f.lag
	}
	interval := event.Time(w.plan.Header.Tier.IntervalMs) * event.Millisecond
	f.lag = w.describeTierLag()
	f.idleAt = cmp.Or(f.idleAt, w.now)
	f.checkAt = w.now + interval
	if f.lag != "" && w.now > max(w.healthySince, f.idleAt)+300*interval+5*event.Second {
		w.Fail(property.TierConvergence, "tiered storage did not converge after faults ended: "+f.lag)
	}
	return f.lag
}

// describeTierLag describes an upload, deletion or purge that is still due, or returns "".
func (w *World) describeTierLag() string {
	im, s := w.Image(0), &w.store
	if im == nil {
		return ""
	} else if s.writes > 0 {
		return "requests to the object store are in flight"
	}
	damaged := w.waivers.Covers(waiver.Of(waiver.Damage))
	for id := range im.Purges() {
		if !damaged {
			return fmt.Sprintf("deleted topic %s is not purged", id)
		}
	}
	unclaimed := maps.Clone(s.objects)
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			tp := event.TP{Topic: t.ID, Partition: p.Number}
			excused := p.Leader == metadata.NoLeader || w.isDamaged(tp)
			if text := w.describeUploadLag(tp, p); text != "" && !excused {
				return fmt.Sprintf("%s-%d %s", t.Name, p.Number, text)
			}
			m, _ := tier.DecodeManifest(w.Object(tier.ManifestKey(tp, p.Tier.Manifest.ID))) // nil if there is none
			if w.plan.Header.Tier.Expires && !excused && m != nil {
				if text := w.describeRetentionLag(tp, p, m); text != "" {
					return fmt.Sprintf("%s-%d %s", t.Name, p.Number, text)
				}
			}
			maps.DeleteFunc(unclaimed, func(key string, _ object) bool {
				if !strings.HasPrefix(key, tier.PartitionPrefix(tp)) {
					return false
				}
				id, _ := tier.ParseKey(tp, key)
				return excused || m != nil && (id == p.Tier.Manifest.ID || m.HasSegment(id))
			})
		}
	}
	for _, key := range s.keys {
		// Nothing can find what a broker writes to a deleted topic after its last purge.
		topic, _, _ := strings.Cut(key, "/")
		at, purged := s.listed[topic+"/"]
		if o, found := unclaimed[key]; found && key != tier.OwnerKey && (!purged || o.written < at) && !damaged {
			return "object " + key + " is an orphan"
		}
	}
	return ""
}

func (w *World) describeUploadLag(tp event.TP, p *metadata.Partition) string {
	if p.Leader == metadata.NoLeader {
		return ""
	}
	held, ok := w.Replica(p.Leader, tp)
	if !ok {
		return "has no replica on its leader"
	}
	limits, l := &held.Replica.Assignment().Limits.Tier, held.Log
	stable := min(held.Producers().LastStable(held.Replica.HighWatermark()), l.Flushed())
	sealed := min(l.Segments()[l.Find(stable)].Base, stable)
	if limits.LagMs < 0 { // only what exceeds the local size limit is certainly due
		sealed = min(sealed, l.FirstRetained(log.Retention{Bytes: limits.LocalBytes, Ms: -1}, stable, 0))
	}
	switch {
	case p.Tier.Active != limits.Enabled:
		return "has not applied remote.storage.enable"
	case !p.Tier.Active || len(held.Damage) > 0:
	case p.Tier.End < sealed:
		return fmt.Sprintf("is uploaded up to offset %d, but sealed up to %d", p.Tier.End, sealed)
	case limits.LocalBytes == 0 && l.Start() < sealed:
		return fmt.Sprintf("keeps offset %d locally, although it is uploaded up to %d", l.Start(), p.Tier.End)
	}
	return ""
}

// describeRetentionLag describes records that the leader of p must delete, locally or from its manifest m, or returns
// "". It considers only the oldest segments, and only timestamps that are not in the leader's future.
func (w *World) describeRetentionLag(tp event.TP, p *metadata.Partition, m *tier.Manifest) string {
	held, ok := w.Replica(p.Leader, tp)
	if !ok || !p.Tier.Active || len(held.Damage) > 0 || held.Log.Start() > p.Tier.End {
		return ""
	}
	limits, wall := &held.Replica.Assignment().Limits, w.nodes[p.Leader].clock.wall(w.now, w.trueWallMs())
	isOlder := func(timestamp, ms int64) bool { return timestamp >= 0 && ms >= 0 && wall-timestamp > ms }
	if m.Start != p.Tier.Start {
		return fmt.Sprintf("starts at offset %d, but a restore from its manifest at %d", p.Tier.Start, m.Start)
	}
	local := &held.Log.Segments()[0]
	if local.End > held.Log.Start() && local.End <= p.Tier.End && isOlder(local.MaxTimestamp, limits.Tier.LocalMs) {
		return fmt.Sprintf("keeps offset %d locally for longer than local.retention.ms=%d",
			held.Log.Start(), limits.Tier.LocalMs)
	}
	if len(m.Segments) == 0 || !limits.Deleted {
		return ""
	}
	following := int64(0)
	for _, s := range m.Segments[1:] {
		following += s.Size
	}
	surplus := limits.RetentionBytes >= 0 && following >= limits.RetentionBytes
	if surplus || isOlder(m.Segments[0].MaxTimestamp, limits.RetentionMs) {
		return fmt.Sprintf("keeps offset %d in remote storage, beyond retention.bytes=%d or retention.ms=%d",
			p.Tier.Start, limits.RetentionBytes, limits.RetentionMs)
	}
	return ""
}
