package check

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log/tier"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/ledger"
	"github.com/highwater-log/highwater/sim/waiver"
)

// uploadPolicy is the tier configs of a replica.
type uploadPolicy struct {
	limits event.TierLimits
	// begun is the offset up to which an upload may have begun under earlier configs. Such an upload may finish.
	begun int64
}

func (c *tierChecker) onChange(_ *cluster.Cluster, change ledger.Change) {
	r := change.Replica
	policy := c.policies[r]
	switch {
	case change.View == nil:
	case policy == nil:
		c.policies[r] = &uploadPolicy{limits: r.Limits.Tier}
	case policy.limits != r.Limits.Tier:
		if policy.limits.Enabled && !policy.limits.CopyDisabled {
			policy.begun = r.HW
		}
		policy.limits = r.Limits.Tier
	}
}

// checkUploadDue checks that the configs ask the leader r to upload the records below end (upload-policy). They have
// only become older since the upload began, and more bytes follow them.
func (c *tierChecker) checkUploadDue(r *ledger.Replica, end int64) {
	uploaded := r.Path.Below(end)
	if len(uploaded) == 0 || end <= c.policies[r].begun {
		return
	}
	last, limits := uploaded[len(uploaded)-1], r.Limits.Tier
	following, _ := r.Path.From(end).Measure()
	exceeds := func(bytes, ms int64) bool {
		// A segment whose timestamps are missing or in the future ages from its last append.
		idle := int64((c.cl.Now()-last.AppendedAt)/event.Millisecond) + 1
		return bytes >= 0 && following >= bytes || ms >= 0 && max(c.cl.Reached()-last.Header.MaxTimestamp(), idle) >= ms
	}
	sealed := end <= r.ActiveBase
	due := exceeds(limits.LocalBytes, limits.LocalMs) || sealed && exceeds(limits.LagBytes, limits.LagMs)
	c.cl.Count(property.UploadPolicy)
	if limits.CopyDisabled {
		c.failUnlessDamaged(property.UploadedRecords, r.Partition, "offsets up to %d are uploaded, although "+
			"remote.log.copy.disable is set", end)
	} else if !due {
		report(c.cl, violated(property.UploadPolicy, "%s, broker %d: offsets up to %d are uploaded at time %d, but "+
			"the last has timestamp %d, %d bytes follow it, the active segment begins at %d, and the limits are %+v",
			r.Partition, r.Node, end, c.cl.Reached(), last.Header.MaxTimestamp(), following, r.ActiveBase, limits),
			r.Partition.Damage(), waiver.Of(waiver.Clock).On(r.Node))
	}
}

// purgeIntervals is the number of intervals after which the objects of a deleted topic are removed again.
const purgeIntervals = 20

// checkEndedPurges applies checkPurged to the deleted topics that the next image no longer lists.
func (c *tierChecker) checkEndedPurges(next *metadata.Image) {
	if c.image == nil {
		return
	}
	for topic := range c.image.Purges() {
		if !next.IsPurging(topic) && next.StoredTopic(topic) == nil {
			c.checkPurged(topic)
		}
	}
}

// checkPurged checks that a broker has waited for the late uploads of a deleted topic, and that no object was left
// after that wait (deletion-schedule).
func (c *tierChecker) checkPurged(topic event.UUID) {
	since, known := c.purging[topic]
	waited := c.cl.OnFastestClock(max(0, c.cl.FoundEmptyAt(tier.TopicPrefix(topic))-since)) + event.Millisecond
	if interval := event.Time(c.header.Tier.IntervalMs) * event.Millisecond; known &&
		waited < purgeIntervals*interval {
		c.cl.Failf(property.DeletionSchedule, "the purge of topic %s ends, but no listing found it empty "+
			"more than %d ms after its deletion, expected %d intervals",
			topic, waited/event.Millisecond, purgeIntervals)
	}
}
