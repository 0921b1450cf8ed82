package fault

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/disk"
)

// Format is the version of the plan's text. A reader refuses every other one.
const Format = 1

// Labels of plans: what the oracles may demand of the run.
const (
	LabelSurvive = "survive" // nothing acknowledged may be lost
	LabelDetect  = "detect"  // damage beyond what one disk can repair: refused or named, never wrong bytes
	// LabelUnavailable: the broker may refuse or end for as long as the fault is there; afterwards nothing is missing.
	LabelUnavailable = "unavailable-ok"
)

// Plan is one run before it is run, and its verdict afterwards.
type Plan struct {
	Header  Header
	Ops     []Op
	Faults  []Fault
	Verdict *Verdict
}

// Header is what holds for the whole run.
type Header struct {
	Format  int      `json:"format"`
	Seed    uint64   `json:"seed"`
	Commit  string   `json:"commit,omitempty"` // of the code that made the plan; for readers
	Profile string   `json:"profile"`
	Label   string   `json:"label"`
	Topics  []Topic  `json:"topics"`
	Clients []Client `json:"clients"`
	Disk    DiskTime `json:"disk"`
	Net     NetTime  `json:"net"`
	Between NetTime  `json:"between,omitzero"` // the network between nodes
	Store   Store    `json:"store"`
	Turn    int      `json:"turn"`               // events of one node that share a turn at most; 1 for no grouping
	WallMs  int64    `json:"wall_ms"`            // of the nodes' wall clocks at the start
	Skews   []int64  `json:"skews_ms,omitempty"` // by node: how far its wall clock is off; none for not at all
	Revotes bool     `json:"revotes,omitempty"`  // admins take brokers the vote and give it back; then no disk is wiped
	// SessionIdle is how long a fetch session has to be idle to make room for another; 0 for as long as real brokers have it.
	SessionIdle event.Time `json:"session_idle_ns,omitempty"`
	// BadDisk is the node on whose disk anything may be damaged without anything being lost; nil for none.
	BadDisk *int `json:"bad_disk,omitempty"`
	// RetentionCheckMs is how often brokers look for what may go; 0 for never.
	RetentionCheckMs int64 `json:"retention_check_ms,omitempty"`

	Nodes  int `json:"nodes,omitempty"`  // brokers, each of them a voter of the metadata quorum; none for 1
	Racks  int `json:"racks,omitempty"`  // in which they stand, in turn; none for brokers that do not say
	Shards int `json:"shards,omitempty"` // of each broker, and so its cells; none for 1
	// ShardCounts are those of the lives of a broker, over and over: a life with another count than the one before begins with a
	// change of the directory. None for Shards in all of them.
	ShardCounts []int      `json:"shard_counts,omitempty"`
	HandOver    event.Time `json:"hand_over_ns,omitempty"` // that a message between two cells takes, at most
}

// NodeCount is how many brokers there are.
func (h *Header) NodeCount() int { return max(1, h.Nodes) }

// RackOf is the rack of a broker, "" for none.
func (h *Header) RackOf(node int) string {
	if h.Racks == 0 {
		return ""
	}
	return fmt.Sprintf("rack-%d", node%h.Racks)
}

// CellsOf is how many shards, and so cells, a broker has in one of its lives, counted from 1.
func (h *Header) WorkersOf(life int) int {
	if n := len(h.ShardCounts); n > 0 {
		return max(1, h.ShardCounts[(life-1)%n])
	}
	return h.WorkerCount()
}

// CellCount is how many shards, and so cells, each broker has.
func (h *Header) WorkerCount() int { return max(1, h.Shards) }

// Topic is one topic that the clients use.
type Topic struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions"`
	Segment    int    `json:"segment_bytes"`
	Doomed     bool   `json:"doomed,omitempty"`   // an admin deletes it some time
	GrowsTo    int32  `json:"grows_to,omitempty"` // an admin gives it so many partitions some time
	// What lets its logs begin later, as the configurations of Kafka; 0 for not set, and then nothing does but an admin.
	RetentionBytes int64 `json:"retention_bytes,omitempty"`
	RetentionMs    int64 `json:"retention_ms,omitempty"`
	SegmentMs      int64 `json:"segment_ms,omitempty"`
	// Replicas of each partition, none for 1; and how many of them have to be in sync (min.insync.replicas), none for Kafka's default, which is 1.
	Replicas  int16 `json:"replicas,omitempty"`
	MinInsync int32 `json:"min_insync,omitempty"`
}

// Most is the most partitions that the topic ever has.
func (t *Topic) Most() int32 { return max(t.Partitions, t.GrowsTo) }

// Retained reports whether nothing but an admin lets the topic's logs begin later.
func (t *Topic) Retained() bool { return t.RetentionBytes == 0 && t.RetentionMs == 0 }

// Client is one client: its role, how it speaks, and how long it waits for an answer.
type Client struct {
	Role       string     `json:"role"` // producer, consumer or admin
	Idempotent bool       `json:"idempotent,omitempty"`
	InFlight   int        `json:"in_flight,omitempty"` // produce requests in flight, at most 5
	ByID       bool       `json:"by_id,omitempty"`     // request versions that name topics by id
	Timeout    event.Time `json:"timeout_ns"`
	Backoff    event.Time `json:"retry_backoff_ns,omitempty"` // before it asks again; 0 for a very short one
	MaxWait    int32      `json:"max_wait_ms,omitempty"`      // of fetches
	Sessions   bool       `json:"sessions,omitempty"`         // fetches by sessions
	Rack       string     `json:"rack,omitempty"`             // of a consumer that reads near it
	Known      []int      `json:"known,omitempty"`            // brokers whose addresses it was told; none for the first one's
}

// DiskTime is how long operations of a disk take: a minimum and the mean of an exponential tail, in nanoseconds.
type DiskTime struct {
	Read      event.Time `json:"read_ns"`
	Write     event.Time `json:"write_ns"`
	Flush     event.Time `json:"flush_ns"` // durable writes and syncs
	TailRatio int        `json:"tail_percent"`
}

// NetTime is the network's shape; see netsim.Config.
type NetTime struct {
	Min   event.Time `json:"min_ns"`
	Tail  event.Time `json:"tail_ns"`
	Room  int        `json:"room"`
	Split int        `json:"split"`
}

// Store are the sizes that a broker's stores run with: bytes, percent and nanoseconds as in store.Config.
type Store struct {
	InFlight      int        `json:"in_flight"`
	ChunkSize     int64      `json:"chunk"`
	MaxChunks     int        `json:"chunks"`
	MaxFrame      int        `json:"frame"`
	Reserve       int64      `json:"reserve"`
	SealAfter     event.Time `json:"seal_ns"`
	DirectBytes   int        `json:"direct,omitempty"`
	DirectWrites  int        `json:"direct_writes,omitempty"`
	Writing       int        `json:"writing,omitempty"` // 0 for as many as InFlight
	WriteBehind   int        `json:"write_behind"`
	CheckpointAge event.Time `json:"checkpoint_age_ns"`
	CheckpointAt  int        `json:"checkpoint_percent"`
	TailBytes     int64      `json:"tail"`
	SegmentBytes  int64      `json:"segment"`
	IndexInterval int64      `json:"index_interval"`
	MaxReadBytes  int64      `json:"max_read"`
	ScrubPeriod   event.Time `json:"scrub_ns,omitempty"`
	ScrubHeads    bool       `json:"scrub_heads,omitempty"`
}

// Op is one operation of a client: it is begun when the client has time for it, after Pause.
type Op struct {
	Client int `json:"client"`
	// Do is produce, fetch, list-offsets, create-topic, delete-topic, delete-records, create-partitions, alter-config,
	// describe-config, change-voters or reassign.
	Do string `json:"do"`
	// Topic is a number in the header; -1, for configurations, is all brokers.
	Topic     int        `json:"topic"`
	Partition int32      `json:"partition,omitempty"` // create-topic, create-partitions: how many there shall be
	Replicas  int16      `json:"replicas,omitempty"`  // create-topic: of each partition; none for 1
	Pause     event.Time `json:"pause_ns,omitempty"`
	Acks      int16      `json:"acks,omitempty"`
	Records   int        `json:"records,omitempty"`
	Bytes     int        `json:"bytes,omitempty"`     // of each record's value
	Timestamp int64      `json:"timestamp,omitempty"` // of list-offsets
	Key       string     `json:"key,omitempty"`       // alter-config: of the configuration; create-topic, delete-topic: a name that is in no header
	Value     string     `json:"value,omitempty"`     // alter-config: what it becomes; empty to take it back
	Percent   int        `json:"percent,omitempty"`   // of delete-records: how much of what is committed goes
	Wide      int        `json:"wide,omitempty"`      // produce, fetch: further partitions of the request, the next ones
	MaxBytes  int32      `json:"max_bytes,omitempty"` // fetch: of the whole answer; 0 for plenty
}

// Fault is one thing that goes wrong, once.
type Fault struct {
	ID     int     `json:"id"`
	Family Family  `json:"family,omitempty"`
	On     Trigger `json:"on"`
	// Do says what happens. The fields below belong to the verbs named.
	Do string `json:"do"`

	Seed   uint64     `json:"seed,omitempty"`    // kill, cut, rot, read-error, write-error: of what is drawn then
	Flight disk.Keep  `json:"flight,omitempty"`  // kill, cut: see disk.Crash
	Data   disk.Keep  `json:"data,omitempty"`    // cut
	Meta   disk.Keep  `json:"meta,omitempty"`    // cut
	Shorn  bool       `json:"shorn,omitempty"`   // cut: see disk.Crash
	For    event.Time `json:"for_ns,omitempty"`  // kill, cut: until the restart; clog, slow, pause, freeze, drift, dead, full: how long
	Client int        `json:"client,omitempty"`  // reset, silence, clog: whose connections
	Worker int        `json:"cell,omitempty"`    // pause: which cell, counted from 1; 0 for the whole process
	Factor int        `json:"factor,omitempty"`  // slow: how many times slower
	Where  string     `json:"where,omitempty"`   // damage, shorten, lose, copy, put-back: of what; see the places
	Home   bool       `json:"home,omitempty"`    // likewise: of the metadata store, not of a drawn shard
	Copies int        `json:"copies,omitempty"`  // damage: 2 for both slots, or both halves of a checkpoint, 4 for both checkpoints; otherwise one
	Room   int64      `json:"room,omitempty"`    // full, shorten: bytes that are left
	Times  int        `json:"times,omitempty"`   // read-error: how often it fails; negative until overwritten
	StepMs int64      `json:"step_ms,omitempty"` // wall: how far the wall clock jumps
	PPM    int64      `json:"ppm,omitempty"`     // drift: by how much the monotonic clock is faster; -1000000 stands still
	Side   []int      `json:"side,omitempty"`    // part: nodes that cannot reach those of Other; reset, silence, clog: between whom instead of a client
	Other  []int      `json:"other,omitempty"`   // likewise
	OneWay bool       `json:"one_way,omitempty"` // part: Other still reaches Side
	Alone  bool       `json:"alone,omitempty"`   // part: Side is the node where it strikes, and Other are all others
	All    bool       `json:"all,omitempty"`     // kill, cut: every node that runs, at the same instant
}

// Between reports whether f is about what one node sends to another.
func (f *Fault) Between(from, to int) bool {
	return slices.Contains(f.Side, from) && slices.Contains(f.Other, to)
}

// Verbs of faults.
const (
	DoKill       = "kill"        // the process ends; the kernel keeps what it was given
	DoCut        = "cut"         // the machine ends; what was not flushed is lost, kept or torn
	DoReset      = "reset"       // the client's connections are reset
	DoSilence    = "silence"     // nothing reaches the client on its connections any more, and nobody is told
	DoClog       = "clog"        // what the client sends on its connections arrives late
	DoSlow       = "slow"        // the disk is slower for a while
	DoRot        = "rot"         // a bit of a file flips
	DoReadError  = "read-error"  // a block of a file cannot be read
	DoWriteError = "write-error" // the write or sync that triggers it fails
	DoSyncError  = "sync-error"  // the sync that triggers it fails, and forgets what it should have written: the next one succeeds
	DoDead       = "dead"        // whatever would change the disk fails for a while
	DoZero       = "zero"        // a block is zeros
	DoStale      = "stale"       // a block holds what it held before it was written last
	DoMisdirect  = "misdirect"   // a block was written to the place of another one, and holds what it held before
	DoFull       = "full"        // the file system has no more room for a while
	DoStop       = "stop"        // the broker is asked to stop, and started again when it has
	DoCopy       = "copy"        // a part of the directory is copied
	DoShorten    = "shorten"     // a file is cut before a start
	DoLose       = "lose"        // it is removed
	DoPutBack    = "put-back"    // the copy that After made is put back before a start
	DoWall       = "wall"        // the wall clock jumps
	DoFreeze     = "freeze"      // the wall clock stands still for a while, and goes on from there
	DoDrift      = "drift"       // the monotonic clock goes slower or faster for a while
	DoPart       = "part"        // nothing that nodes of one side send reaches those of the other for a while
	DoWipe       = "wipe"        // a node starts on a new disk; a minority of them at most
	DoSwap       = "swap"        // it starts on a copy of another one's disk
	DoPause      = "pause"       // the process, or one of its cells, does nothing for a while: disk, clock and network go on
)

// Places of damage.
const (
	InJournal    = "journal"
	InSegment    = "segment"
	InHardState  = "hard-state"
	InSidecar    = "sidecar"
	InCheckpoint = "checkpoint"
	InIndex      = "index"
	InDirect     = "direct" // blocks of segments that the journal refers to
	InRecord     = "record" // a batch of a partition that another node has whole
	InTopics     = "topics" // copies only: every segment, and the identity beside them
)

// Verdict is how a run ended.
type Verdict struct {
	Verdict string `json:"verdict"` // ok or FAIL
	Checker string `json:"oracle,omitempty"`
	Text    string `json:"text,omitempty"`
	Event   uint64 `json:"event,omitempty"`
	Digest  string `json:"digest,omitempty"`
	Stale   []int  `json:"stale,omitempty"` // faults that never fired
}

// Forgets reports whether anything in the plan lets logs begin later, or end with their topic.
func (p *Plan) Forgets() bool {
	for i := range p.Header.Topics {
		if !p.Header.Topics[i].Retained() {
			return true
		}
	}
	for i := range p.Ops {
		if p.Ops[i].Do == "delete-records" || p.Ops[i].Do == "delete-topic" {
			return true
		}
	}
	return false
}
