package fault

import (
	"maps"
	"slices"
)

// Kind is what an action implies for the simulator and its checkers. Package cluster implements the action itself.
type Kind struct {
	Text     string      // what happens, for Fault.Describe
	Disturbs Disturbance // must be set
	Service  Service
	Waives   Waives
	Damage   Extent
	// Point is the only trigger point at which the action can fire. It is empty if any point will do.
	Point Point
	// Lasting is set if only the end of all faults ends the effect.
	Lasting bool
	// MayBlock is set if the broker may halt or refuse to start, although it loses no data.
	MayBlock bool
	// Internal is set if no plan can have the action as a fault of its own cluster.
	Internal bool
}

// Disturbance orders the actions by the changes of leader that they can explain.
type Disturbance uint8

// The disturbances.
const (
	CleanStop    Disturbance = iota + 1 // explains no loss
	LeaderCrash                         // A leader whose process has ended cannot hand over.
	PartialFault                        // A fault of a disk or a link can also depose a leader whose broker runs.
)

// Service is how the peers of a node see an action interrupt it.
type Service uint8

// The interruptions.
const (
	Stops      Service = iota + 1 // The process hands over its partitions first.
	Exits                         // Its connections are closed.
	LosesPower                    // Its connections stay open, so the peers have to time out.
	Suspended                     // It is silent, unless Fault.Worker limits the action to one worker.
	Isolated                      // It is silent if Fault.Isolate is set.
)

// Restarts reports whether the process ends, and a new one follows after Fault.For.
func (s Service) Restarts() bool { return s == Stops || s == Exits || s == LosesPower }

// Waives is a set of the waivers that an action issues whenever it takes effect.
type Waives uint8

// The waivers, which are named after their waiver.Loss.
const (
	WaivesClock Waives = 1 << iota
	WaivesDisk
	WaivesWrites
)

// Extent is how much an action can destroy.
type Extent uint8

// The extents of damage.
const (
	DamagesBlock        Extent = iota + 1 // one block of Fault.Where in each of Fault.Copies
	DamagesBlockForever                   // the same, but only if Fault.Times is negative
	DamagesAnything                       // more than any redundancy on the disk covers
)

// kinds has a row for each action. A test fails if a constant lacks one.
var kinds = map[string]Kind{
	DoKill:              {Text: "process killed", Disturbs: LeaderCrash, Service: Exits},
	DoPowerLoss:         {Text: "power lost", Disturbs: LeaderCrash, Service: LosesPower},
	DoStop:              {Text: "shutdown requested", Disturbs: CleanStop, Service: Stops},
	DoPause:             {Text: "process paused", Disturbs: PartialFault, Service: Suspended},
	DoExchangeAddresses: {Text: "restarted at another broker's address", Disturbs: PartialFault, Lasting: true},
	DoUnreadableStart:   {Text: "all restart with unreadable metadata", Disturbs: LeaderCrash, Lasting: true},
	DoStartCopy:         {Text: "a copy of its disk started", Disturbs: PartialFault},

	DoReset:     {Text: "connections reset", Disturbs: PartialFault},
	DoSilence:   {Text: "responses dropped", Disturbs: PartialFault},
	DoClog:      {Text: "requests delayed", Disturbs: PartialFault},
	DoPartition: {Text: "network partitioned", Disturbs: PartialFault, Service: Isolated},
	DoBlock:     {Text: "connections blocked", Disturbs: PartialFault},
	DoOutage:    {Text: "mirror cut off from its source", Disturbs: PartialFault, Internal: true},

	DoSlow:       {Text: "disk slowed down", Disturbs: PartialFault},
	DoStall:      {Text: "disk operations stalled", Disturbs: PartialFault, Point: AtSubmit},
	DoFull:       {Text: "disk full", Disturbs: PartialFault, Waives: WaivesDisk, MayBlock: true},
	DoDenyAccess: {Text: "files are inaccessible", Disturbs: PartialFault, Lasting: true},
	DoDeadDisk:   {Text: "disk rejects all writes", Disturbs: PartialFault, Waives: WaivesDisk | WaivesWrites},
	DoWriteError: {Text: "write fails", Disturbs: PartialFault, Waives: WaivesDisk | WaivesWrites, Point: AtSubmit},
	DoSyncError: {
		Text: "sync fails and drops data", Disturbs: PartialFault, Waives: WaivesDisk | WaivesWrites, Point: AtSubmit,
	},

	DoReadError: {
		Text: "unreadable block", Disturbs: PartialFault, Waives: WaivesDisk, Damage: DamagesBlockForever,
		Lasting: true,
	},
	DoBitFlip:   {Text: "bit flipped", Disturbs: PartialFault, Waives: WaivesDisk, Damage: DamagesBlock},
	DoZero:      {Text: "block zeroed", Disturbs: PartialFault, Waives: WaivesDisk, Damage: DamagesBlock},
	DoStale:     {Text: "write lost", Disturbs: PartialFault, Waives: WaivesDisk, Damage: DamagesBlock},
	DoMisdirect: {Text: "write misdirected", Disturbs: PartialFault, Waives: WaivesDisk, Damage: DamagesAnything},
	DoTruncate: {
		Text: "file truncated", Disturbs: PartialFault, Waives: WaivesDisk, Damage: DamagesAnything, Point: AtBoot,
	},
	DoDeleteFile: {
		Text: "file deleted", Disturbs: PartialFault, Waives: WaivesDisk, Damage: DamagesAnything, Point: AtBoot,
	},
	DoFlipRecord: {Text: "record corrupted", Disturbs: PartialFault, Internal: true},
	DoBackup:     {Text: "backup taken", Disturbs: PartialFault},
	DoRestore: {
		Text: "stale backup restored", Disturbs: PartialFault, Waives: WaivesDisk, Point: AtBoot, Lasting: true,
		MayBlock: true,
	},

	DoFailDisk:    {Text: "one disk failed", Disturbs: PartialFault, Waives: WaivesDisk | WaivesWrites, Lasting: true},
	DoUnmount:     {Text: "one disk missing", Disturbs: PartialFault, Point: AtBoot, Lasting: true},
	DoAddDisk:     {Text: "a disk added", Disturbs: CleanStop},
	DoLoseJournal: {Text: "a journal deleted", Disturbs: PartialFault, Point: AtBoot},
	DoNewDisk:     {Text: "one disk replaced", Disturbs: PartialFault, Point: AtBoot},
	DoNewMetadata: {Text: "metadata store lost", Disturbs: PartialFault, Point: AtBoot},
	DoRemoveDisk:  {Text: "one disk removed", Disturbs: PartialFault, Internal: true},
	DoWipe:        {Text: "disk wiped", Disturbs: PartialFault, Point: AtBoot},
	DoSnapshot:    {Text: "snapshot of the disk taken", Disturbs: PartialFault},
	DoRollBack:    {Text: "disk restored from its snapshot", Disturbs: PartialFault, Point: AtBoot},
	DoSwap:        {Text: "disk swapped with another broker's", Disturbs: PartialFault, Point: AtBoot, Lasting: true},

	DoClockJump:   {Text: "wall clock jumps", Disturbs: LeaderCrash, Waives: WaivesClock},
	DoClockFreeze: {Text: "wall clock stopped", Disturbs: LeaderCrash, Waives: WaivesClock},
	DoDrift:       {Text: "monotonic clock drifts", Disturbs: PartialFault},
}

// Kind returns the row of f.Do, which is zero for an unknown action.
func (f *Fault) Kind() Kind { return kinds[f.Do] }

// plannedActions returns the sorted actions that a plan can have.
func plannedActions() []string {
	names := slices.Sorted(maps.Keys(kinds))
	return slices.DeleteFunc(names, func(name string) bool { return kinds[name].Internal })
}
