package fault

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
)

// Healing is the name of the profile in which every run has a lasting fault for self-healing.
const Healing = "healing"

// HealingSetup makes the brokers report their load, so that the controller heals the cluster, with timeouts that the
// faults of the chaos phase exceed. Afterwards the run may have a lasting fault, which the controller must heal.
type HealingSetup struct {
	TimeoutMs   int64 `json:"timeout_ms"`            // replica.replacement.timeout.ms
	Rate        int64 `json:"rate"`                  // self.healing.throttled.rate
	LostPercent int64 `json:"lost_percent"`          // self.healing.max.lost.percent
	Balance     bool  `json:"balance,omitempty"`     // auto.balance.enable
	Maintenance bool  `json:"maintenance,omitempty"` // lasts for the whole run
	// DiskBytes is the size that each broker reports for each disk. Its logs and other files count as used.
	DiskBytes int64 `json:"disk_bytes"`
	// Cramped, if not nil, is a node whose other files always leave no room for a new replica.
	Cramped *int `json:"cramped,omitempty"`
	// FillAt, if not zero, is when other files fill the disk of Victim until the chaos phase ends.
	FillAt event.Time `json:"fill_at_ns,omitempty"`
	// TightPercent, if not 0, is the room of each disk during the lasting fault, in percent of the largest log.
	TightPercent int64 `json:"tight_percent,omitempty"`
	// Fault is the lasting fault, or "". It hits Victim, or the next node that the metadata quorum can spare.
	Fault  string `json:"fault"`
	Victim int    `json:"victim"`
	// Then, if set, happens as soon as the controller has started to replace a replica.
	Then string `json:"then,omitempty"`
}

// The values of HealingSetup.Fault.
const (
	HealLost     = "lost"      // a broker stays down
	HealLostPair = "lost-pair" // two do
	HealLostRack = "lost-rack" // one does, preferably a voter that is alone in its rack
	HealFilling  = "filling"   // other files fill its disks
	HealSlow     = "slow"      // its flushes take long
	HealHung     = "hung"      // its disk stops responding
)

// The values of HealingSetup.Then. The target is the first broker that gets a replica of the victim.
const (
	ThenTargetLost  = "target-lost"
	ThenTargetHangs = "target-hangs" // its disk stops responding
	ThenTargetFills = "target-fills" // other files fill its disks
	ThenFailover    = "failover"     // the controller crashes
	ThenReturns     = "returns"      // the first victim returns; if healing is paused, once it is long overdue
	ThenCanceled    = "canceled"     // an operator cancels the move
	ThenSourcesLost = "sources-lost" // the in-sync replicas crash for a while, and the disks of the target fill up
)

var (
	healingFaults    = []string{HealLost, HealLostPair, HealLostRack, HealFilling, HealSlow, HealHung}
	healingFollowUps = []string{
		ThenTargetLost, ThenTargetHangs, ThenTargetFills, ThenFailover, ThenReturns, ThenCanceled, ThenSourcesLost,
	}
)

// slowHealingRate, in bytes per second, makes the copies outlast the next reports.
const slowHealingRate = 16 << 10

// drawHealingTopology gives self-healing to most replicated runs, and a spare broker to most of the profile Healing.
func (p *Profile) drawHealingTopology(seed uint64) {
	s := NewRand(seed, StreamProfile, 86).Seq()
	p.Healing = p.Name == Healing || p.Replicated && !s.OneIn(8)
	if p.Name == Healing {
		p.Nodes, p.Cluster, p.Replicated = max(p.Nodes, Pick(s, 3, 4, 4, 4, 5, 5)), true, true
	}
}

// DrawHealing sets h.Healing.
func DrawHealing(h *Header, p *Profile) {
	s := KnobHealing.Rand(h.Seed).Seq()
	x := &HealingSetup{
		TimeoutMs: int64(s.Between(1000, 3000)), Rate: int64(s.LogBetween(32, 4096)) << 10,
		LostPercent: Pick[int64](s, 30, 30, 100), Balance: s.OneIn(5), Maintenance: s.OneIn(16),
		DiskBytes: Pick[int64](s, 2, 16, 1024) << 20, Victim: s.Below(h.NodeCount()),
	}
	if h.HasOverload() { // The controller watches the overload, and has no other reason to move its partition.
		x.Balance, x.DiskBytes, x.Rate = false, 1<<30, max(x.Rate, 1<<20)
		h.Healing = x
		return
	}
	hasSpare := h.BrokerCount() > 3
	isScripted := !p.Unscripted || hasSpare && h.Controllers > 0 && s.OneIn(3) // Few topologies allow ThenSourcesLost.
	switch {
	case isScripted && (p.Name == Healing || hasSpare && !s.OneIn(10) || h.NodeCount() > 2 && s.OneIn(12)):
		x.drawLastingFault(h, s)
	case !isScripted && hasSpare && s.OneIn(8): // Many moves end before they can be canceled.
		x.Fault, x.Then, x.Rate = HealLost, ThenCanceled, slowHealingRate
	case s.OneIn(2): // Few faults outlast this timeout, as in production.
		x.TimeoutMs = 10_000
	}
	// A nearly full disk also lets the brokers purge the trash, which weakens its checker.
	if (hasSpare || s.OneIn(3)) && s.OneIn(4) {
		x.Cramped = new(s.Below(h.NodeCount()))
	}
	if (hasSpare || s.OneIn(3)) && s.OneIn(3) {
		x.FillAt = event.Time(s.Between(500, 4000)) * event.Millisecond
	}
	if h.Store.LargestBatch > 0 {
		x.Rate = max(x.Rate, 1<<20)
	}
	if x.Fault == HealSlow { // the other disks must be far faster, even when they are unlucky
		h.Disk.Flush, h.Disk.TailRatio = min(h.Disk.Flush, 300*event.Microsecond), min(h.Disk.TailRatio, 50)
	}
	if x.Then == ThenTargetHangs || x.Fault == HealHung && x.Then == ThenTargetLost {
		// Only a report shows whether a hung broker is down.
		x.LostPercent = 100
	}
	if x.Fault == HealLostRack && hasSpare {
		h.Racks, h.Voters, x.Victim = 3, 3, 2
	}
	if x.Fault == HealLost && h.Racks > 0 && h.BrokerCount() > 4 && s.OneIn(2) {
		// The controller has a choice of racks here, which can be judged only if nothing else limits it.
		x.Then, x.Balance, x.Cramped, x.TightPercent = "", false, nil, 0
	}
	if x.Cramped != nil || x.TightPercent > 0 {
		// A broker counts its spare segments as room, but the disks that such a run reports do not contain them.
		h.Store.SparePercent = 0
	}
	h.Healing = x
}

func (x *HealingSetup) drawLastingFault(h *Header, s *Seq) {
	x.Fault = Pick(s, Pick(s, HealLost, HealLostPair), Pick(s, healingFaults...), Pick(s, healingFaults...))
	x.TightPercent = Pick[int64](s, 0, 0, int64(s.Between(110, 190)))
	switch {
	case h.Controllers > 0 && h.BrokerCount() > 3 && !s.OneIn(8): // Only then does the quorum outlast most brokers.
		x.Fault, x.Then, x.Victim, x.TightPercent = HealLost, ThenSourcesLost, x.Victim%h.BrokerCount(), 0
	case x.Fault == HealFilling || x.Fault == HealSlow:
		x.Victim %= h.BrokerCount()
	case x.Fault == HealLostPair && !s.OneIn(3):
		x.Then = ThenReturns
	case s.OneIn(2): // These often lack a target that the cluster can spare.
		x.Then = Pick(s, ThenTargetLost, ThenTargetHangs, ThenTargetFills)
	case !s.OneIn(12):
		x.Then = Pick(s, ThenTargetHangs, ThenFailover, ThenFailover, ThenReturns, ThenCanceled, ThenCanceled)
	}
	if x.Then == ThenTargetFills || x.Then == ThenCanceled {
		x.Rate = slowHealingRate
	}
}

// validate accepts a nil setup.
func (x *HealingSetup) validate(h *Header) error {
	if x == nil || h.Aged != nil { // An aged run has the documented defaults.
		return nil
	}
	last := h.NodeCount() - 1
	return cmp.Or(
		within("nodes of a run with healing", 2, h.NodeCount()+1, h.NodeCount()),
		oneOf("healing fault", x.Fault, append([]string{""}, healingFaults...)),
		oneOf("healing then", x.Then, append([]string{""}, healingFollowUps...)),
		within("healing timeout_ms", 1000, 10_000, x.TimeoutMs),
		within("healing rate", 1024, 1<<40, x.Rate),
		within("healing lost_percent", 0, 100, x.LostPercent),
		within("healing disk_bytes", 1<<10, 1<<50, x.DiskBytes),
		within("healing victim", 0, last, x.Victim),
		within("healing cramped", 0, last, *cmp.Or(x.Cramped, new(0))),
	)
}
