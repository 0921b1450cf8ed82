package fault

// Family is a group of related faults that is enabled as a unit and has its own random stream.
type Family string

// Fault families. The strings are stored in plans.
const (
	Crash           Family = "crash"
	Net             Family = "net"
	SlowDisk        Family = "slow-disk"
	BitFlip         Family = "bit-flip"
	ReadError       Family = "read-error"
	WriteError      Family = "write-error"
	Clock           Family = "clock"
	Pause           Family = "pause"
	SyncError       Family = "sync-error"
	BootCrash       Family = "boot-crash"       // a second crash while recovery saves its state
	Stop            Family = "stop"             // clean shutdowns under load, and crashes during them
	RedundantDamage Family = "redundant-damage" // damage to data that is mirrored or can be rebuilt
	FatalDamage     Family = "fatal-damage"     // damage to data with no other copy on the disk
	NoSpace         Family = "no-space"
	StaleRestore    Family = "stale-restore"  // partial restores from an old backup
	Truncation      Family = "truncation"     // truncated or deleted files
	DirectDamage    Family = "direct-damage"  // damage to direct writes that recovery must read
	Partition       Family = "partition"      // network partitions
	PeerNet         Family = "peer-net"       // reset, silent or delayed inter-broker connections
	Wipe            Family = "wipe"           // empty disks for a minority of nodes
	Swap            Family = "swap"           // disks exchanged between nodes
	Leader          Family = "leader"         // faults on successive quorum leaders
	VoteCrash       Family = "vote-crash"     // crashes while epochs and votes are being saved
	Replica         Family = "replica"        // faults on a partition's leader, followers or last ISR member
	Blackout        Family = "blackout"       // all nodes crash at once
	ReplicaDamage   Family = "replica-damage" // corruption on several replicas, leaving one intact copy
	LiveDamage      Family = "live-damage"    // segment damage while the broker runs
	Boundary        Family = "boundary"       // extreme sizes in the header and operations; adds no faults
	Churn           Family = "churn"          // quick leader changes that leave divergent logs
	JournalDamage   Family = "journal-damage" // damage to frames that recovery must replay
	RarePath        Family = "rare-path"      // faults on a node that has just hit a probe
	ReplicaCut      Family = "replica-cut"    // partitions that separate a replica from its peers
	DiskLoss        Family = "disk-loss"      // one of several disks fails, is missing or is replaced
	DiskChange      Family = "disk-change"    // a node gains a disk, or loses the journal of a shard
	Rolling         Family = "rolling"        // clean restarts of all nodes in turn
	StaleLeader     Family = "stale-leader"   // crashes that lead to the unclean election of a lagging replica
	BrokenLink      Family = "broken-link"    // connections blocked in one direction, or between one pair of nodes
	Stall           Family = "stall"          // single disk operations that outlast the work around them
	RackLoss        Family = "rack-loss"      // all nodes of a rack crash, or are cut off
	Address         Family = "address"        // two nodes restart at each other's addresses
	QuorumChurn     Family = "quorum-churn"   // quick changes of the quorum leader that leave divergent logs
	Copy            Family = "copy"           // a second process on a copy of a running node's disk
	Repeated        Family = "repeated"       // the faults of the profile Dense, which no other profile can enable
)

// familySpec describes how to generate a family.
type familySpec struct {
	family Family
	stream Stream // for its faults and for the decision to enable it
	base   int    // its fault IDs start after this
	draw   func(*generator)
}

// families lists all families, in the order their faults appear in a plan. Add new ones at the end.
var families = []familySpec{
	{Crash, StreamCrash, 100, (*generator).addCrashes},
	{Net, StreamNetFault, 200, (*generator).addNetFaults},
	{SlowDisk, StreamSlowDisk, 300, (*generator).addSlowDisk},
	{BitFlip, StreamBitFlip, 400, (*generator).addBitFlip},
	{ReadError, StreamReadError, 500, (*generator).addReadErrors},
	{WriteError, StreamWriteError, 600, (*generator).addWriteErrors},
	{Clock, StreamClock, 700, (*generator).addClockFaults},
	{Pause, StreamPause, 800, (*generator).addPauses},
	{Boundary, StreamBoundary, 900, nil},
	{SyncError, StreamSyncError, 1000, (*generator).addSyncErrors},
	{BootCrash, StreamBootCrash, 1100, (*generator).addBootCrashes},
	{Stop, StreamStop, 1200, (*generator).addStops},
	{RedundantDamage, StreamRedundantDamage, 1300, (*generator).addRedundantDamage},
	{FatalDamage, StreamFatalDamage, 1400, (*generator).addFatalDamage},
	{NoSpace, StreamNoSpace, 1500, (*generator).addDiskFull},
	{StaleRestore, StreamStaleRestore, 1600, (*generator).addStaleRestores},
	{Truncation, StreamTruncation, 1700, (*generator).addTruncations},
	{DirectDamage, StreamDirectDamage, 1800, (*generator).addDirectDamage},
	{Partition, StreamPartition, 1900, (*generator).addPartitions},
	{PeerNet, StreamPeerNet, 2000, (*generator).addPeerNetFaults},
	{Wipe, StreamWipe, 2100, (*generator).addWipes},
	{Swap, StreamSwap, 2200, (*generator).addSwaps},
	{Leader, StreamLeader, 2300, (*generator).addLeaderFaults},
	{VoteCrash, StreamVoteCrash, 2400, (*generator).addVoteCrashes},
	{Replica, StreamReplica, 2500, (*generator).addReplicaFaults},
	{Blackout, StreamBlackout, 2600, (*generator).addBlackouts},
	{ReplicaDamage, StreamReplicaDamage, 2700, (*generator).addReplicaCorruption},
	{LiveDamage, StreamLiveDamage, 2800, (*generator).addLiveDamage},
	{Churn, StreamChurn, 3500, (*generator).addChurn},
	{JournalDamage, StreamJournalDamage, 3600, (*generator).addJournalDamage},
	{RarePath, StreamRarePath, 7000, (*generator).addRarePathFaults},
	{ReplicaCut, StreamReplicaCut, 7100, (*generator).addReplicaCuts},
	{DiskLoss, StreamDiskLoss, 10_500, (*generator).addDiskLosses},
	{Rolling, StreamRolling, 10_600, (*generator).addRollingRestarts},
	{StaleLeader, StreamStaleLeader, 13_600, (*generator).addStaleLeader},
	{BrokenLink, StreamBrokenLink, 13_700, (*generator).addBrokenLinks},
	{DiskChange, StreamDiskChange, 18_700, (*generator).addDiskChanges},
	{Stall, StreamStall, 19_000, (*generator).addStalls},
	{RackLoss, StreamRackLoss, 19_100, (*generator).addRackLosses},
	{Address, StreamAddress, 19_200, (*generator).addAddressExchanges},
	{QuorumChurn, StreamQuorumChurn, 19_300, (*generator).addQuorumChurn},
	{Copy, StreamCopy, 19_400, (*generator).addCopies},
}

func specOf(f Family) *familySpec {
	for i := range families {
		if families[i].family == f {
			return &families[i]
		}
	}
	panic("fault: unknown family " + string(f))
}
