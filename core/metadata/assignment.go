package metadata

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Assignment returns the replication state and limits that a shard needs for tp. ok is false if tp does not exist.
func (im *Image) Assignment(tp event.TP, s *Settings) (a event.Assignment, ok bool) {
	return (&Assigner{Image: im, Settings: s}).Assignment(tp)
}

// Assigner computes many assignments from one image. It evaluates the configs of a topic only once for consecutive
// partitions of that topic. Image and Settings must not change after the first call.
type Assigner struct {
	Image    *Image
	Settings *Settings
	Cache    *LimitsCache // may be nil

	topic    *Topic // the one that the following fields describe
	configs  []event.ConfigEntry
	limits   event.TopicLimits
	jitterMs int64 // segment.jitter.ms
	mirror   event.MirrorRole
}

// selectTopic evaluates what all partitions of t have in common.
func (x *Assigner) selectTopic(t *Topic) {
	configs := x.Image.Configs(event.ResourceTopic, t.Name)
	limits, jitterMs := x.Cache.evaluate(x.Settings, configs)
	if InternalTopic(t.Name) { // retention would delete live state, so no config can enable it
		limits.Compacted, limits.Deleted = true, false
	}
	suspended := t.IsDeleted() // retention would empty the trash early
	if mutant.Enabled(mutant.TrashKeepsRetention) {
		suspended = false
	}
	if suspended {
		limits.Deleted = false
	}
	if limits.Tier.Enabled { // the broker's default cleanup.policy may have changed
		limits.Compacted = false
	}
	x.topic, x.configs, x.limits = t, configs, limits
	x.jitterMs = jitterMs
	_, x.mirror = x.Image.Origin(t.Name)
	if t.IsFenced() {
		x.mirror = event.FailingBack
	}
}

// Assignment is Image.Assignment.
func (x *Assigner) Assignment(tp event.TP) (a event.Assignment, ok bool) {
	im := x.Image
	t, p := im.StoredPartition(tp)
	if p == nil {
		return event.Assignment{}, false
	}
	if t != x.topic {
		x.selectTopic(t)
	}
	limits := x.limits
	var tier event.TierAssignment
	if limits.Tier.Enabled || p.Tier.Version > 0 {
		tier = event.TierAssignment{State: p.Tier, Partitions: t.Count(), Configs: x.configs}
	}
	limits.SegmentMs -= segmentJitter(tp, x.jitterMs, limits.SegmentMs)
	if len(p.Adding) > 0 {
		limits.MinInsyncReplicas = min(limits.MinInsyncReplicas, int32(p.replicationFactor())) // as in MinISR.Of
	}
	return event.Assignment{
		TP:                tp,
		Mirror:            x.mirror,
		Truncation:        p.Truncation,
		Copy:              t.Copy,
		Deleted:           t.IsDeleted(),
		DeletedMs:         t.DeletedMs,
		Level:             im.Level(),
		Name:              t.Name,
		Leader:            p.Leader,
		LeaderEpoch:       p.LeaderEpoch,
		LeaderBrokerEpoch: p.LeaderBrokerEpoch,
		PartitionEpoch:    p.PartitionEpoch,
		Replicas:          p.Replicas,
		ISR:               p.ISR,
		ELR:               p.ELR,
		Adding:            p.Adding,
		Removing:          p.Removing,
		Futures:           p.Futures(),
		Handover:          p.Handover,
		Diverged:          p.Diverged,
		Slow:              im.slowReplicas(p),
		Recovering:        p.Recovering,
		UncleanEpoch:      p.UncleanEpoch,
		Tier:              tier,
		Limits:            limits,
	}, true
}

// AutoReplication is the topic config that allows the controller to add replicas to an internal topic.
const AutoReplication = "auto.replication.enable"

// ReplicatesAutomatically reports whether the controller may add replicas to the named topic.
func (im *Image) ReplicatesAutomatically(topic string) bool {
	if !IsCoordinatorTopic(topic) && topic != SchemasTopic {
		return false
	}
	enabled, _ := valueOf(im.Configs(event.ResourceTopic, topic), AutoReplication)
	return enabled != "false"
}

// InternalReplicas returns the default replication factor of an internal topic, given the size of the metadata quorum.
// Voters that have not registered yet count, so that a starting cluster does not get too few replicas.
func (im *Image) InternalReplicas(voters int) int {
	return min(3, im.expectedBrokers(voters))
}

// InitialInternalReplicas is InternalReplicas for a new topic, which cannot use cordoned brokers.
func (im *Image) InitialInternalReplicas(voters int) int {
	open := im.expectedBrokers(voters)
	for b := range im.Brokers() {
		if !b.ControllerOnly() && im.IsCordoned(b.Node) {
			open--
		}
	}
	return min(im.InternalReplicas(voters), max(open, 1))
}

func (im *Image) expectedBrokers(voters int) int {
	controllers := im.BrokerCount() - im.DataBrokerCount()
	for _, n := range im.quorumGoal.Removed {
		if im.Broker(n) == nil { // It has left for good, although the configuration may still list it.
			voters--
		}
	}
	return max(im.DataBrokerCount(), voters-controllers)
}
