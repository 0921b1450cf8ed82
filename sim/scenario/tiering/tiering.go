// Package tiering is the scenario in which topics are tiered, and the object store must come to match the metadata.
package tiering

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
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/pretty"
	"github.com/highwater-log/highwater/sim/scenario"
)

// Scenario configures tiered storage, and waits for it to converge. The object store itself is a device of the
// cluster, like the disks.
type Scenario struct {
	scenario.Base
	goal    cluster.Goal
	checkAt event.Time // next check of convergence
	lag     string     // what the last check found
}

// Configure applies the plan's limits. A broker that only recovers a disk gets no object store.
func (*Scenario) Configure(c *scenario.BrokerConfig) {
	limits := c.Header.Tier
	c.TierBytes = limits.Memory * int64(len(c.Shards))
	c.TierBlockBytes = limits.BlockBytes
	c.TierPageKeys = limits.PageKeys
	c.TierManifestBytes = limits.ManifestBytes
	if c.Start.Background {
		c.Set(metadata.RemoteURL, "s3://simulated")
		c.SetInt(metadata.RemoteInterval, limits.IntervalMs)
	}
}

// Pending waits until tiered storage has nothing left to do, and checks that once per interval. It fails the run if
// one task stays due for two full sweeps.
func (sc *Scenario) Pending(r *scenario.Run) string {
	if r.Header().NoFinalRestart && r.Now() < r.HealedAt()+event.Second {
		return "brokers may still remember a failed read of the object store"
	}
	if r.Now() < sc.checkAt {
		return sc.lag
	}
	interval := event.Time(r.Header().Tier.IntervalMs) * event.Millisecond
	r.Count(property.TierConvergence)
	sc.lag = describeTierLag(r)
	sc.goal.Observe(r.Cluster, sc.lag, 0) // The description names the first object or offset that is due.
	if c := r.Header().Capacity; c != nil && c.Bandwidth > 0 {
		// One manifest covers many segments, which a limited link carries one at a time.
		sc.goal.Observe(r.Cluster, sc.lag, -int64(len(r.ObjectKeys())))
	}
	sc.checkAt = r.Now() + interval
	if sc.lag != "" && sc.goal.IsStalled(r.Cluster, 300*interval+5*event.Second) {
		r.Fail(property.TierConvergence, "tiered storage did not converge after faults ended: "+sc.lag)
	}
	return sc.lag
}

// describeTierLag describes an upload, deletion or purge that is still due, or returns "".
func describeTierLag(r *scenario.Run) string {
	im := r.Image(0)
	if im == nil {
		return ""
	} else if r.ObjectWrites() > 0 {
		return "requests to the object store are in flight"
	}
	for id := range im.Purges() {
		return fmt.Sprintf("deleted topic %s is not purged", id)
	}
	unclaimed := slices.Clone(r.ObjectKeys())
	remoteBytes, allLed := int64(0), true
	for t := range im.StoredTopics() {
		for p := range t.Partitions() {
			tp := event.TP{Topic: t.ID, Partition: p.Number}
			skipped := p.Leader == metadata.NoLeader || r.Skips(property.TierConvergence, r.CurrentDamage(tp))
			if text := describeUploadLag(r, tp, p); text != "" && !skipped {
				return fmt.Sprintf("%s-%d %s", t.Name, p.Number, text)
			}
			remote := event.TP{Topic: t.RemoteID(), Partition: p.Number}
			m, _ := tier.DecodeManifest(r.Object(tier.ManifestKey(remote, p.Tier.Manifest.ID))) // nil if there is none
			if r.Header().Tier.Expires && !skipped {
				if text := cmp.Or(describeRetentionLag(r, tp, p, m), describeManifestLag(r, t, p, m)); text != "" {
					return fmt.Sprintf("%s-%d %s", t.Name, p.Number, text)
				}
			}
			for i := 0; m != nil && i < len(m.Segments); i++ {
				remoteBytes += m.Segments[i].Size
			}
			allLed = allLed && (!skipped || !p.Tier.Active)
			unclaimed = slices.DeleteFunc(unclaimed, func(key string) bool {
				if !strings.HasPrefix(key, tier.PartitionPrefix(remote)) {
					return false
				}
				id, _ := tier.ParseKey(remote, key)
				return skipped || m != nil && (id == p.Tier.Manifest.ID || m.HasSegment(id))
			})
		}
	}
	for _, key := range unclaimed {
		// Nothing can find what a broker writes to a deleted topic after the empty listing that ends its purge.
		// The tier checker verifies that this listing was late enough.
		topic, _, _ := strings.Cut(key, "/")
		purged := r.FoundEmptyAt(topic+"/") > 0
		if key != tier.OwnerKey && !purged &&
			!r.Skips(property.TierConvergence, ledger.MetadataLoss()) {
			return "object " + key + " is an orphan"
		}
	}
	if !allLed || !r.Healthy() {
		return ""
	}
	return describeMetricsLag(r, remoteBytes)
}

// describeMetricsLag compares the metrics of all brokers with the size of the committed manifests' segments.
func describeMetricsLag(r *scenario.Run, remoteBytes int64) string {
	var sum tier.Stats
	for node := range r.NodeCount() {
		for i := range r.Shards(node) {
			stats := r.Broker(node).Shard(i).Stats().Tier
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

func describeUploadLag(r *scenario.Run, tp event.TP, p *metadata.Partition) string {
	if p.Leader == metadata.NoLeader {
		return ""
	}
	held, ok := r.Replica(p.Leader, tp)
	if !ok {
		return "has no replica on its leader"
	}
	limits, l := &held.Replica.Assignment().Limits.Tier, held.Log
	stable := min(held.Producers().LastStable(held.Replica.HighWatermark()), l.Flushed())
	wall := r.NodeReachedMs(int(p.Leader))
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
		return pretty.Sprintf("is uploaded up to offset %d, but %+v requires that up to %d", p.Tier.End, *limits, due)
	case l.Start() < expiredBelow(l, min(stable, p.Tier.End), limits.LocalBytes, limits.LocalMs, wall):
		return pretty.Sprintf("keeps offset %d locally, beyond %+v, although it is uploaded up to %d",
			l.Start(), *limits, p.Tier.End)
	}
	return ""
}

// describeRetentionLag describes records that the leader of p must delete, or returns "". m is the manifest of p, and
// may be nil. It considers only the oldest segment, and only timestamps that are not in the leader's future.
func describeRetentionLag(r *scenario.Run, tp event.TP, p *metadata.Partition, m *tier.Manifest) string {
	held, ok := r.Replica(p.Leader, tp)
	if !ok || !p.Tier.Active || len(held.Damage) > 0 || held.Log.Start() > p.Tier.End {
		return ""
	}
	limits, l, wall := &held.Replica.Assignment().Limits, held.Log, r.NodeReachedMs(int(p.Leader))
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
func describeManifestLag(r *scenario.Run, t *metadata.Topic, p *metadata.Partition, m *tier.Manifest) string {
	held, ok := r.Replica(p.Leader, t.TP(p.Number))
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
	set := r.Image(0).Configs(event.ResourceTopic, t.Name)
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
