package fault

// Family is a kind of fault with a switch and a stream of its own.
type Family string

// The families.
const (
	Crash      Family = "crash"
	Net        Family = "net"
	SlowDisk   Family = "slow-disk"
	Rot        Family = "rot"
	ReadError  Family = "read-error"
	WriteError Family = "write-error"
	Clock      Family = "clock"
	Pause      Family = "pause"
	SyncError  Family = "sync-error"
	BootCrash  Family = "boot-crash" // a second crash, in what a start saves
	Stop       Family = "stop"       // clean stops while clients work, and crashes in them
	Slot       Family = "slot"       // damage of what has a twin, or can be made anew
	Spoil      Family = "spoil"      // damage of what there is once
	NoSpace    Family = "no-space"
	PutBack    Family = "put-back"  // older parts of a directory
	Shorten    Family = "shorten"   // files that end too early, or are gone
	Left       Family = "left"      // damage of large batches that the next start has to read
	Partition  Family = "partition" // nodes that do not reach each other
	PeerNet    Family = "peer-net"  // what else happens to connections between nodes
	Wipe       Family = "wipe"      // new disks for a minority
	Swap       Family = "swap"      // disks of others
	Leader     Family = "leader"    // one leader of the quorum after the other
	Promise    Family = "promise"   // crashes while epochs and votes are being saved
	Replica    Family = "replica"   // leaders and followers of a partition, and the last one in sync
	Blackout   Family = "blackout"  // all nodes at one instant
	Decay      Family = "decay"     // rot in several replicas of a partition, but for one
	Creep      Family = "creep"     // damage of segments under a broker that runs on
	Boundary   Family = "boundary"  // sizes at their bounds: no line of its own, but other headers and operations
)

// kin is what the generator knows of a family.
type kin struct {
	family Family
	stream Stream // of its faults, and of its switch
	base   int    // of the ids of its faults
	draw   func(*generator)
}

// families are all of them. The order is that of the faults in a plan and means nothing else: append.
var families = []kin{
	{Crash, StreamCrash, 100, (*generator).crashes},
	{Net, StreamNetFault, 200, (*generator).network},
	{SlowDisk, StreamSlowDisk, 300, (*generator).slowDisk},
	{Rot, StreamRot, 400, (*generator).rot},
	{ReadError, StreamReadError, 500, (*generator).readError},
	{WriteError, StreamWriteError, 600, (*generator).writeError},
	{Clock, StreamClock, 700, (*generator).clock},
	{Pause, StreamPause, 800, (*generator).pauses},
	{Boundary, StreamBoundary, 900, nil},
	{SyncError, StreamSyncError, 1000, (*generator).syncErrors},
	{BootCrash, StreamBootCrash, 1100, (*generator).bootCrashes},
	{Stop, StreamStop, 1200, (*generator).stops},
	{Slot, StreamSlot, 1300, (*generator).slots},
	{Spoil, StreamSpoil, 1400, (*generator).spoils},
	{NoSpace, StreamNoSpace, 1500, (*generator).noSpace},
	{PutBack, StreamPutBack, 1600, (*generator).putBacks},
	{Shorten, StreamShorten, 1700, (*generator).shortens},
	{Left, StreamLeft, 1800, (*generator).left},
	{Partition, StreamPartition, 1900, (*generator).partitions},
	{PeerNet, StreamPeerNet, 2000, (*generator).peerNetwork},
	{Wipe, StreamWipe, 2100, (*generator).wipes},
	{Swap, StreamSwap, 2200, (*generator).swaps},
	{Leader, StreamLeader, 2300, (*generator).leaders},
	{Promise, StreamPromise, 2400, (*generator).promises},
	{Replica, StreamReplica, 2500, (*generator).replicas},
	{Blackout, StreamBlackout, 2600, (*generator).blackouts},
	{Decay, StreamDecay, 2700, (*generator).decays},
	{Creep, StreamCreep, 2800, (*generator).creeps},
}

// kinOf finds a family.
func kinOf(f Family) *kin {
	for i := range families {
		if families[i].family == f {
			return &families[i]
		}
	}
	panic("fault: no family " + string(f))
}
