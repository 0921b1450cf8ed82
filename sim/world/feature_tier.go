package world

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/metadata"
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
	for id := range im.Purges() {
		return fmt.Sprintf("deleted topic %s is not purged", id)
	}
	unclaimed := maps.Clone(s.objects)
	remoteBytes, allLed := int64(0), true
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			tp := event.TP{Topic: t.ID, Partition: p.Number}
			excused := p.Leader == metadata.NoLeader || w.waivers.Skips("tier-convergence", w.currentDamage(tp))
			if text := w.describeUploadLag(tp, p); text != "" && !excused {
				return fmt.Sprintf("%s-%d %s", t.Name, p.Number, text)
			}
			remote := event.TP{Topic: t.RemoteID(), Partition: p.Number}
			m, _ := tier.DecodeManifest(w.Object(tier.ManifestKey(remote, p.Tier.Manifest.ID))) // nil if there is none
			if w.plan.Header.Tier.Expires && !excused {
				if text := cmp.Or(w.describeRetentionLag(tp, p, m), w.describeManifestLag(t, p, m)); text != "" {
					return fmt.Sprintf("%s-%d %s", t.Name, p.Number, text)
				}
			}
			for i := 0; m != nil && i < len(m.Segments); i++ {
				remoteBytes += m.Segments[i].Size
			}
			allLed = allLed && (!excused || !p.Tier.Active)
			maps.DeleteFunc(unclaimed, func(key string, _ []byte) bool {
				if !strings.HasPrefix(key, tier.PartitionPrefix(remote)) {
					return false
				}
				id, _ := tier.ParseKey(remote, key)
				return excused || m != nil && (id == p.Tier.Manifest.ID || m.HasSegment(id))
			})
		}
	}
	for _, key := range s.keys {
		// Nothing can find what a broker writes to a deleted topic after the empty listing that ends its purge.
		// The tier checker verifies that this listing was late enough.
		topic, _, _ := strings.Cut(key, "/")
		purged := w.FoundEmptyAt(topic+"/") > 0
		if _, found := unclaimed[key]; found && key != tier.OwnerKey && !purged &&
			!w.waivers.Skips("tier-convergence", waiver.Of(waiver.Metadata)) {
			return "object " + key + " is an orphan"
		}
	}
	if !allLed || !w.allNodes((*node).healthy) {
		return ""
	}
	return w.describeMetricsLag(remoteBytes)
}

// describeMetricsLag compares the metrics of all brokers with the size of the committed manifests' segments.
func (w *World) describeMetricsLag(remoteBytes int64) string {
	var sum tier.Stats
	for _, n := range w.nodes {
		for i := range n.shards() {
			stats := n.broker.Shard(i).Stats().Tier
			sum.RemoteBytes += stats.RemoteBytes
			sum.PendingBytes += stats.PendingBytes
		}
	}
	if sum.RemoteBytes != remoteBytes || sum.PendingBytes != 0 {
		return fmt.Sprintf("the brokers report %d remote bytes and %d that are due for upload, expected %d and 0",
			sum.RemoteBytes, sum.PendingBytes, remoteBytes)
	}
	return ""
}

// expiredBelow returns the end of the oldest segments of l that certainly exceed a limit in bytes or milliseconds, and
// end at or below stable. A negative limit is unlimited.
func expiredBelow(l *log.Log, stable, bytes, ms, wall int64) int64 {
	end, following := l.Start(), int64(0)
	for i := range l.Segments() {
		following += l.Segments()[i].Size
	}
	for i := range l.Segments() {
		g := &l.Segments()[i]
		following -= g.Size
		exceeds := bytes >= 0 && following >= bytes || isOlder(g.MaxTimestamp, ms, wall)
		if g.Size == 0 || g.End > stable || !exceeds {
			break
		}
		end = max(end, g.End)
	}
	return end
}

func isOlder(timestamp, ms, wall int64) bool { return timestamp >= 0 && ms >= 0 && wall-timestamp > ms }

func (w *World) wallOf(id event.NodeID) int64 { return w.nodes[id].clock.wall(w.now, w.trueWallMs()) }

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
	wall := w.wallOf(p.Leader)
	expired := expiredBelow(l, stable, limits.LocalBytes, limits.LocalMs, wall)
	sealed := min(l.Segments()[l.Find(stable)].Base, stable)
	if limits.LagMs != 0 && limits.LagBytes != 0 {
		sealed = min(sealed, expiredBelow(l, stable, limits.LagBytes, limits.LagMs, wall))
	}
	switch due := max(sealed, expired); {
	case p.Tier.Active != limits.Enabled:
		return "has not applied remote.storage.enable"
	case !p.Tier.Active || len(held.Damage) > 0:
	case !limits.CopyDisabled && p.Tier.End < due && (l.Start() < due || p.Tier.End < sealed):
		return fmt.Sprintf("is uploaded up to offset %d, but %+v requires that up to %d", p.Tier.End, *limits, due)
	case l.Start() < expiredBelow(l, min(stable, p.Tier.End), limits.LocalBytes, limits.LocalMs, wall):
		return fmt.Sprintf("keeps offset %d locally, beyond %+v, although it is uploaded up to %d", l.Start(), *limits,
			p.Tier.End)
	}
	return ""
}

// describeRetentionLag describes records that the leader of p must delete, or returns "". m is the manifest of p, and
// may be nil. It considers only the oldest segment, and only timestamps that are not in the leader's future.
func (w *World) describeRetentionLag(tp event.TP, p *metadata.Partition, m *tier.Manifest) string {
	held, ok := w.Replica(p.Leader, tp)
	if !ok || !p.Tier.Active || len(held.Damage) > 0 || held.Log.Start() > p.Tier.End {
		return ""
	}
	limits, l, wall := &held.Replica.Assignment().Limits, held.Log, w.wallOf(p.Leader)
	if m != nil && m.Start != p.Tier.Start {
		return fmt.Sprintf("starts at offset %d, but a restore from its manifest at %d", p.Tier.Start, m.Start)
	}
	if !limits.Deleted {
		return ""
	}

	committed := min(held.Replica.HighWatermark(), l.Flushed())
	expired := expiredBelow(l, committed, limits.RetentionBytes, limits.RetentionMs, wall) > p.Tier.Start
	if m != nil && len(m.Segments) > 0 {
		following := int64(0)
		for _, s := range m.Segments[1:] {
			following += s.Size
		}
		for i := range l.Segments() {
			if g := &l.Segments()[i]; g.Base >= p.Tier.End {
				following += g.Size
			}
		}
		expired = limits.RetentionBytes >= 0 && following >= limits.RetentionBytes ||
			isOlder(m.Segments[0].MaxTimestamp, limits.RetentionMs, wall)
	}
	if expired {
		return fmt.Sprintf("keeps offset %d beyond retention.bytes=%d or retention.ms=%d", p.Tier.Start,
			limits.RetentionBytes, limits.RetentionMs)
	}
	return ""
}

// describeManifestLag describes how a restore from m, which may be nil, would differ from the topic t, or returns "".
func (w *World) describeManifestLag(t *metadata.Topic, p *metadata.Partition, m *tier.Manifest) string {
	held, ok := w.Replica(p.Leader, t.TP(p.Number))
	if !ok || m == nil || len(held.Damage) > 0 || held.Log.Start() > p.Tier.End {
		return ""
	}
	// A manifest also has the retention that the topic inherits, and lists it as implicit.
	limits := held.Replica.Assignment().Limits
	if !limits.Deleted {
		limits.RetentionBytes, limits.RetentionMs = -1, -1
	}
	want := map[string]string{
		"retention.bytes": fmt.Sprint(limits.RetentionBytes), "retention.ms": fmt.Sprint(limits.RetentionMs),
	}
	set := w.Image(0).Configs(event.ResourceTopic, t.Name)
	implicit := append(metadata.ImplicitKeys(set), "retention.bytes", "retention.ms")
	for _, c := range set {
		want[c.Key] = c.Value
		if !slices.Contains(metadata.ImplicitKeys(set), c.Key) {
			implicit = slices.DeleteFunc(implicit, func(key string) bool { return key == c.Key })
		}
	}
	got := map[string]string{}
	for _, c := range m.Configs {
		got[c.Key] = c.Value
	}
	want[metadata.ImplicitConfigs] = metadata.ImplicitList(implicit)
	got[metadata.ImplicitConfigs] = metadata.ImplicitList(metadata.ImplicitKeys(m.Configs))
	// A restore also counts the partitions that it finds, so older manifests need not follow when a topic grows.
	if m.Topic != t.Name || m.Partitions <= p.Number || m.Partitions > t.Count() || !maps.Equal(got, want) {
		return fmt.Sprintf("has a manifest for topic %s with %d partitions and the configs %v, expected %d and %v",
			m.Topic, m.Partitions, got, t.Count(), want)
	}
	return ""
}
