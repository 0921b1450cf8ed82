package fault

import "slices"

// Profile selects the topology of a run and the probability of each fault family.
type Profile struct {
	Name         string
	Weight       int // relative frequency under AnySingle or AnyCluster; 0 for never
	Families     []Chance
	Cluster      bool // several brokers in most runs
	Replicated   bool // with Cluster: topics are replicated
	LogDirs      bool // with Replicated: each store has its own disk
	BadDisk      bool // with Replicated: all damage hits one disk and no data may be lost
	Policies     bool // topics use codecs, oversized batches, throttles or unclean elections
	Compacted    bool // most topics are compacted
	Groups       bool // clients include group members
	Transactions bool // the clients are transactional
	Tiered       bool // topics use tiered storage
	Share        bool // clients include share consumers
}

// Chance enables a family with probability Num/Den.
type Chance struct {
	Family   Family
	Num, Den uint64
}

// These names select a profile by seed. The run is the same as if that profile had been named directly.
const (
	Mixed      = "mixed"    // any topology and workload
	AnySingle  = "drawn"    // a single-broker profile
	AnyCluster = "clusters" // a cluster profile
)

// mix lists the profiles that Mixed selects from. A name that is repeated is selected more often.
var mix = []string{
	Disks, Upgrade,
	Policies, PoliciesCluster,
	AnySingle, AnySingle, AnySingle, AnyCluster, AnyCluster, AnyCluster, AnyCluster,
	Compaction, CompactionCluster, Groups, GroupsCluster, Transactions, TransactionsCluster,
	Share, ShareCluster, Tier, TierCluster,
}

// mirrorOneIn is the share of seeds for which Mixed selects Mirror, whose runs are several times as long as others.
const mirrorOneIn = 64

// profiles lists all profiles. Most include crashes, because other faults matter most when volatile state is lost
// too.
var profiles = []Profile{
	{Name: "calm", Weight: 1},
	{Name: "crash", Weight: 4, Families: []Chance{{Crash, 1, 1}}},
	{Name: "disk", Weight: 4, Families: []Chance{
		{Crash, 7, 8}, {SlowDisk, 1, 4}, {ReadError, 1, 4}, {WriteError, 1, 4}, {SyncError, 1, 4},
		{RedundantDamage, 1, 4}, {NoSpace, 1, 6},
		{StaleRestore, 1, 4}, {FatalDamage, 1, 8}, {Net, 1, 4}, {JournalDamage, 1, 4}, {RarePath, 1, 2},
	}},
	{
		Name: "starts", Weight: 3, Families: []Chance{{BootCrash, 7, 8}, {Stop, 7, 8}, {Crash, 1, 2}, {SyncError, 1, 8},
			{RedundantDamage, 1, 8}, {Net, 1, 2}},
	},
	{Name: "network", Weight: 4, Families: []Chance{{Net, 1, 1}, {Crash, 7, 8}}},
	{Name: "clock", Weight: 2, Families: []Chance{{Clock, 1, 1}, {Crash, 7, 8}, {Net, 1, 4}}},
	{Name: "pauses", Weight: 2, Families: []Chance{{Pause, 1, 1}, {Crash, 7, 8}, {Net, 1, 2}, {SlowDisk, 1, 4}}},
	{Name: "boundaries", Weight: 1, Families: []Chance{{Boundary, 1, 1}, {Crash, 7, 8}, {Net, 1, 4}}},
	{
		Name: "rot", Weight: 1, Families: []Chance{{Crash, 1, 1}, {BitFlip, 1, 2}, {FatalDamage, 3, 4},
			{Truncation, 1, 2}, {DirectDamage, 1, 2}, {JournalDamage, 1, 2}},
	},
	{Name: "full", Families: []Chance{{NoSpace, 1, 1}, {Crash, 1, 2}}},
	{Name: "older", Families: []Chance{{StaleRestore, 1, 1}, {Crash, 1, 2}}},
	{Name: "all", Weight: 4, Families: []Chance{
		{Crash, 7, 8}, {Net, 1, 2}, {SlowDisk, 1, 3}, {ReadError, 1, 4}, {WriteError, 1, 4}, {Clock, 1, 3},
		{Pause, 1, 3},
		{Boundary, 1, 8}, {BitFlip, 1, 16}, {SyncError, 1, 8}, {BootCrash, 1, 4}, {Stop, 1, 4}, {RedundantDamage, 1, 4},
		{NoSpace, 1, 8}, {StaleRestore, 1, 8},
		{FatalDamage, 1, 16}, {Truncation, 1, 16}, {DirectDamage, 1, 16}, {RarePath, 1, 2},
	}},
	{Name: "quorum-calm", Weight: 1, Cluster: true},
	{Name: "quorum", Weight: 6, Cluster: true, Families: []Chance{
		{Crash, 7, 8}, {Partition, 3, 4}, {PeerNet, 1, 2}, {Net, 1, 8}, {Clock, 1, 4}, {Pause, 1, 4}, {SlowDisk, 1, 4},
		{Stop, 1, 4},
		{Wipe, 1, 4}, {Swap, 1, 8},
		{Leader, 1, 2}, {VoteCrash, 1, 3}, {RarePath, 1, 2},
	}},
	{Name: "quorum-all", Weight: 8, Cluster: true, Families: []Chance{
		{Crash, 7, 8}, {Partition, 1, 2}, {PeerNet, 1, 2}, {Net, 1, 4}, {Clock, 1, 4}, {Pause, 1, 4}, {SlowDisk, 1, 4},
		{Stop, 1, 4},
		{Wipe, 1, 4}, {Swap, 1, 8}, {Leader, 1, 4}, {VoteCrash, 1, 4}, {BootCrash, 1, 4}, {ReadError, 1, 4},
		{WriteError, 1, 4}, {SyncError, 1, 4},
		{RedundantDamage, 1, 4}, {NoSpace, 1, 6}, {Boundary, 1, 8}, {RarePath, 1, 2},
	}},
	{Name: "replicas-calm", Weight: 1, Cluster: true, Replicated: true},
	{Name: "replicas", Weight: 10, Cluster: true, Replicated: true, Families: []Chance{
		{Crash, 3, 4}, {Replica, 3, 4}, {Partition, 1, 2}, {Blackout, 1, 2}, {Wipe, 1, 3}, {PeerNet, 1, 3},
		{Pause, 1, 4}, {SlowDisk, 1, 4},
		{Stop, 1, 4}, {Leader, 1, 4}, {Net, 1, 8}, {Clock, 1, 8}, {Swap, 1, 8}, {Churn, 1, 2}, {RarePath, 1, 2},
		{ReplicaCut, 1, 3},
	}},
	{Name: "replicas-all", Weight: 10, Cluster: true, Replicated: true, Families: []Chance{
		{Crash, 3, 4}, {Replica, 1, 2}, {Partition, 1, 2}, {Blackout, 1, 3}, {Wipe, 1, 3}, {PeerNet, 1, 2},
		{Pause, 1, 4}, {SlowDisk, 1, 4},
		{Stop, 1, 4}, {Leader, 1, 4}, {Net, 1, 4}, {Clock, 1, 4}, {Swap, 1, 8}, {VoteCrash, 1, 4}, {BootCrash, 1, 4},
		{ReadError, 1, 4},
		{WriteError, 1, 4}, {SyncError, 1, 4}, {RedundantDamage, 1, 4}, {NoSpace, 1, 6}, {Boundary, 1, 8},
		{ReplicaDamage, 1, 4}, {Churn, 1, 6}, {RarePath, 1, 2}, {ReplicaCut, 1, 3},
	}},
	{Name: Disks, Cluster: true, Replicated: true, LogDirs: true, Families: []Chance{
		{DiskLoss, 1, 1}, {Crash, 1, 2}, {Replica, 1, 3}, {Partition, 1, 3}, {Leader, 1, 4}, {Stop, 1, 4},
		{BootCrash, 1, 4},
	}},
	{Name: Upgrade, Cluster: true, Replicated: true, LogDirs: true, Families: []Chance{
		{Rolling, 1, 1}, {DiskLoss, 1, 2}, {Crash, 1, 2}, {Partition, 1, 4}, {Blackout, 1, 4}, {SlowDisk, 1, 4},
	}},
	{Name: "replicas-rot", Weight: 1, Cluster: true, Replicated: true, Families: []Chance{
		{Crash, 3, 4}, {Replica, 1, 4}, {Partition, 1, 4}, {SlowDisk, 1, 4}, {ReplicaDamage, 1, 4}, {BitFlip, 1, 3},
		{FatalDamage, 1, 3}, {Truncation, 1, 3}, {DirectDamage, 1, 4}, {StaleRestore, 1, 4},
	}},
	{Name: "replicas-bad-disk", Weight: 3, Cluster: true, Replicated: true, BadDisk: true, Families: []Chance{
		{Crash, 1, 2}, {Replica, 1, 2}, {Partition, 1, 4}, {Blackout, 1, 4}, {SlowDisk, 1, 4}, {LiveDamage, 1, 2},
		{BitFlip, 1, 2}, {FatalDamage, 1, 2}, {Truncation, 1, 2}, {DirectDamage, 1, 4}, {JournalDamage, 1, 2},
	}},
}

// Profiles returns the valid profile names, the default first.
func Profiles() []string {
	names := []string{Mixed, AnySingle, AnyCluster, Compaction, CompactionCluster, Groups, GroupsCluster, Transactions,
		TransactionsCluster}
	names = append(names, Policies, PoliciesCluster)
	names = append(names, Share, ShareCluster, Tier, TierCluster, Mirror)
	for i := range profiles {
		names = append(names, profiles[i].Name)
	}
	return names
}

// ProfileOf resolves a profile name for a seed and reports whether the name is valid. "" means AnySingle.
func ProfileOf(seed uint64, name string) (Profile, bool) {
	if name == Mixed {
		r := NewRand(seed, StreamProfile, 26)
		name = mix[r.Below(0, len(mix))]
		if r.Below(1, mirrorOneIn) == 0 {
			name = Mirror
		}
	}
	if name == Mirror {
		return Profile{Name: Mirror}, true
	}
	if name == "" || name == AnySingle || name == AnyCluster {
		return drawProfile(seed, name == AnyCluster), true
	}
	if name == Policies || name == PoliciesCluster {
		p := drawBaseProfile(seed, name, name == PoliciesCluster)
		p.Policies, p.Compacted = true, seed%8 == 0
		return p, true
	}
	if name == Compaction || name == CompactionCluster {
		p := drawBaseProfile(seed, name, name == CompactionCluster)
		p.Compacted = true
		return p, true
	}
	if name == Transactions || name == TransactionsCluster {
		p := drawBaseProfile(seed, name, name == TransactionsCluster)
		p.Transactions = true
		return p, true
	}
	if name == Tier || name == TierCluster {
		return drawTierProfile(seed, name), true
	}
	if name == Share || name == ShareCluster {
		return drawShareProfile(seed, name), true
	}
	if name == Groups || name == GroupsCluster {
		p := drawBaseProfile(seed, name, name == GroupsCluster)
		p.Groups = true
		return p, true
	}
	for i := range profiles {
		if profiles[i].Name == name {
			return profiles[i], true
		}
	}
	return Profile{}, false
}

func drawProfile(seed uint64, cluster bool) Profile {
	among := slices.DeleteFunc(slices.Clone(profiles), func(p Profile) bool { return p.Cluster != cluster })
	total := 0
	for _, p := range among {
		total += p.Weight
	}
	at := NewRand(seed, StreamProfile, 0).Below(0, total)
	for _, p := range among {
		at -= p.Weight
		if at < 0 {
			return p
		}
	}
	panic("fault: no profile has a weight")
}

// Enabled reports whether family f is enabled for a seed. The result does not depend on the profile's other families.
func (p *Profile) Enabled(seed uint64, f Family) bool {
	for _, c := range p.Families {
		if c.Family == f {
			return NewRand(seed, StreamFamilies, uint64(specOf(f).stream)).At(0)%c.Den < c.Num
		}
	}
	return false
}
