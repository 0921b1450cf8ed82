package metadata

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Names of the broker configs for self-healing and continuous balancing.
const (
	HealingEnable       = "self.healing.enable"
	HealingFullPercent  = "self.healing.disk.full.percent"
	HealingLostPercent  = "self.healing.max.lost.percent"
	HealingPausedUntil  = "self.healing.paused.until.ms"
	HealingSlowFlush    = "self.healing.slow.disk.flush.ms"
	HealingSlowTimeout  = "self.healing.slow.disk.timeout.ms"
	HealingRate         = "self.healing.throttled.rate"
	ReplacementTimeout  = "replica.replacement.timeout.ms"
	AutoBalanceEnable   = "auto.balance.enable"
	AutoBalanceInterval = "auto.balance.interval.ms"
)

// Highwater-specific tagged fields that hold Broker.Slow and Partition.Cause.
const (
	tagSlow  = 10_086
	tagCause = 10_086
)

// healingConfigs returns the dynamic broker configs for self-healing.
func healingConfigs() []ConfigDef {
	const (
		controllers = " The active controller's value applies."
		yearMs      = 365 * 86_400_000
	)
	defs := []ConfigDef{
		{
			Name: HealingEnable, Type: event.ConfigTypeBoolean, Default: "true",
			Doc: "Whether lost replicas and voters are replaced, and filling or slow disks are relieved." + controllers,
		},
		{
			Name: ReplacementTimeout, Type: event.ConfigTypeLong, Default: "900000", Rule: between(1000, yearMs),
			Doc: "Milliseconds for which a broker or one of its disks must be down, or make no progress, before its " +
				"replicas and its vote go to other brokers. Keep it above the time that a reboot takes." + controllers,
		},
		{
			Name: HealingRate, Type: event.ConfigTypeLong, Default: "104857600", Rule: atLeast(1024),
			File: FileSyntax{Bytes: true},
			Doc: "Bytes per second that the broker sends, and fetches, for the moves that the controller starts. A " +
				"lower " + LeaderThrottledRate + " or " + FollowerThrottledRate + " applies too.",
		},
		{
			Name: HealingLostPercent, Type: event.ConfigTypeInt, Default: "30", Rule: between(0, 100),
			Doc: "Percentage of the brokers that may be down at once before self-healing pauses. One broker always " +
				"may." + controllers,
		},
		{
			Name: HealingFullPercent, Type: event.ConfigTypeInt, Default: "90", Rule: between(20, 100),
			Doc: "Percentage of a disk in use at which replicas move off it. No move fills a disk to within 5 points " +
				"of it." + controllers,
		},
		{
			Name: HealingSlowFlush, Type: event.ConfigTypeLong, Default: "50", Rule: between(0, yearMs),
			Doc: "Milliseconds per flush above which a disk is slow, if it also takes 10 times as long as those of " +
				"the other brokers. A slow link takes at least twice as long. With 0, no broker is demoted for " +
				"being slow or for pausing." + controllers,
		},
		{
			Name: HealingSlowTimeout, Type: event.ConfigTypeLong, Default: "15000", Rule: between(500, yearMs),
			Doc: "Milliseconds for which the disk or the links of a broker must be slow before it gives up its " +
				"leaderships." + controllers,
		},
		{
			Name: HealingPausedUntil, Type: event.ConfigTypeLong, Default: "0", Rule: atLeast(0),
			Doc: "Unix time in milliseconds until which self-healing and balancing are paused. " +
				"'highwater cluster maintenance' sets it." + controllers,
		},
		{
			Name: AutoBalanceEnable, Type: event.ConfigTypeBoolean, Default: "false",
			Doc: "Whether the controller keeps bytes, traffic and leaders balanced, as 'highwater cluster rebalance' " +
				"does once." + controllers,
		},
		{
			Name: AutoBalanceInterval, Type: event.ConfigTypeLong, Default: "300000", Rule: between(1000, yearMs),
			Doc: "Milliseconds for which the cluster must be healthy and unchanged before its balance is checked." +
				controllers,
		},
	}
	for i := range defs {
		defs[i].NotInKafka = true
	}
	return defs
}

// IsHealing reports whether the controller has started the reassignment in progress to heal or balance the cluster.
func (p *Partition) IsHealing() bool { return p.Cause != event.MoveRequested }

// HealingMoves counts the partitions for which IsHealing is true.
func (im *Image) HealingMoves() int { return im.healingMoves }

// slowReplicas returns the replicas that the leader keeps out of the ISR if it can spare them. A reassignment has none,
// because it completes only when all its replicas are in the ISR.
func (im *Image) slowReplicas(p *Partition) (nodes []event.NodeID) {
	for _, n := range p.Replicas {
		if b := im.Broker(n); b != nil && b.Slow && !p.IsReassigning() {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// touchReplicas marks the partitions that have a replica on broker n as changed.
func (e *Edit) touchReplicas(n event.NodeID) {
	for t := range e.im.StoredTopics() {
		for p := range t.Partitions() {
			if slices.Contains(p.Replicas, n) {
				e.touched = append(e.touched, t.TP(p.Number))
			}
		}
	}
}
