package fault

// This file draws the profile Mixed. Each dimension of a run is drawn separately
// (docs/internals/design/simulator.md#what-a-seed-contains).

// mixedTopologies lists the topologies, with their shares of all seeds in percent.
var mixedTopologies = []struct {
	percent, nodes, controllers int
	replicated                  bool
}{
	{16, 1, 0, false}, {2, 3, 0, false}, {41, 3, 0, true}, {2, 2, 0, true}, {23, 4, 0, true}, {5, 5, 0, true},
	{3, 6, 0, true}, {1, 7, 0, true}, {4, 5, 1, true}, {2, 6, 3, true}, {1, 7, 3, true},
}

// mixedFamilies gives the chance of each fault family, in percent, on one broker and in a cluster.
var mixedFamilies = []struct {
	family          Family
	single, cluster uint64
}{
	{Crash, 88, 75}, {RarePath, 70, 70}, {Net, 50, 25}, {Clock, 25, 16}, {Pause, 25, 25}, {SlowDisk, 25, 25},
	{Stop, 30, 25}, {BootCrash, 30, 12}, {Boundary, 10, 6}, {ReadError, 20, 12}, {WriteError, 20, 12},
	{SyncError, 20, 12}, {RedundantDamage, 20, 12}, {NoSpace, 20, 12}, {StaleRestore, 80, 0},
	{Replica, 0, 60}, {Partition, 0, 45}, {Blackout, 0, 35}, {PeerNet, 0, 35}, {Leader, 0, 25}, {VoteCrash, 0, 12},
	{Churn, 0, 25}, {ReplicaCut, 0, 30}, {BrokenLink, 0, 25}, {Rolling, 0, 4}, {Stall, 50, 40}, {RackLoss, 0, 25},
	{Address, 0, 12}, {QuorumChurn, 0, 25}, {Copy, 0, 35},
}

// The families that destroy data. A run has those of at most one list, because each list has its own guarantee.
var (
	// lostCopies leave an intact copy of each record, or a known set of partitions without one.
	lostCopies = []Chance{{Wipe, 1, 4}, {Swap, 1, 10}, {ReplicaDamage, 2, 5}}
	// oneBadDisk is confined to one broker, and must lose nothing.
	oneBadDisk = []Chance{
		{LiveDamage, 1, 2}, {BitFlip, 1, 2}, {FatalDamage, 1, 2}, {Truncation, 1, 2}, {DirectDamage, 1, 4},
		{JournalDamage, 1, 2},
	}
	// anyDamage may hit the last copy, and must be detected.
	anyDamage = []Chance{
		{BitFlip, 1, 3}, {FatalDamage, 1, 2}, {Truncation, 1, 3}, {DirectDamage, 1, 3}, {JournalDamage, 1, 3},
	}
)

// drawMixed returns the profile that a seed has under Mixed, or another name with the base anyOfMix.
func drawMixed(seed uint64, name string) Profile {
	s := NewRand(seed, StreamProfile, 26).Seq()
	p := Profile{Name: name, ServerDefaults: true, ByProgress: NewRand(seed, StreamProfile, 77).Below(0, 14) > 0}
	p.Unscripted = name == Mixed && KnobScripted.Rand(seed).Seq().OneIn(2)
	p.drawTopology(s)
	needsThree := name == Unclean || name == FiniteCapacity
	if name == Mirror || needsThree && (!p.Replicated || p.Nodes < 3) {
		p.Nodes, p.Controllers, p.Cluster, p.Replicated = 3, 0, true, true
	}
	// A single broker gets more appends and disk faults, and runs faster.
	if name == Retained && seed%4 > 0 || name == Damage && (seed%2 > 0 || !p.Replicated) {
		p.Nodes, p.Controllers, p.Cluster, p.Replicated = 1, 0, false, false
	}
	p.drawHealingTopology(seed)
	p.Features = Features{
		Groups: s.OneIn(3), Transactions: s.OneIn(3), Share: s.OneIn(4), Compacted: s.OneIn(3), Tiered: s.OneIn(4),
		Policies: s.OneIn(4), Healing: p.Healing,
	}
	p.Mirrored = name == Mirror || p.Replicated && s.OneIn(8) && !p.Unscripted
	p.Transactions = p.Transactions || p.Mirrored && s.OneIn(4) // much of a mirror deals with them
	p.Plain = s.OneIn(2)
	if p.Replicated && p.Nodes >= 3 {
		p.LogDirs = s.OneIn(3)
		p.Upgrade = s.OneIn(9)
	}
	p.LargeJournal = p.Cluster && !s.OneIn(4)
	// Only the files of stopped brokers show whether compaction has kept every latest value.
	p.NoFinalRestart = p.Cluster && !p.Compacted && s.OneIn(2)
	p.drawFamilies(s)
	p.Erratic = s.OneIn(2)
	p.Streams = NewRand(seed, StreamProfile, 1071).Below(0, 5) == 0
	p.Retained = p.Retained || name == Retained || NewRand(seed, StreamProfile, 85).Seq().OneIn(2)
	p.Trash = p.Trash || name == Trash || NewRand(seed, StreamProfile, 80).Seq().OneIn(3)
	return p
}

// drawsAllFeatures reports whether p is Mixed, or differs from it only in its chances.
func (p *Profile) drawsAllFeatures() bool {
	return p.Name == Mixed || p.Name == Damage || p.Name == Unclean || p.Name == FiniteCapacity
}

func (p *Profile) drawTopology(s *Seq) {
	at := s.Below(100)
	for _, t := range mixedTopologies {
		at -= t.percent
		if at < 0 {
			p.Nodes, p.Controllers, p.Cluster, p.Replicated = t.nodes, t.controllers, t.nodes > 1, t.replicated
			return
		}
	}
}

// drawFamilies lists the chances of the fault families. Some runs have fewer faults, so that their clients get further.
func (p *Profile) drawFamilies(s *Seq) {
	rarity := Pick[uint64](s, 1, 1, 1, 2, 4)
	if p.Name == Mixed { // Its runs are shorter.
		rarity = max(1, rarity/2)
	}
	for _, f := range mixedFamilies {
		percent := f.single
		if p.Cluster {
			percent = f.cluster
		}
		if p.Upgrade && f.family == Rolling {
			percent = 100 * rarity
		}
		p.Families = append(p.Families, Chance{f.family, percent, 100 * rarity})
	}
	staleLeaderOneIn := uint64(12)
	if p.Mirrored { // only an unclean election makes a mirror's source diverge
		staleLeaderOneIn = 3
	} else if p.Tiered || p.Compacted { // or a log diverge from remote storage, or in its compacted part
		staleLeaderOneIn = 5
	}
	switch {
	case p.Name == Unclean:
		p.addLostCopies(1)
	case p.Name == Damage, !p.Cluster && s.OneIn(3), p.Replicated && s.OneIn(24):
		p.addAnyDamage()
	case p.Replicated && p.Nodes >= 3 && p.Controllers != 1 && s.OneIn(6):
		p.addBadDisk()
	case p.Replicated:
		p.addLostCopies(staleLeaderOneIn)
	case p.Cluster:
		p.Families = append(p.Families, Chance{Wipe, 1, 4}, Chance{Swap, 1, 8})
	}
}

// addAnyDamage adds the families that may destroy the last copy of a record.
func (p *Profile) addAnyDamage() {
	p.Families = append(p.Families, anyDamage...)
	if p.Cluster {
		p.Families = append(p.Families, Chance{StaleRestore, 1, 4})
	}
}

// addBadDisk adds the families that damage the disk of one broker.
func (p *Profile) addBadDisk() {
	p.BadDisk = true
	p.Families = append(p.Families, oneBadDisk...)
}

// addLostCopies adds the families that destroy some of the copies in a replicated cluster.
func (p *Profile) addLostCopies(staleLeaderOneIn uint64) {
	p.Families = append(p.Families, lostCopies...)
	p.Families = append(p.Families, Chance{StaleLeader, 1, staleLeaderOneIn})
	if p.LogDirs {
		p.Families = append(p.Families, Chance{DiskLoss, 1, 2}, Chance{DiskChange, 1, 2})
	}
}
