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

// The books that brokers keep will do, with the two snapshots beside them.
var _ Log = struct {
	*log.Log
	marks
}{}

// rec is one record: its epoch, and the life of the node that wrote it. A leader writes one record at one offset, once: so two
// records at one offset are the same if these are.
type rec struct {
	epoch  int32
	writer reign
	set    set // of a record about the voters
}

// marks are the snapshots of a log: the one that it begins with, and the newest one.
type marks struct{ base, newest event.SnapshotID }

func (m marks) Base() event.SnapshotID     { return m.base }
func (m marks) Snapshot() event.SnapshotID { return m.newest }

// book is a log kept in the most naive way: a list of records, and that list as it was when it was last flushed. Those below the log's start
// are in the list too: they are what the snapshot holds. The machine must not see them.
type book struct {
	marks
	recs    []rec
	disk    []rec // never changed in place: copies of a world share it
	durable marks
}

func (b *book) End() int64 { return int64(len(b.recs)) }

// LastEpoch is that of the last record that is in the log itself.
func (b *book) LastEpoch() int32 { return lastEpoch(b.recs[b.base.End:]) }

// Flushed is how much of the log is on the disk as it is now.
func (b *book) Flushed() int64 {
	n := 0
	for n < min(len(b.recs), len(b.disk)) && b.recs[n] == b.disk[n] {
		n++
	}
	return int64(n)
}

// EndOffsetFor scans: the last record whose epoch is at most epoch tells both.
func (b *book) EndOffsetFor(epoch int32) (int32, int64) {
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

// String draws a log as its epochs: "112" are two records of epoch 1 and one of epoch 2. What is before a bar is in the snapshot.
func (b *book) String() string {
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

// voters are those of the newest record about them, and its offset.
func (b *book) voters() (offset int64, voters set) {
	for i, r := range slices.Backward(b.recs) {
		if r.set != 0 {
			return int64(i), r.set
		}
	}
	return -1, 0
}

// snapshot stands for the records below end.
func (b *book) snapshot(end int64) event.SnapshotID {
	return event.SnapshotID{End: end, Epoch: b.recs[end-1].epoch}
}

// compact makes a snapshot of what is committed and flushed, and has the log begin there if it is to be cut.
func (b *book) compact(hw int64, cut bool) bool {
	if hw <= b.newest.End || b.Flushed() < b.End() {
		return false
	}
	if b.newest = b.snapshot(hw); cut {
		b.base = b.newest
	}
	b.durable = b.marks
	return true
}

// set is a set of voters, in bits: 5 nodes, each with its first disk or its second.
type set uint16

func setOf(voters []event.VoterID) (s set) {
	for _, v := range voters {
		s |= 1 << (int(v.Node) - 1 + 5*int(v.Directory[1]))
	}
	return s
}

func (s set) String() string { return nodes(s.voters()) }

func (s set) voters() (all []event.VoterID) {
	for i := range 10 {
		if s>>i&1 == 1 {
			all = append(all, event.VoterID{Node: event.NodeID(i%5 + 1), Directory: event.UUID{byte(i%5 + 1), byte(i / 5)}})
		}
	}
	return all
}

// node is one machine with its disk.
type node struct {
	id     event.VoterID
	up     bool
	lives  int32 // how often it was started
	raft   *Raft
	book   *book
	hard   HardState // on the disk
	saves  []Output  // ordered, and not on the disk yet
	hwDisk int64
	floor  int64 // the high watermark that it said last, in this life

	voters int64   // offset of the record about voters that it was told of last
	pieces []rec   // of a snapshot that it fetches
	piece  *Output // that is not stored yet
}

// packet is a message under way. A fetch's answer has records with it.
type packet struct {
	event.Packet
	recs []rec
}

// reign is one leadership: an epoch has one, of one life of one node.
type reign struct {
	node event.NodeID
	life int32
}

// world is a few machines, their disks and the messages between them, and a record of all that was ever committed.
type world struct {
	now       event.Time
	nodes     []*node
	founders  set
	changed   bool // somebody was added or removed
	packets   []packet
	reigns    []reign // by epoch
	committed []rec
	broken    string                           // the first broken law that one step shows
	log       func(format string, args ...any) // nil where nobody reads it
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
	w := &world{founders: 1<<voters - 1}
	for i := 1; i <= n; i++ {
		w.nodes = append(w.nodes, &node{id: id(i), book: &book{}})
	}
	for _, n := range w.nodes {
		w.start(n)
	}
	return w
}

func (w *world) node(id event.NodeID) *node { return w.nodes[id-1] }

func (w *world) config(n *node) Config {
	var others []event.NodeID
	for _, n := range w.nodes {
		others = append(others, n.id.Node)
	}
	return Config{
		Cluster: event.UUID{0xc}, Self: n.id, Voters: w.founders.voters(), Others: others,
		ElectionTimeout: electionTimeout, FetchTimeout: fetchTimeout, Retry: retryTimeout, SnapshotPiece: 2,
		Rand: rand.New(uint64(n.id.Node)<<32 | uint64(n.lives)),
	}
}

// start begins a life of a node with what its disk holds.
func (w *world) start(n *node) {
	n.up = true
	n.lives++
	n.saves = nil
	n.raft = New(w.now, w.config(n), n.hard, n.book, n.hwDisk)
	n.floor = n.raft.HighWatermark()
	n.voters = -1
	w.regroup(n)
	w.obey(n, n.raft.Tick(w.now), nil)
}

// crash cuts the power of a node: what was not made durable is gone, and what was cut but not flushed is back.
func (w *world) crash(n *node) {
	n.up = false
	n.saves, n.pieces, n.piece = nil, nil, nil
	n.book.recs, n.book.marks = slices.Clone(n.book.disk), n.book.durable
}

// persist makes the hard states durable that a node has ordered.
func (w *world) persist(n *node) {
	if len(n.saves) == 0 {
		return
	}
	last := n.saves[len(n.saves)-1]
	n.hard, n.saves = last.Hard, nil
	w.obey(n, n.raft.Persisted(w.now, last.Generation), nil)
}

// regroup tells a node which voters its log names, if that is news.
func (w *world) regroup(n *node) {
	offset, voters := n.book.voters()
	if offset < n.voters {
		n.voters = offset
		w.obey(n, n.raft.VotersMoved(w.now, offset, voters.voters()), nil)
	}
	for i, r := range n.book.recs {
		if r.set != 0 && int64(i) > n.voters {
			n.voters = int64(i)
			w.obey(n, n.raft.VotersMoved(w.now, int64(i), r.set.voters()), nil)
		}
	}
}

// keep stores what came of a snapshot.
func (w *world) keep(n *node) {
	if o := n.piece; o != nil {
		n.piece = nil
		w.obey(n, n.raft.Stored(w.now, o.Snapshot, int64(len(n.pieces))), nil)
	}
}

// flush makes the log of a node durable, and what came of a snapshot.
func (w *world) flush(n *node) {
	w.keep(n)
	n.hwDisk = n.raft.HighWatermark()
	if !slices.Equal(n.book.disk, n.book.recs) || n.book.durable != n.book.marks {
		n.book.disk, n.book.durable = slices.Clone(n.book.recs), n.book.marks
		w.obey(n, n.raft.LogMoved(w.now), nil)
	}
}

// wipe replaces the disk of a node that is down: another directory, that remembers nothing.
func (w *world) wipe(n *node) {
	n.id.Directory[1]++
	n.book, n.hard, n.hwDisk = &book{}, HardState{}, 0
}

// append adds a client's record at a node, if it leads.
func (w *world) append(n *node) bool {
	epoch, leads := n.raft.Leads()
	if leads {
		w.write(n, epoch, 0)
		w.obey(n, n.raft.LogMoved(w.now), nil)
	}
	return leads
}

func (w *world) write(n *node, epoch int32, voters set) {
	n.book.recs = append(slices.Clip(n.book.recs), rec{epoch, reign{n.id.Node, n.lives}, voters})
}

// tick lets a node see the time.
func (w *world) tick(n *node) { w.obey(n, n.raft.Tick(w.now), nil) }

// deliver hands a message over. Nobody who is asked for a pre-vote may change by it (E-8).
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
		w.obey(n, n.raft.Receive(w.now, p.Packet), nil)
		if after := n.raft.state(); after != before {
			w.breaks("E-8: a pre-vote made %v of %v", after, before)
		}
		return
	}
	w.obey(n, n.raft.Receive(w.now, p.Packet), p.recs)
}

// state is what E-8 protects.
func (r *Raft) state() string {
	return fmt.Sprint(r.role, r.hard, r.leader, r.timers, r.generation)
}

// obey carries out a machine's orders. recs came with the message that it answers to.
func (w *world) obey(n *node, orders []Output, recs []rec) {
	moved := false
	for _, o := range slices.Clone(orders) {
		if w.log != nil && o.Kind != Send && (o.Kind != Append || len(recs) > 0) { // messages are told when they arrive
			w.log("%d: %s", n.id.Node, o)
		}
		switch o.Kind {
		case Persist:
			n.saves = append(n.saves, o)
		case Send:
			w.packets = append(w.packets, w.pack(n, o.Packet))
		case AppendLeaderChange:
			if o.Offset != n.book.End() {
				w.breaks("the epoch of leader %d begins at %d, its log ends at %d", n.id.Node, o.Offset, n.book.End())
			}
			w.crown(n, o.Epoch)
			w.write(n, o.Epoch, 0)
			moved = true
		case AppendVoters:
			if o.Offset != n.book.End() {
				w.breaks("node %d changes the voters at %d, its log ends at %d", n.id.Node, o.Offset, n.book.End())
			}
			w.write(n, o.Epoch, setOf(o.Voters))
			w.changed = true
			moved = true
		case StorePiece:
			n.pieces = append(slices.Clip(n.pieces[:o.Offset]), recs...)
			n.piece = &o
		case Install:
			if int(o.Snapshot.End) != len(n.pieces) || o.Snapshot.Epoch != lastEpoch(n.pieces) {
				w.breaks("node %d installs snapshot (%d, %d), and has %v of it", n.id.Node, o.Snapshot.Epoch, o.Snapshot.End, n.pieces)
				return
			}
			n.book.recs, n.pieces = n.pieces, nil
			n.book.marks = marks{o.Snapshot, o.Snapshot}
			moved = true
		case Append:
			n.book.recs = append(slices.Clip(n.book.recs), recs...)
			moved = moved || len(recs) > 0
		case Truncate:
			n.book.recs = slices.Clone(n.book.recs[:o.Offset])
			moved = true
		case HighWatermark:
			w.commit(n, o.Offset)
		case Halt:
			w.breaks("node %d halted: %s", n.id.Node, o.Reason)
		}
	}
	if moved {
		w.regroup(n)
		w.obey(n, n.raft.LogMoved(w.now), nil)
	}
}

// pack adds to an answer what it takes along: one record at most, so that followers are behind in all the ways there are; or a piece of a
// snapshot, the bytes of which are its records.
func (w *world) pack(n *node, p event.Packet) packet {
	switch a := p.Message.(type) {
	case event.QuorumFetchReply:
		if a.ErrorCode == event.CodeNone && !a.Diverging && a.Snapshot.End == 0 {
			from := max(a.FetchOffset, n.book.base.End)
			return packet{p, n.book.recs[from:min(n.book.End(), from+1)]}
		}
	case event.FetchSnapshotReply:
		if a.ErrorCode != event.CodeNone {
			break
		}
		if a.Snapshot != n.book.newest {
			a.ErrorCode = event.CodeSnapshotNotFound
			p.Message = a
			break
		}
		recs := n.book.recs[a.Position:min(a.Snapshot.End, a.Position+2)]
		a.Size, a.Bytes = a.Snapshot.End, make([]byte, len(recs))
		p.Message = a
		return packet{p, recs}
	}
	return packet{Packet: p}
}

// breaks notes a broken law; the first one counts.
func (w *world) breaks(format string, args ...any) {
	if w.broken == "" {
		w.broken = fmt.Sprintf(format, args...)
	}
}

// crown notes a leader: election safety (Raft 5.2), and leader completeness (5.4).
func (w *world) crown(n *node, epoch int32) {
	r := reign{n.id.Node, n.lives}
	for int(epoch) >= len(w.reigns) {
		w.reigns = append(slices.Clip(w.reigns), reign{})
	}
	if other := w.reigns[epoch]; other != (reign{}) && other != r {
		w.breaks("epoch %d has two leaders: node %d in life %d, node %d in life %d", epoch, other.node, other.life, r.node, r.life)
	}
	w.reigns = slices.Clone(w.reigns) // copies of a world share it
	w.reigns[epoch] = r
	if newest := int(epoch) == len(w.reigns)-1; newest && !begins(n.book.recs, w.committed) {
		w.breaks("leader %d of epoch %d has %s, committed is %v", n.id.Node, epoch, n.book, w.committed)
	}
}

// commit notes what a node says is committed: it never changes, and never shrinks.
func (w *world) commit(n *node, hw int64) {
	if hw < n.floor || hw > n.book.End() {
		w.breaks("the high watermark of node %d goes from %d to %d in %s", n.id.Node, n.floor, hw, n.book)
		return
	}
	n.floor = hw
	if w.reigns[min(int(n.raft.Epoch()), len(w.reigns)-1)] == (reign{n.id.Node, n.lives}) { // it leads, or did until now
		_, voters := n.book.voters()
		if voters == 0 {
			voters = w.founders
		}
		if all := voters.voters(); w.copies(all, n.book.recs[:hw]) < quorum.Majority(len(all)) {
			w.breaks("leader %d commits below %d, and too few disks of %v have it", n.id.Node, hw, voters)
		}
	}
	if shown := n.book.recs[:hw]; !begins(shown, w.committed) && !begins(w.committed, shown) {
		w.breaks("node %d shows %v below %d, committed is %v", n.id.Node, shown, hw, w.committed)
	} else if len(shown) > len(w.committed) {
		w.committed = slices.Clone(shown)
	}
}

// begins reports whether recs begins with all of the prefix.
func begins(recs, prefix []rec) bool {
	return len(recs) >= len(prefix) && slices.Equal(recs[:len(prefix)], prefix)
}

// laws judges the world as it is, and returns the first broken law.
func (w *world) laws() error {
	if w.broken != "" {
		return fmt.Errorf("%s", w.broken)
	}
	for i, n := range w.nodes {
		for _, m := range w.nodes[:i] {
			if at := fork(n.book.recs, m.book.recs); at >= 0 {
				return fmt.Errorf("log matching: %d has %s, %d has %s: the same epoch at %d, and other records up to there",
					n.id.Node, n.book, m.id.Node, m.book, at)
			}
		}
	}
	return w.kept()
}

// voters are the newest ones that are committed.
func (w *world) voters() set {
	if _, voters := (&book{recs: w.committed}).voters(); voters != 0 {
		return voters
	}
	return w.founders
}

// kept demands that what is committed is on the disks of a majority of the newest voters that are committed. Where voters have changed, it may
// have been committed by the next ones, whose record is gone: then no majority may be without it. A disk that was replaced may have had it.
func (w *world) kept() error {
	all := w.voters().voters()
	needed := quorum.Majority(len(all))
	if w.changed {
		needed = len(all) - needed + 1
	}
	if w.copies(all, w.committed) < needed {
		return fmt.Errorf("committed is %v, and too few disks of %v have it", w.committed, w.voters())
	}
	return nil
}

// copies counts the disks of voters that have some records.
func (w *world) copies(voters []event.VoterID, recs []rec) (n int) {
	for _, v := range voters {
		if at := w.node(v.Node); at.id != v || begins(at.book.disk, recs) {
			n++
		}
	}
	return n
}

// fork is the last offset at which both logs have the same epoch, if they differ at or before it; else -1 (Raft 5.3).
func fork(a, b []rec) int {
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
