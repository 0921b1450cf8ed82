package fault

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// TierLimits configures tiered storage and the object store of a run.
type TierLimits struct {
	IntervalMs int64      `json:"interval_ms"`
	Memory     int64      `json:"memory"` // bytes per shard
	BlockBytes int64      `json:"block_bytes"`
	PageKeys   int        `json:"page_keys"`
	Latency    event.Time `json:"latency"` // of a request, at most
	// ManifestBytes limits the manifests that a shard keeps in memory; 0 for the default.
	ManifestBytes int64 `json:"manifest_bytes,omitempty"`

	// Expires makes the run wait after its faults until retention has deleted all that it must.
	Expires bool `json:"expires,omitempty"`
	// Until faults end, one in this many requests has each fault; 0 for none.
	Errors    int `json:"errors,omitempty"`    // it fails without effect
	Ambiguous int `json:"ambiguous,omitempty"` // it fails, but takes effect, sometimes much later
	Delays    int `json:"delays,omitempty"`    // it takes up to seconds, so its sender may be deposed by then
	Lost      int `json:"lost,omitempty"`      // a put succeeds without effect
	Corrupt   int `json:"corrupt,omitempty"`   // a get returns changed or fewer bytes
	// LosesParts makes some lost puts store half of their data, and lets the owner of the prefix be missing as often.
	LosesParts bool `json:"loses_parts,omitempty"`
	// All requests fail from OutageFrom for OutageFor, and again after each OutageEvery unless that is 0.
	OutageFrom  event.Time `json:"outage_from,omitempty"`
	OutageFor   event.Time `json:"outage_for,omitempty"`
	OutageEvery event.Time `json:"outage_every,omitempty"`
}

// InOutage reports whether a request at the given time fails, provided that the faults have not ended.
func (t *TierLimits) InOutage(now event.Time) bool {
	since := now - t.OutageFrom
	if t.OutageEvery > 0 {
		since %= t.OutageEvery
	}
	return now >= t.OutageFrom && since < t.OutageFor
}

// TieredTopic holds the configs of a tiered topic. -2 follows total retention.
type TieredTopic struct {
	LocalBytes string `json:"local_bytes"`
	LocalMs    string `json:"local_ms"`
	Toggled    bool   `json:"toggled,omitempty"` // the admin turns tiering off and on, which deletes remote records
	Lagged     bool   `json:"lagged,omitempty"`  // segments are uploaded only when local retention needs it
}

// varyTier adds transactions, a share group, topic policies or unclean elections to some runs.
func varyTier(p *Profile, seed uint64) {
	variant := NewRand(seed, StreamProfile, 130).Below(0, 8)
	p.Transactions = variant < 2
	p.Share = variant == 2
	p.Policies = variant == 3 || variant == 4
	if variant == 5 && p.Cluster && !p.BadDisk {
		p.Families = append(slices.Clone(p.Families), Chance{StaleLeader, 1, 1})
	}
}

// DrawTiering makes all topics that are not compacted tiered, with sizes that give many objects in a short run.
func DrawTiering(h *Header) {
	s := KnobTiering.Rand(h.Seed).Seq()
	rate := func() int { return Pick(s, 0, 0, 12, 40) }
	h.Tier = &TierLimits{
		IntervalMs: Pick[int64](s, 10, 30), Memory: Pick[int64](s, 16, 64, 1024) << 10,
		BlockBytes: Pick[int64](s, 512, 2048, 8192), PageKeys: Pick(s, 5, 20, 1000),
		Latency: event.Time(s.LogBetween(100, 3000)) * event.Microsecond,
		Errors:  rate(), Ambiguous: rate(), Delays: rate(), Lost: rate(), Corrupt: rate(),
	}
	h.Tier.Expires = true
	h.Tier.LosesParts = true
	limits := KnobTierManifest.Rand(h.Seed).Seq()
	h.Tier.ManifestBytes = Pick[int64](limits, 0, 0, 64, 512)
	if h.NodeCount() > 1 {
		h.Tier.IntervalMs *= 8 // cluster runs last longer
	}
	if interval := event.Time(h.Tier.IntervalMs) * event.Millisecond; s.OneIn(4) {
		h.Tier.OutageFrom, h.Tier.OutageFor = interval*event.Time(s.Below(20)), interval*event.Time(s.Between(1, 30))
	} else if bursts := KnobTierOutages.Rand(h.Seed).Seq(); bursts.OneIn(3) {
		h.Tier.OutageEvery = h.Tier.Latency * event.Time(bursts.LogBetween(4, 200))
		h.Tier.OutageFor = h.Tier.OutageEvery / event.Time(bursts.Between(2, 8))
	}
	for i := range h.Topics {
		t := &h.Topics[i]
		if t.Compacted != nil {
			continue
		}
		t.Tiered = &TieredTopic{
			LocalBytes: Pick(s, "0", "1024", "1024", "-2"), LocalMs: Pick(s, "-2", "-2", "1", "200"),
		}
		if t.Tiered.LocalMs == "200" && t.RetentionMs > 0 { // local retention must not exceed the total
			t.RetentionMs = max(t.RetentionMs, 200)
		}
		t.Tiered.Toggled = i == 1 && !t.ToDelete && s.OneIn(3)
		t.Tiered.Lagged = t.Tiered.LocalBytes != "-2" && limits.OneIn(6)
		if h.Store.LargestBatch == 0 {
			t.Segment = min(t.Segment, 16384)
		}
	}
}

// allowStaleLeader gives the first topic two replicas, either of which may lead alone, and small segments.
func allowStaleLeader(h *Header) {
	if t := &h.Topics[0]; h.NodeCount() > 1 {
		t.Replicas, t.MinInsync, t.Unclean, t.Segment = 2, 1, true, 4096
	}
}

// addStaleLeader keeps one replica of the first partition down while the other uploads, and then kills the other. An
// unclean election then gives the partition a leader that lacks uploaded records. If that replica was an isolated
// leader, it has different records at their offsets.
func (g *generator) addStaleLeader() {
	if g.nodes == 1 {
		return
	}
	millis := func(low, high int) event.Time { return event.Time(g.Between(low, high)) * event.Millisecond }
	on := Trigger{Role: RoleFollower, Point: AtEvent, Nth: g.LogBetween(1, 300)}
	staleProduces, lastProduces := [2]int{4, 16}, [2]int{10, 40}
	outgrows := g.tiered && !g.OneIn(3)
	if outgrows { // Only its leader epochs then show that the stale log differs from remote storage.
		staleProduces, lastProduces = [2]int{10, 20}, [2]int{4, 10}
	}
	if outgrows || g.OneIn(2) {
		isolated := g.add(Fault{
			Do: DoPartition, Isolate: true, For: millis(2000, 4000),
			On: Trigger{Role: RoleLeader, Point: AtProduce, Nth: g.LogBetween(1, 10)},
		})
		on = Trigger{
			SameNode: true, Point: AtProduce, Nth: g.Between(staleProduces[0], staleProduces[1]), After: isolated.ID,
		}
	}
	stale := g.addCrash(DoKill)
	stale.On, stale.For = on, millis(5000, 8000)
	on = Trigger{
		Role: RoleLastInSync, Point: AtProduce, Nth: g.Between(lastProduces[0], lastProduces[1]), After: stale.ID,
	}
	if g.compacted { // The last replica first compacts records that the stale one lacks.
		slow := g.add(Fault{Do: DoSlow, Factor: 2, For: 10 * event.Millisecond, On: on})
		on = Trigger{Point: AtDelivered, Probe: "shard/compacted", SameNode: true, Nth: 1, After: slow.ID}
	}
	last := g.addCrash(DoKill)
	last.On, last.For = on, millis(6000, 9000)
}
