package probe

import (
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/linearizability/property"
)

// Witness is the evidence that a scenario of a profile does something: a probe that its runs must keep reaching.
type Witness struct {
	Scenario string
	Probe    string
	Rate     int // the least number of runs in 1,000 that reach Probe
	// Paired is set for the features that sweeps are meant to combine; see Pairs.
	Paired bool
}

// Witnesses lists the witnesses by the name of their profile. Each rate is about half of the measured one.
var Witnesses = map[string][]Witness{
	"large": {
		{"broker-failover", "check/large-broker-failed-over", 900, false},
		{"controller-failover", "check/large-controller-failed-over", 250, false},
		{"rack-failover", "check/large-rack-failed-over", 200, false},
		{"rolling-restart", "check/large-broker-restarted", 200, false},
		{"balanced-failover", "check/large-failover-balanced", 200, false},
		{"idle-traffic", "check/large-idle-measured", 900, false},
	},
	"mixed": {
		{"plain-clients", "world/records-fetched", 400, true},
		{"groups", "world/groups-converged", 150, true},
		{"transactions", "world/transaction-committed", 150, true},
		{"share-groups", "share/lock-expired", 100, true},
		{"streams-groups", "world/streams-converged", 70, true},
		{"erratic-clients", "fencing/generation-older", 60, true},
		{"compaction", "shard/compacted", 450, true},
		{"tiering", "shard/remote-read", 80, true},
		{"codecs", "shard/batch-converted", 80, true},
		{"large-batches", "store/oversized", 65, true},
		{"unclean-elections", "broker/unclean-election", 50, true},
		{"throttles", "shard/leader-throttled", 50, true},
		{"acls", "world/tenant-authorized", 200, true},
		{"several-disks", "broker/replica-moved", 80, true},
		{"mirroring", "mirroring/records-compared", 20, true},
		{"trash", "trash/undeleted", 50, true},
		{"erasure", "journal/chunk-erased", 250, true},
		{"lazy-watermarks", "shard/lazy-watermark-sent", 300, true},
		{"journal-fill", "journal/filled", 400, true},
		{"segment-reuse", "store/segment-reused", 25, true},
		{"retained-chunks", "store/range-moved", 150, true},
		{"small-disk", "world/started-on-a-full-disk", 25, false},
		{"ordinary-readers", "world/readers-measured", 5, false},
		{"backups", "world/backup-incremental", 30, true},
		{"pools", "world/pool-share-filled", 10, true},
		{"healing", "heal/move-finished", 115, true},
		{"upgrade", "check/test-level-journaled", 25, true},
		{"budgets", "world/request-budget-awaited", 70, true},
		{"validation-timeouts", "world/batch-awaits-retry", 30, true},

		// The operator.
		{"backup", "operator/backup-created", 80, false},
		{"backup-verification", "operator/backups-verified", 75, false},
		{"prune", "operator/backup-pruned", 50, false},
		{"prune-beside-foreign-objects", "operator/pruned-beside-foreign", 25, false},
		{"partial-backup", "operator/backup-partial", 25, false},
		{"prune-among-partial-backups", "operator/last-copy-kept", 4, false},
		{"resumed-backup", "operator/backup-resumed", 5, false},
		{"concurrent-commands", "operator/location-locked", 10, false},
		{"whole-restore", "operator/restored-whole", 20, true},
		{"restore-to-a-time", "operator/restored-until", 40, false},
		{"restore-of-deleted-records", "operator/restored-deleted-records", 10, false},
		{"restore-of-group-offsets", "operator/restored-group-offset", 20, false},
		{"copied-access", "operator/standby-copied", 25, false},
		{"reused-source-address", "operator/address-reused", 15, false},
		{"killed-command", "operator/killed", 40, false},
		{"command-during-a-fault", "operator/succeeded-despite-fault", 60, false},
		{"reassignment", "operator/moved", 10, false},
		{"election", "operator/leader-elected", 10, false},
		{"canceled-reassignment", "operator/move-canceled", 4, false},
		{"drain", "operator/drained", 5, false},
		{"rebalance", "operator/rebalanced", 5, false},
		{"disk-balance", "operator/disks-balanced", 5, false},
		{"voter-change", "operator/voter-changed", 5, false},
		{"undeletion", "operator/undeleted", 8, false},
		{"canceled-restore", "operator/restore-canceled", 5, false},
		{"power-loss-in-restore", "operator/target-lost-power", 6, false},
		{"backup-of-another-cluster", "operator/backup-refused-other-cluster", 6, false},
		{"deleted-access", "operator/standby-deleted", 10, false},

		// Requests that are tried on copies of the metadata.
		{"unregistration", "decision/unregistered", 150, false},
		{"unregistration-of-a-running-broker", "decision/unregister-refused-running", 400, false},
		{"unregistration-of-a-last-copy", "decision/unregister-refused-last-copy", 200, false},
		{"new-replicas", "decision/reassigned", 250, false},
		{"new-replica-on-a-fenced-broker", "decision/reassign-refused-fenced", 100, false},
		{"cancellation", "decision/canceled", 100, false},
		{"unsafe-cancellation", "decision/cancel-refused", 10, false},
		{"preferred-election", "decision/preferred-elected", 200, false},
		{"preferred-replica-behind", "decision/preferred-refused-behind", 200, false},
		{"requested-unclean-election", "decision/unclean-elected", 10, false},
		{"unclean-election-with-a-leader", "decision/unclean-refused-has-leader", 300, false},
		{"unclean-election-of-a-fenced-broker", "decision/unclean-refused-down", 200, false},
		{"forced-election", "decision/leader-forced", 300, false},
		{"outdated-forced-election", "decision/force-refused-outdated", 300, false},
		{"isr-expansion", "decision/isr-expanded", 100, false},
		{"outdated-isr-expansion", "decision/isr-refused-outdated", 200, false},
		{"isr-expansion-to-a-fenced-broker", "decision/isr-refused-down", 200, false},
		{"new-voter", "decision/voter-added", 100, false},
		{"voter-removal", "decision/voter-removed", 200, false},
		{"voter-change-by-a-new-leader", "decision/voter-refused-new-leader", 200, false},
		{"second-voter-change", "decision/voter-refused-pending", 40, false},
		{"second-vote-of-a-node", "decision/voter-refused-duplicate", 10, false},
		{"new-voter-behind", "decision/voter-refused-behind", 40, false},
		{"voters-without-a-majority", "decision/voter-refused-no-majority", 100, false},

		// Faults.
		{"missed-response", "fencing/previous-epoch-accepted", 30, false},
		{"crash-in-recovery", "world/crash-in-recovery", 350, false},
		{"crash-in-stop", "world/crash-in-stop", 80, false},
		{"blackout", "world/all-ended-at-once", 100, false},
		{"torn-write", "journal/torn-tail", 70, false},
		{"write-error", "broker/reopening", 50, false},
		{"full-disk", "store/no-space", 10, false},
		{"stalled-read", "world/read-stalled", 60, false},
		{"overtaken-read", "store/read-restarted", 70, false},
		{"journal-damage", "world/journal-damage-repaired", 30, false},
		{"segment-damage", "store/scrub-found", 25, false},
		{"replica-repair", "store/patched", 10, false},
		{"redundant-damage", "store/slot-corrupt", 40, false},
		{"truncated-file", "world/file-cut", 20, false},
		{"stale-restore", "world/stale-restore-rejected", 10, false},
		{"resharding", "broker/old-shards-drained", 10, false},
		{"wiped-disk", "world/disk-wiped", 40, false},
		{"swapped-disks", "world/disks-swapped", 20, false},
		{"lost-disk", "broker/shard-offline", 10, false},
		{"added-disk", "broker/shards-added", 30, false},
		{"shard-rebuild", "broker/shard-replaceable", 20, false},
		{"obsolete-file", "check/obsolete-file-timed", 200, false},
		{"recycled-chunk", "store/chunk-recycled", 60, false},
		{"divergence", "shard/replica-truncated", 250, false},
		{"stale-leader", "shard/unclean-truncation", 10, false},
		{"last-in-sync", "world/last-in-sync-struck", 60, false},
		{"broken-link", "broker/leaders-demoted", 80, false},
		{"metadata-snapshot", "metalog/snapshot-installed", 300, false},
		{"rack-loss", "world/rack-lost", 10, false},
		{"exchanged-addresses", "world/wrong-broker-reached", 20, false},
		{"disk-copy", "world/copy-refused", 4, false},
		{"dedicated-controllers", "world/dedicated-controller-lost", 10, false},

		// Later phases, self-healing and mirrors.
		{"liveness-phase", "world/outage-survived", 95, false},
		{"liveness-with-a-bad-disk", "world/outage-after-damage", 15, false},
		{"abusive-client", "world/abuse-survived", 45, false},
		{"recurring-degradation", "world/node-degraded", 40, false},
		{"overload", "world/overload-measured", 5, false},
		{"lasting-fault", "world/lasting-fault-healed", 40, false},
		{"tight-disks", "world/tight-disk-filled", 10, false},
		{"filling-disk", "heal/disk-relieved", 30, false},
		{"slow-disk", "heal/broker-demoted", 10, false},
		{"lost-target", "world/move-loses-target", 5, false},
		{"hung-target", "world/move-target-hangs", 10, false},
		{"filling-target", "world/move-target-fills", 7, false},
		{"end-of-mass-loss", "world/mass-loss-ends", 10, false},
		{"lost-controller", "world/move-loses-controller", 5, false},
		{"returning-broker", "world/lost-broker-returns", 8, false},
		{"canceled-move", "world/move-canceled", 5, false},
		{"lost-sources", "world/move-loses-sources", 5, false},
		{"wait-for-a-lost-voter", "check/lost-voter-timed", 20, false},
		{"lost-voter", "heal/voter-added", 20, false},
		{"returning-rack", "heal/replica-spread", 10, false},
		{"balancing", "heal/balanced", 30, false},
		{"promotion", "mirroring/promoted", 15, false},
		{"promotion-in-a-transaction", "mirroring/offset-pending", 5, false},
		{"forced-promotion", "mirroring/forced", 10, false},
		{"failback", "mirroring/failed-back", 10, false},
		{"failback-truncation", "shard/failback-truncated", 10, false},
	},
	"dense": {
		{"divergence", "shard/replica-truncated", 250, false},
		{"divergence-of-the-metadata", "metalog/truncated", 150, false},
		{"wiped-disk", "world/disk-wiped", 80, false},
		{"restored-disk", "world/disk-rolled-back", 100, false},
		{"restored-disk-of-an-earlier-run", "broker/rolled-back", 75, false},
		{"restored-leader", "shard/leader-rolled-back", 55, false},
		{"restored-follower", "shard/follower-rolled-back", 85, false},
		{"replaced-leader", "router/replaced-leader-withholds-end", 35, false},
		{"paused-leader", "shard/leader-resumed", 70, false},
	},
	"healing":  {{"lasting-fault", "world/lasting-fault-healed", 200, false}},
	"backup":   {{"backup", "operator/backup-created", 500, false}},
	"mirror":   {{"mirroring", "mirroring/records-compared", 400, false}},
	"trash":    {{"trash", "trash/undeleted", 170, false}},
	"retained": {{"retained-chunks", "store/range-moved", 250, false}},
	"unclean":  {{"unclean-elections", "broker/unclean-election", 250, false}},
	"aged": { // Most of these happen in every run, by its design.
		{"retention", "lifetime/retention", 1000, false},
		{"segment-roll", "lifetime/segment", 1000, false},
		{"producer-expiry", "shard/producer-expired", 1000, false},
		{"transactional-id-expiry", "lifetime/transactional-id", 1000, false},
		{"offset-expiry", "lifetime/offset", 1000, false},
		{"tombstones", "lifetime/tombstone", 1000, false},
		{"scrubbing", "lifetime/scrub-period", 1000, false},
		{"trash", "lifetime/trash", 1000, false},
		{"retained-chunks", "lifetime/retained-chunks", 500, false},
		{"erasure", "lifetime/erasure", 1000, false},
		{"short-outage", "lifetime/broker-returned-in-time", 1000, false},
		{"long-outage", "lifetime/broker-replaced", 1000, false},
		{"large-offsets", "check/offset-beyond-32-bits", 500, false},
		{"steady-load", "check/growth-ended", 1000, false},
		{"baseline", "check/growth-undone", 1000, false},
	},
}

// Checks counts the seeds of a sweep by property, and then by Held, Violated and each reason for which the check has
// left out some case, whatever its answer. In a seed that counts for neither answer, it was not applicable.
type Checks map[property.Name]map[string]int

// The answers of a check that applies.
const (
	Held     = "held"
	Violated = "violated"
)

// Add adds a number of seeds to one count.
func (c Checks) Add(name property.Name, key string, seeds int) {
	if c[name] == nil {
		c[name] = map[string]int{}
	}
	c[name][key] += seeds
}

// Applied returns the number of seeds in which the named property held or was violated.
func (c Checks) Applied(name property.Name) int { return c[name][Held] + c[name][Violated] }

// DenseRun is the probe that counts the dense seeds of a sweep.
const DenseRun = "world/dense-run"

// Vacuous describes each scenario and each check of a profile that did too little in a sweep of the given number of
// seeds. reached counts the runs by probe.
func Vacuous(profile string, seeds int, reached map[string]int, checks Checks) (vacuous []string) {
	// A count may fall short of its rate by three standard deviations, so that chance alone does not fail a sweep, and
	// a short sweep checks only what is common.
	require := func(subject string, count, rate int) {
		chance := float64(rate) / 1000
		expected := float64(seeds) * chance
		if float64(count) < expected-3*math.Sqrt(expected*(1-chance)) {
			vacuous = append(vacuous, fmt.Sprintf("%s in %d of %d seeds, expected at least %.1f%%",
				subject, count, seeds, 100*chance))
		}
	}
	if profile == "mixed" {
		seeds -= reached[DenseRun] // Its rates are those of the other seeds.
	}
	for _, w := range Witnesses[profile] {
		require("scenario "+w.Scenario+" reached "+w.Probe, reached[w.Probe], w.Rate)
	}
	for _, p := range property.All() {
		if profile == "mixed" {
			require("check "+string(p.Name)+" applied", checks.Applied(p.Name), p.Floor)
		}
	}
	return vacuous
}

// SeedsForAllPairs is the number of seeds of the default profile in which every pair of features must meet.
const SeedsForAllPairs = 20_000

// Pairs returns the pairs of features that both did something in a run with the given probes, as in "groups+tiering".
func Pairs(probes []string) []string {
	return pairs(func(probe string) bool { return slices.Contains(probes, probe) })
}

// UnmetPairs returns the pairs of features for which runs, a count by pair, has no run.
func UnmetPairs(runs map[string]int) []string {
	all := pairs(func(string) bool { return true })
	return slices.DeleteFunc(all, func(pair string) bool { return runs[pair] > 0 })
}

func pairs(reached func(probe string) bool) []string {
	list := []string{}
	var earlier []string
	for _, w := range Witnesses["mixed"] {
		if !w.Paired || !reached(w.Probe) {
			continue
		}
		for _, name := range earlier {
			list = append(list, name+"+"+w.Scenario)
		}
		earlier = append(earlier, w.Scenario)
	}
	return list
}
