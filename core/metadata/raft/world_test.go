package raft

import (
	"fmt"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/core/rand"
)

// The production log implements Log once the snapshot IDs are added.
var _ Log = struct {
	*log.Log
	snapshots
}{}

// rec is a record, identified by its epoch and the node incarnation that wrote it. A leader writes each offset only
// once, so equal recs at the same offset are the same record.
type rec struct {
	epoch  int32
	writer leadership
	set    set // nonzero for a voters record
}

// snapshots holds a log's base snapshot and latest snapshot.
type snapshots struct{ base, newest event.SnapshotID }

func (m snapshots) Base() event.SnapshotID     { return m.base }
func (m snapshots) Snapshot() event.SnapshotID { return m.newest }

// memLog is a naive log: a slice of records and its copy as of the last flush. Records before the log start offset
// stay in the slice as the snapshot's contents, hidden from the state machine.
type memLog struct {
	snapshots
	recs    []rec
	disk    []rec // immutable, because cloned worlds share it
	durable snapshots
}

func (b *memLog) End() int64 { return int64(len(b.recs)) }

// LastEpoch ignores records in the snapshot.
func (b *memLog) LastEpoch() int32 { return lastEpoch(b.recs[b.base.End:]) }

// Flushed returns the length of the common prefix of memory and disk.
func (b *memLog) Flushed() int64 {
	n := 0
	for n < min(len(b.recs), len(b.disk)) && b.recs[n] == b.disk[n] {
		n++
	}
	return int64(n)
}

// EndOffsetFor scans for the last record whose epoch is at most epoch.
func (b *memLog) EndOffsetFor(epoch int32) (int32, int64) {
	for i, r := range slices.Backward(b.recs) {
		if int64(i) < b.base.End {
			break
		}
		if r.epoch <= epoch {
			return r.epoch, int64(i) + 1
		}
	}
	return -1, -1
}

func lastEpoch(recs []rec) int32 {
	if len(recs) == 0 {
		return -1
	}
	return recs[len(recs)-1].epoch
}

// String prints one epoch per record, such as "[112]". Records before "|" are in the snapshot.
func (b *memLog) String() string {
	var s strings.Builder
	for i, r := range b.recs {
		if i > 0 && i == int(b.base.End) {
			s.WriteString("|")
		}
		if i == int(b.Flushed()) {
			s.WriteString("~") // what follows is not flushed
		}
		fmt.Fprint(&s, r.epoch)
	}
	if b.base.End > 0 && b.base.End == b.End() {
		s.WriteString("|")
	}
	return "[" + s.String() + "]"
}

// voters returns the offset and contents of the latest voters record.
func (b *memLog) voters() (offset int64, voters set) {
	for i, r := range slices.Backward(b.recs) {
		if r.set != 0 {
			return int64(i), r.set
		}
	}
	return -1, 0
}

// snapshot returns the ID of a snapshot of the records below end.
func (b *memLog) snapshot(end int64) event.SnapshotID {
	return event.SnapshotID{End: end, Epoch: b.recs[end-1].epoch}
}

// compact takes a snapshot at hw, optionally trims the log to it, and reports whether a snapshot was possible.
func (b *memLog) compact(hw int64, trim bool) bool {
	if hw <= b.newest.End || b.Flushed() < b.End() {
		return false
	}
	b.newest = b.snapshot(hw)
	if trim {
		b.base = b.newest
	}
	b.durable = b.snapshots
	return true
}

// set is a bit set of voters: 5 nodes with 2 possible directories each.
type set uint16

func setOf(voters []event.VoterID) (s set) {
	for _, v := range voters {
		s |= 1 << (int(v.Node) - 1 + 5*int(v.Directory[1]))
	}
	return s
}

func (s set) String() string { return formatVoters(s.voters()) }

func (s set) voters() (all []event.VoterID) {
	for i := range 10 {
		if s>>i&1 == 1 {
			all = append(all, event.VoterID{
				Node: event.NodeID(i%5 + 1), Directory: event.UUID{byte(i%5 + 1), byte(i / 5)},
			})
		}
	}
	return all
}

// node is a state machine and its disk.
type node struct {
	id          event.VoterID
	up          bool
	incarnation int32 // number of starts
	raft        *Raft
	log         *memLog
	hard        HardState // on the disk
	saves       []Output  // pending Persist outputs
	hwDisk      int64
	lastHW      int64 // last high watermark reported in this incarnation

	voters int64   // offset last passed to VotersChanged
	pieces []rec   // snapshot contents downloaded so far
	piece  *Output // pending StorePiece output
}

// packet is a message in flight, with the records of a fetch response.
type packet struct {
	event.Packet
	recs []rec
}

// leadership identifies the node incarnation that led an epoch.
type leadership struct {
	node        event.NodeID
	incarnation int32
}

// world is a test cluster: nodes, disks, packets in flight and the history of committed records.
type world struct {
	now             event.Time
	nodes           []*node
	bootstrapVoters set
	unlisted        int  // mask of the nodes that Config.Others omits
	changed         bool // the voter set has changed
	packets         []packet
	leaders         []leadership // by epoch
	committed       []rec
	violation       string                           // first invariant violation
	log             func(format string, args ...any) // may be nil
}

const (
	electionTimeout = 1000 * event.Millisecond
	fetchTimeout    = 2000 * event.Millisecond
	retryTimeout    = 100 * event.Millisecond
)

func id(n int) event.VoterID {
	return event.VoterID{Node: event.NodeID(n), Directory: event.UUID{byte(n)}}
}

// newWorld starts n voters with empty disks.
func newWorld(n int) *world { return newWorldOf(n, n) }

// newWorldOf starts n nodes with empty disks, the first of which are voters.
func newWorldOf(n, voters int) *world {
	w := &world{bootstrapVoters: 1<<voters - 1}
	for i := 1; i <= n; i++ {
		w.nodes = append(w.nodes, &node{id: id(i), log: &memLog{}})
	}
	for _, n := range w.nodes {
		w.start(n)
	}
	return w
}

func (w *world) node(id event.NodeID) *node { return w.nodes[id-1] }

func (w *world) config(n *node) Config {
	// A new disk knows only the bootstrap voters, so its configuration must name the nodes that have replaced them.
	replaced := n.id.Directory[1] != 0
	var others []event.NodeID
	for i, n := range w.nodes {
		if w.unlisted>>i&1 == 0 || replaced {
			others = append(others, n.id.Node)
		}
	}
	return Config{
		Cluster: event.UUID{0xc}, Self: n.id, Voters: w.bootstrapVoters.voters(), Others: others,
		ElectionTimeout: electionTimeout, FetchTimeout: fetchTimeout, Retry: retryTimeout, SnapshotPiece: 2,
		Rand: rand.New(uint64(n.id.Node)<<32 | uint64(n.incarnation)),
	}
}

// start boots a new incarnation of n from its disk.
func (w *world) start(n *node) {
	n.up = true
	n.incarnation++
	n.saves = nil
	n.raft = New(w.now, w.config(n), n.hard, n.log, n.hwDisk)
	n.lastHW = n.raft.HighWatermark()
	n.voters = -1
	w.notifyVoters(n)
	w.applyOutputs(n, n.raft.Tick(w.now), nil)
}

// crash simulates a power loss, which undoes unflushed appends and truncations.
func (w *world) crash(n *node) {
	n.up = false
	n.saves, n.pieces, n.piece = nil, nil, nil
	n.log.recs, n.log.snapshots = slices.Clone(n.log.disk), n.log.durable
}

// persist completes n's pending hard state writes.
func (w *world) persist(n *node) {
	if len(n.saves) == 0 {
		return
	}
	last := n.saves[len(n.saves)-1]
	n.hard, n.saves = last.Hard, nil
	w.applyOutputs(n, n.raft.Persisted(w.now, last.Generation), nil)
}

// notifyVoters calls VotersChanged for voters records that were truncated or appended.
func (w *world) notifyVoters(n *node) {
	offset, voters := n.log.voters()
	if offset < n.voters {
		n.voters = offset
		w.applyOutputs(n, n.raft.VotersChanged(w.now, offset, voters.voters()), nil)
	}
	for i, r := range n.log.recs {
		if r.set != 0 && int64(i) > n.voters {
			n.voters = int64(i)
			w.applyOutputs(n, n.raft.VotersChanged(w.now, int64(i), r.set.voters()), nil)
		}
	}
}

// storePiece completes the pending StorePiece, if any.
func (w *world) storePiece(n *node) {
	if o := n.piece; o != nil {
		n.piece = nil
		w.applyOutputs(n, n.raft.PieceStored(w.now, o.Snapshot, int64(len(n.pieces))), nil)
	}
}

// flush makes n's log and pending snapshot piece durable.
func (w *world) flush(n *node) {
	w.storePiece(n)
	n.hwDisk = n.raft.HighWatermark()
	if !slices.Equal(n.log.disk, n.log.recs) || n.log.durable != n.log.snapshots {
		n.log.disk, n.log.durable = slices.Clone(n.log.recs), n.log.snapshots
		w.applyOutputs(n, n.raft.LogChanged(w.now), nil)
	}
}

// wipe gives a stopped node an empty disk with a new directory ID.
func (w *world) wipe(n *node) {
	n.id.Directory[1]++
	n.log, n.hard, n.hwDisk = &memLog{}, HardState{}, 0
}

// append adds a client's record at a node, if it leads.
func (w *world) append(n *node) bool {
	epoch, leads := n.raft.Leads()
	if leads {
		w.write(n, epoch, 0)
		w.applyOutputs(n, n.raft.LogChanged(w.now), nil)
	}
	return leads
}

func (w *world) write(n *node, epoch int32, voters set) {
	n.log.recs = append(slices.Clip(n.log.recs), rec{epoch, leadership{n.id.Node, n.incarnation}, voters})
}

func (w *world) tick(n *node) { w.applyOutputs(n, n.raft.Tick(w.now), nil) }

// deliver passes p to its recipient and checks that a pre-vote changes no state (E-8).
func (w *world) deliver(p packet) {
	n := w.node(p.To.Node)
	if w.log != nil {
		w.log("%s", p.Packet)
	}
	if !n.up {
		return
	}
	if v, ok := p.Message.(event.Vote); ok && v.PreVote {
		before := n.raft.state()
		w.applyOutputs(n, n.raft.Receive(w.now, p.Packet), nil)
		if after := n.raft.state(); after != before {
			w.recordViolation("E-8: state after a pre-vote is %v, want %v", after, before)
		}
		return
	}
	w.applyOutputs(n, n.raft.Receive(w.now, p.Packet), p.recs)
}

// state formats the fields that E-8 covers.
func (r *Raft) state() string {
	return fmt.Sprint(r.role, r.hard, r.leader, r.timers, r.generation)
}

// applyOutputs executes n's outputs. recs are the records of the message that caused them.
func (w *world) applyOutputs(n *node, outputs []Output, recs []rec) {
	moved := false
	for _, o := range slices.Clone(outputs) {
		if w.log != nil && o.Kind != Send && (o.Kind != Append || len(recs) > 0) { // deliver logs sends
			w.log("%d: %s", n.id.Node, o)
		}
		switch o.Kind {
		case Persist:
			n.saves = append(n.saves, o)
		case Send:
			w.packets = append(w.packets, w.attachRecords(n, o.Packet))
		case AppendLeaderChange:
			if o.Offset != n.log.End() {
				w.recordViolation("the epoch of leader %d begins at %d, its log ends at %d",
					n.id.Node, o.Offset, n.log.End())
			}
			w.recordLeader(n, o.Epoch)
			w.write(n, o.Epoch, 0)
			moved = true
		case AppendVoters:
			if o.Offset != n.log.End() {
				w.recordViolation("node %d changes the voters at %d, its log ends at %d",
					n.id.Node, o.Offset, n.log.End())
			}
			w.write(n, o.Epoch, setOf(o.Voters))
			w.changed = true
			moved = true
		case StorePiece:
			n.pieces = append(slices.Clip(n.pieces[:o.Offset]), recs...)
			n.piece = &o
		case Install:
			if int(o.Snapshot.End) != len(n.pieces) || o.Snapshot.Epoch != lastEpoch(n.pieces) {
				w.recordViolation("node %d installs snapshot (%d, %d) but downloaded %v",
					n.id.Node, o.Snapshot.Epoch, o.Snapshot.End, n.pieces)
				return
			}
			n.log.recs, n.pieces = n.pieces, nil
			n.log.snapshots = snapshots{o.Snapshot, o.Snapshot}
			moved = true
		case Append:
			n.log.recs = append(slices.Clip(n.log.recs), recs...)
			moved = moved || len(recs) > 0
		case Truncate:
			n.log.recs = slices.Clone(n.log.recs[:o.Offset])
			moved = true
		case HighWatermark:
			w.commit(n, o.Offset)
		case Halt:
			w.recordViolation("node %d halted: %s", n.id.Node, o.Reason)
		}
	}
	if moved {
		w.notifyVoters(n)
		w.applyOutputs(n, n.raft.LogChanged(w.now), nil)
	}
}

// attachRecords adds the payload to a response. A fetch gets at most one record, so that every degree of lag occurs.
// In a snapshot piece, each byte represents one record.
func (w *world) attachRecords(n *node, p event.Packet) packet {
	switch a := p.Message.(type) {
	case event.QuorumFetchReply:
		if a.ErrorCode == event.CodeNone && !a.Diverging && a.Snapshot.End == 0 {
			from := max(a.FetchOffset, n.log.base.End)
			return packet{p, n.log.recs[from:min(n.log.End(), from+1)]}
		}
	case event.FetchSnapshotReply:
		if a.ErrorCode != event.CodeNone {
			break
		}
		if a.Snapshot != n.log.newest {
			a.ErrorCode = event.CodeSnapshotNotFound
			p.Message = a
			break
		}
		recs := n.log.recs[a.Position:min(a.Snapshot.End, a.Position+2)]
		a.Size, a.Bytes = a.Snapshot.End, make([]byte, len(recs))
		p.Message = a
		return packet{p, recs}
	}
	return packet{Packet: p}
}

// recordViolation keeps the first invariant violation.
func (w *world) recordViolation(format string, args ...any) {
	if w.violation == "" {
		w.violation = fmt.Sprintf(format, args...)
	}
}

// recordLeader checks election safety (Raft 5.2) and leader completeness (5.4) for a new leader.
func (w *world) recordLeader(n *node, epoch int32) {
	r := leadership{n.id.Node, n.incarnation}
	for int(epoch) >= len(w.leaders) {
		w.leaders = append(slices.Clip(w.leaders), leadership{})
	}
	if other := w.leaders[epoch]; other != (leadership{}) && other != r {
		w.recordViolation("epoch %d has two leaders: node %d incarnation %d and node %d incarnation %d",
			epoch, other.node, other.incarnation, r.node, r.incarnation)
	}
	w.leaders = slices.Clone(w.leaders) // copies of a world share it
	w.leaders[epoch] = r
	if newest := int(epoch) == len(w.leaders)-1; newest && !hasPrefix(n.log.recs, w.committed) {
		w.recordViolation("leader %d of epoch %d has %s, want committed prefix %v",
			n.id.Node, epoch, n.log, w.committed)
	}
}

// commit checks a reported high watermark: it must not decrease, and committed records must never change.
func (w *world) commit(n *node, hw int64) {
	if hw < n.lastHW || hw > n.log.End() {
		w.recordViolation("the high watermark of node %d goes from %d to %d in %s", n.id.Node, n.lastHW, hw, n.log)
		return
	}
	n.lastHW = hw
	// this epoch's leader
	if w.leaders[min(int(n.raft.Epoch()), len(w.leaders)-1)] == (leadership{n.id.Node, n.incarnation}) {
		_, voters := n.log.voters()
		if voters == 0 {
			voters = w.bootstrapVoters
		}
		if all := voters.voters(); w.countCopies(all, n.log.recs[:hw]) < quorum.Majority(len(all)) {
			w.recordViolation("leader %d committed up to %d, which is not durable on a majority of %v",
				n.id.Node, hw, voters)
		}
	}
	if shown := n.log.recs[:hw]; !hasPrefix(shown, w.committed) && !hasPrefix(w.committed, shown) {
		w.recordViolation("node %d has %v below high watermark %d, but the committed log is %v",
			n.id.Node, shown, hw, w.committed)
	} else if len(shown) > len(w.committed) {
		w.committed = slices.Clone(shown)
	}
}

func hasPrefix(recs, prefix []rec) bool {
	return len(recs) >= len(prefix) && slices.Equal(recs[:len(prefix)], prefix)
}

// checkInvariants returns the first invariant violation, if any.
func (w *world) checkInvariants() error {
	if w.violation != "" {
		return fmt.Errorf("%s", w.violation)
	}
	for i, n := range w.nodes {
		for _, m := range w.nodes[:i] {
			if at := findMismatch(n.log.recs, m.log.recs); at >= 0 {
				return fmt.Errorf(
					"log matching: %d has %s and %d has %s: same epoch at offset %d, but different prefixes",
					n.id.Node, n.log, m.id.Node, m.log, at)
			}
		}
	}
	return w.checkDurability()
}

// voters returns the latest committed voter set.
func (w *world) voters() set {
	if _, voters := (&memLog{recs: w.committed}).voters(); voters != 0 {
		return voters
	}
	return w.bootstrapVoters
}

// checkDurability checks that committed records are on the disks of a majority of the committed voters. After a voter
// change they may have been committed by a newer set whose record was later truncated, so it only requires a copy in
// every majority.
func (w *world) checkDurability() error {
	all := w.voters().voters()
	needed := quorum.Majority(len(all))
	if w.changed {
		needed = len(all) - needed + 1
	}
	if w.countCopies(all, w.committed) < needed {
		return fmt.Errorf("committed records %v are durable on too few of voters %v", w.committed, w.voters())
	}
	return nil
}

// countCopies counts the voters whose disk has recs. A replaced disk counts, since it may have had them.
func (w *world) countCopies(voters []event.VoterID, recs []rec) (n int) {
	for _, v := range voters {
		if at := w.node(v.Node); at.id != v || hasPrefix(at.log.disk, recs) {
			n++
		}
	}
	return n
}

// findMismatch checks log matching (Raft 5.3). It returns the last offset with the same epoch in both logs if they
// differ at or before it, and -1 otherwise.
func findMismatch(a, b []rec) int {
	for i := min(len(a), len(b)) - 1; i >= 0; i-- {
		if a[i].epoch == b[i].epoch {
			if slices.Equal(a[:i+1], b[:i+1]) {
				return -1
			}
			return i
		}
	}
	return -1
}
