package fault

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Profile selects the topology and workload of a run, and the probability of each fault family.
type Profile struct {
	Name       string
	Weight     int // relative frequency under AnySingle or AnyCluster; 0 for never
	Families   []Chance
	Cluster    bool // several brokers in most runs
	Nodes      int  // with Cluster: how many; 0 to draw that
	Replicated bool // with Cluster: topics are replicated
	Upgrade    bool // with Replicated: the brokers start as an older release
	LogDirs    bool // with Replicated: each store has its own disk
	BadDisk    bool // with Replicated: all damage hits one disk and no data may be lost
	Features
	Plain bool // with Transactions: plain producers and consumers run too, on topics of their own
	// LargeJournal leaves out the tiny journals and frequent checkpoints, which test the store but slow down the run.
	LargeJournal   bool
	NoFinalRestart bool // see Header
	ServerDefaults bool // see Header
	Controllers    int  // see Header
	ByProgress     bool // faults wait for acknowledged batches, and producers spread theirs over the run
	Unscripted     bool // none but the rarest scripted scenarios; see Plan.IsScripted

	summary string // one line of help
	// base says where the topology and the faults come from. If the profile has a base but no features, a run is the
	// same as if the base had been named directly.
	base base
	// vary, if set, adds features or families for some seeds.
	vary func(p *Profile, seed uint64)
}

// base is a set of profiles from which a seed draws one.
type base uint8

const (
	ownFaults         base = iota // none: the profile lists its own topology and families
	anyOfMix                      // see drawMixed
	singleBroker                  // by weight, the profiles without Cluster
	anyCluster                    // by weight, those with Cluster
	replicatedCluster             // by weight, those with Replicated
)

// Features are the optional parts of a workload.
type Features struct {
	Policies     bool // topics use codecs, oversized batches, throttles or unclean elections
	Compacted    bool // most topics are compacted
	Groups       bool // clients include group members
	Transactions bool // clients include transactional ones
	Tiered       bool // topics use tiered storage
	Share        bool // clients include share consumers
	Erratic      bool // clients include erratic ones
	Streams      bool // clients include the erratic members of a streams group
	Trash        bool // deleted topics are kept, and a client undeletes some
	Retained     bool // the stores and the batches are sized so that many journal chunks are retained
	Mirrored     bool // a second cluster mirrors the topics
	Healing      bool // the controller heals the cluster
}

// Chance enables a family with probability Num/Den.
type Chance struct {
	Family   Family
	Num, Den uint64
}

// Profile names that code refers to. The table below describes them.
const (
	Mixed               = "mixed"
	AnySingle           = "single-broker"
	AnyCluster          = "clusters"
	Transactions        = "transactions"
	TransactionsCluster = "transactions-clusters"
	TransactionsUnclean = "transactions-unclean"
	Tier                = "tier"
	TierCluster         = "tier-clusters"
	GroupsShare         = "groups-share"
	Growth              = "growth"
	Mirror              = "mirror"
	Backup              = "backup"
	Damage              = "damage"
	Unclean             = "unclean"
	Dense               = "dense"
	Large               = "large"
	FiniteCapacity      = "capacity"
	Planned             = "planned"
)

// profiles lists all profiles, the default first. Most include crashes, because other faults matter most when volatile
// state is lost too. The order of those with a weight decides which one a seed selects.
var profiles = []Profile{
	{Name: Mixed, summary: "any topology, workloads, features and faults; half of its seeds are dense", base: anyOfMix},
	{
		Name: AnySingle, summary: "a single-broker fault profile, chosen by the seed",
		base: singleBroker,
	},
	{Name: AnyCluster, summary: "a cluster fault profile, chosen by the seed", base: anyCluster},

	{
		Name: "calm", summary: "one broker, no faults",
		Weight: 1,
	},
	{
		Name: "crash", summary: "one broker, process kills and power losses",
		Weight: 4, Families: []Chance{{Crash, 1, 1}},
	},
	{
		Name: "disk-errors", summary: "one broker, I/O errors and a slow disk",
		Weight: 4, Families: []Chance{
			{Crash, 7, 8}, {SlowDisk, 1, 4}, {ReadError, 1, 4}, {WriteError, 1, 4}, {SyncError, 1, 4},
			{RedundantDamage, 1, 4}, {NoSpace, 1, 6}, {StaleRestore, 1, 4}, {FatalDamage, 1, 8}, {Net, 1, 4},
			{JournalDamage, 1, 4}, {RarePath, 1, 2},
		},
	},
	{
		Name: "restarts", summary: "one broker, clean shutdowns and crashes during startup",
		Weight: 3, Families: []Chance{
			{BootCrash, 7, 8}, {Stop, 7, 8}, {Crash, 1, 2}, {SyncError, 1, 8}, {RedundantDamage, 1, 8}, {Net, 1, 2},
		},
	},
	{
		Name: "network", summary: "one broker, faults on client connections",
		Weight: 4, Families: []Chance{{Net, 1, 1}, {Crash, 7, 8}},
	},
	{
		Name: "clock", summary: "one broker, clocks that jump, stop or drift",
		Weight: 2, Families: []Chance{{Clock, 1, 1}, {Crash, 7, 8}, {Net, 1, 4}},
	},
	{
		Name: "pauses", summary: "one broker, pauses of the process or of one worker",
		Weight: 2, Families: []Chance{{Pause, 1, 1}, {Crash, 7, 8}, {Net, 1, 2}, {SlowDisk, 1, 4}},
	},
	{
		Name: "boundaries", summary: "one broker, extreme configuration and request sizes",
		Weight: 1, Families: []Chance{{Boundary, 1, 1}, {Crash, 7, 8}, {Net, 1, 4}},
	},
	{
		Name: "corruption", summary: "one broker, corrupt, truncated or deleted files",
		Weight: 1, Families: []Chance{
			{Crash, 1, 1}, {BitFlip, 1, 2}, {FatalDamage, 3, 4}, {Truncation, 1, 2}, {DirectDamage, 1, 2},
			{JournalDamage, 1, 2},
		},
	},
	{
		Name: "disk-full", summary: "one broker, a full disk",
		Families: []Chance{{NoSpace, 1, 1}, {Crash, 1, 2}},
	},
	{
		Name: "all-faults", summary: "one broker, all kinds of faults",
		Weight: 4, Families: []Chance{
			{Crash, 7, 8}, {Net, 1, 2}, {SlowDisk, 1, 3}, {ReadError, 1, 4}, {WriteError, 1, 4}, {Clock, 1, 3},
			{Pause, 1, 3}, {Boundary, 1, 8}, {BitFlip, 1, 16}, {SyncError, 1, 8}, {BootCrash, 1, 4}, {Stop, 1, 4},
			{RedundantDamage, 1, 4}, {NoSpace, 1, 8}, {StaleRestore, 1, 8}, {FatalDamage, 1, 16}, {Truncation, 1, 16},
			{DirectDamage, 1, 16}, {RarePath, 1, 2},
		},
	},
	{
		Name: "quorum", summary: "a cluster with unreplicated topics: crashes, partitions, wiped disks",
		Weight: 6, Cluster: true, Families: []Chance{
			{Crash, 7, 8}, {Partition, 3, 4}, {PeerNet, 1, 2}, {Net, 1, 8}, {Clock, 1, 4}, {Pause, 1, 4},
			{SlowDisk, 1, 4}, {Stop, 1, 4}, {Wipe, 1, 4}, {Swap, 1, 8}, {Leader, 1, 2}, {VoteCrash, 1, 3},
			{RarePath, 1, 2}, {BrokenLink, 1, 4},
		},
	},
	{
		Name: "quorum-all", summary: "like quorum, with disk errors too",
		Weight: 8, Cluster: true, Families: []Chance{
			{Crash, 7, 8}, {Partition, 1, 2}, {PeerNet, 1, 2}, {Net, 1, 4}, {Clock, 1, 4}, {Pause, 1, 4},
			{SlowDisk, 1, 4}, {Stop, 1, 4}, {Wipe, 1, 4}, {Swap, 1, 8}, {Leader, 1, 4}, {VoteCrash, 1, 4},
			{BootCrash, 1, 4}, {ReadError, 1, 4}, {WriteError, 1, 4}, {SyncError, 1, 4}, {RedundantDamage, 1, 4},
			{NoSpace, 1, 6}, {Boundary, 1, 8}, {RarePath, 1, 2}, {BrokenLink, 1, 4},
		},
	},
	{
		Name: "replicas", summary: "a cluster with replicated topics: crashes, partitions, wiped disks",
		Weight: 10, Cluster: true, Replicated: true, Families: []Chance{
			{Crash, 3, 4}, {Replica, 3, 4}, {Partition, 1, 2}, {Blackout, 1, 2}, {Wipe, 1, 3}, {PeerNet, 1, 3},
			{Pause, 1, 4}, {SlowDisk, 1, 4}, {Stop, 1, 4}, {Leader, 1, 4}, {Net, 1, 8}, {Clock, 1, 8}, {Swap, 1, 8},
			{Churn, 1, 2}, {RarePath, 1, 2}, {ReplicaCut, 1, 3}, {BrokenLink, 1, 4},
		},
	},
	{
		Name: "replicas-all", summary: "like replicas, with disk errors too",
		Weight: 10, Cluster: true, Replicated: true, Families: []Chance{
			{Crash, 3, 4}, {Replica, 1, 2}, {Partition, 1, 2}, {Blackout, 1, 3}, {Wipe, 1, 3}, {PeerNet, 1, 2},
			{Pause, 1, 4}, {SlowDisk, 1, 4}, {Stop, 1, 4}, {Leader, 1, 4}, {Net, 1, 4}, {Clock, 1, 4}, {Swap, 1, 8},
			{VoteCrash, 1, 4}, {BootCrash, 1, 4}, {ReadError, 1, 4}, {WriteError, 1, 4}, {SyncError, 1, 4},
			{RedundantDamage, 1, 4}, {NoSpace, 1, 6}, {Boundary, 1, 8}, {ReplicaDamage, 1, 4}, {Churn, 1, 6},
			{RarePath, 1, 2}, {ReplicaCut, 1, 3}, {BrokenLink, 1, 4},
		},
	},
	{
		Name: "disk-loss", summary: "a cluster with several disks per broker, which fail or are replaced",
		Cluster: true, Replicated: true, LogDirs: true, Families: []Chance{
			{DiskLoss, 1, 1}, {Crash, 1, 2}, {Replica, 1, 3}, {Partition, 1, 3}, {Leader, 1, 4}, {Stop, 1, 4},
			{BootCrash, 1, 4},
		},
	},
	{
		Name: "disk-changes", summary: "like disk-loss, with added and cordoned disks, moves and lost journals",
		Cluster: true, Replicated: true, LogDirs: true, Families: []Chance{
			{DiskChange, 1, 1}, {DiskLoss, 1, 3}, {Crash, 1, 2}, {Replica, 1, 3}, {Partition, 1, 3}, {BootCrash, 1, 3},
			{ReplicaDamage, 1, 2},
		},
	},
	{
		Name: Planned, summary: "acks=1 writes during restarts, elections, reassignments and moves between disks",
		Cluster: true, Nodes: 4, Replicated: true, LogDirs: true, LargeJournal: true,
		Families: []Chance{{Rolling, 2, 3}, {Crash, 1, 4}},
	},
	{
		Name: "upgrade", summary: "like disk-loss, with rolling upgrades, rollbacks and finalization",
		Cluster: true, Replicated: true, LogDirs: true, Upgrade: true, Families: []Chance{
			{Rolling, 1, 1}, {DiskLoss, 1, 2}, {Crash, 1, 2}, {Partition, 1, 4}, {Blackout, 1, 4}, {SlowDisk, 1, 4},
		},
	},
	{
		Name: "replicas-bad-disk", summary: "a cluster with corruption on one disk, which must lose no data",
		Weight: 3, Cluster: true, Replicated: true, BadDisk: true, Families: []Chance{
			{Crash, 1, 2}, {Replica, 1, 2}, {Partition, 1, 4}, {Blackout, 1, 4}, {SlowDisk, 1, 4}, {LiveDamage, 1, 2},
			{BitFlip, 1, 2}, {FatalDamage, 1, 2}, {Truncation, 1, 2}, {DirectDamage, 1, 4}, {JournalDamage, 1, 2},
		},
	},

	{
		Name: "compaction", summary: "one broker, compacted topics",
		base: singleBroker, Features: Features{Compacted: true},
	},
	{
		Name: "compaction-clusters", summary: "a cluster, compacted topics",
		base: replicatedCluster, Features: Features{Compacted: true},
	},
	{
		Name: "policies", summary: "one broker, unusual topic configs, such as codecs and batch limits",
		base: singleBroker, Features: Features{Policies: true}, vary: varyPolicies,
	},
	{
		Name: "policies-clusters", summary: "a cluster, codecs, large batches, throttles and unclean elections",
		base: replicatedCluster, Features: Features{Policies: true}, vary: varyPolicies,
	},
	{
		Name: "groups", summary: "one broker, consumer groups",
		base: singleBroker, Features: Features{Groups: true},
	},
	{
		Name: Transactions, summary: "one broker, exactly-once processing",
		base: singleBroker, Features: Features{Transactions: true}, vary: varyTransactions,
	},
	{
		Name: TransactionsCluster, summary: "a cluster, exactly-once processing",
		base: replicatedCluster, Features: Features{Transactions: true}, vary: varyTransactions,
	},
	{
		Name: TransactionsUnclean, summary: "a cluster, transactions while outdated replicas are forced to lead",
		Cluster: true, Nodes: 3, Replicated: true, LargeJournal: true, NoFinalRestart: true,
		Features: Features{Transactions: true}, Families: []Chance{{Crash, 1, 3}, {PeerNet, 1, 4}, {Net, 1, 4}},
		vary: varyForcedElections,
	},
	{
		Name: "share", summary: "one broker, a share group with a dead-letter topic",
		base: singleBroker, Features: Features{Share: true}, vary: varyShare,
	},
	{
		Name: Tier, summary: "one broker, tiered storage with a faulty object store",
		base: singleBroker, Features: Features{Tiered: true}, vary: varyTier,
	},
	{
		Name: TierCluster, summary: "a cluster, tiered storage with a faulty object store",
		base: replicatedCluster, Features: Features{Tiered: true}, vary: varyTier,
	},
	{
		Name: GroupsShare, summary: "a cluster, consumer groups and a share group",
		base: replicatedCluster, Features: Features{Groups: true, Share: true}, vary: varyShare,
	},
	{
		Name: Erratic, summary: "one broker, outdated participants, short lifetimes and ACLs",
		base: singleBroker, Features: Features{Erratic: true},
	},
	{
		Name: "streams", summary: "one broker, a streams group whose members often act on outdated knowledge",
		base: singleBroker, Features: Features{Streams: true},
	},
	{
		// No family destroys data, because the internal topics start with one replica.
		Name: Growth, summary: "a cluster whose internal topics gain replicas, and a tenant that fills its shares",
		Cluster: true, Nodes: 3, Replicated: true, LargeJournal: true,
		Features: Features{Groups: true, Transactions: true},
		Families: []Chance{
			{Crash, 3, 4}, {Replica, 1, 2}, {Partition, 1, 2}, {Leader, 1, 2}, {Stop, 1, 4}, {Pause, 1, 4},
			{PeerNet, 1, 4}, {RarePath, 1, 2},
		},
	},
	{
		Name: Aged, summary: "a cluster for 20 days of bursts and quiet, with the default lifetimes (slow)",
		Cluster: true, Nodes: 4, Replicated: true,
	},
	{
		Name: Trash, summary: "like mixed, always with a client that deletes, undeletes and purges topics",
		base: anyOfMix,
	},
	{Name: Retained, summary: "like mixed, mostly one broker, always with retained journal chunks", base: anyOfMix},
	{
		Name: Backup, summary: "a cluster that is backed up during transactions and compaction",
		base: replicatedCluster, Features: Features{Transactions: true}, vary: varyBackup,
	},
	{Name: Healing, summary: "like mixed, always with self-healing and a fault that lasts", base: anyOfMix},
	{Name: Mirror, summary: "like mixed, always with a second cluster that mirrors the first", base: anyOfMix},
	{Name: Damage, summary: "like mixed, often one broker, with corruption that may hit the last copy", base: anyOfMix},
	{Name: Unclean, summary: "like mixed, always with faults that lead to unclean elections", base: anyOfMix},
	{Name: FiniteCapacity, summary: "like mixed, on three or more brokers with finite links and disks", base: anyOfMix},
	{
		Name: Dense, summary: "a cluster with one plain topic, steady writes and a few kinds of fault that repeat",
		Cluster: true, Replicated: true,
	},
	{
		Name: Large, summary: "up to 30 brokers and 30,000 partitions, with bounds on failover and on costs",
		Cluster: true, Replicated: true,
	},
}

// Profiles returns the profile names, the default first.
func Profiles() []string {
	names := make([]string, len(profiles))
	for i := range profiles {
		names[i] = profiles[i].Name
	}
	return names
}

// DescribeProfiles returns an indented line of help for each profile, without a final newline.
func DescribeProfiles() string {
	lines := make([]string, len(profiles))
	for i := range profiles {
		lines[i] = fmt.Sprintf("  %-22s %s", profiles[i].Name, profiles[i].summary)
	}
	return strings.Join(lines, "\n")
}

// ProfileOf resolves a profile name for a seed and reports whether the name is valid. "" means AnySingle.
func ProfileOf(seed uint64, name string) (Profile, bool) {
	name = cmp.Or(name, AnySingle)
	if name == Mixed && KnobShape.Rand(seed).Seq().OneIn(2) { // These seeds take about a third of the time.
		name = Dense
	}
	i := slices.IndexFunc(profiles, func(p Profile) bool { return p.Name == name })
	if i < 0 {
		return Profile{}, false
	}
	row := &profiles[i]
	var p Profile
	switch row.base {
	case ownFaults:
		p = *row
	case anyOfMix:
		return drawMixed(seed, row.Name), true
	case singleBroker:
		p = drawProfile(seed, false)
	case anyCluster:
		p = drawProfile(seed, true)
	case replicatedCluster:
		p = drawReplicatedProfile(seed)
	}
	if row.base != ownFaults && row.Features != (Features{}) {
		p.Name = row.Name
		p.Weight = 0
		p.Features = row.Features
	}
	if row.vary != nil {
		row.vary(&p, seed)
	}
	return p, true
}

func drawReplicatedProfile(seed uint64) Profile {
	p := drawProfile(seed, true)
	retries := NewRand(seed, StreamProfile, 35).Seq()
	for !p.Replicated {
		p = drawProfile(retries.Next(), true)
	}
	return p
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
