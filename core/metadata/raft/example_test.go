package raft_test

import (
	"bytes"
	crand "crypto/rand"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata/raft"
	"github.com/highwater-log/highwater/core/rand"
)

// Three nodes replicate a list of strings, and take snapshots of it. Then one of them loses its disk, and is replaced.
func Example() {
	c := newCluster(nil)
	for _, value := range []string{"a", "b", "c", "d", "e"} {
		c.commit(value)
	}

	// The new disk has a new Directory, so the node starts as an observer, and downloads a snapshot.
	lost := c.nodes[0].disk.self
	replacement := format(0)
	c.start(replacement)
	c.runUntil(func() bool { return len(c.nodes[0].state.Values) == 5 })
	fmt.Println(c.nodes[0].raft.Role(), c.nodes[0].state.Values)

	c.changeVoters((*raft.Raft).RemoveVoter, lost)
	c.changeVoters((*raft.Raft).AddVoter, replacement.self)

	// All nodes restart from their disks, except for node 1. A commit now needs the new voter.
	c.start(c.nodes[0].disk)
	c.start(c.nodes[2].disk)
	c.nodes[1].down = true
	c.commit("f")
	fmt.Println(c.leader().state.Values)

	// Output:
	// Observer [a b c d e]
	// [a b c d e f]
}

// entry is a record of the log. Raft never reads one, so the format is the caller's.
type entry struct {
	Epoch  int32
	Value  string          `json:",omitempty"`
	Voters []event.VoterID `json:",omitempty"` // set in a voters record
}

// state is the result of the records below ID.End. Encoded, it is a snapshot, which must include the voters.
type state struct {
	ID           event.SnapshotID
	Values       []string
	Voters       []event.VoterID // nil if there has been no voters record
	VotersOffset int64           // of that record, or -1
}

// disk is all that a node keeps across a restart. It implements raft.Log. Its writes are durable at once; see the
// example replog for files, syncs and the detection of lost data.
type disk struct {
	self     event.VoterID
	hard     raft.HardState
	base     event.SnapshotID
	snapshot []byte  // the encoded state at base
	entries  []entry // from the offset base.End on
}

// format creates the storage of a node. A Directory that was derived from the node's ID would let the node vote as
// before after it has lost its records, so that a leader without them could be elected.
func format(id event.NodeID) *disk {
	d := &disk{self: event.VoterID{Node: id}, snapshot: encode(state{VotersOffset: -1})}
	crand.Read(d.self.Directory[:])
	return d
}

func (d *disk) Base() event.SnapshotID     { return d.base }
func (d *disk) Snapshot() event.SnapshotID { return d.base }
func (d *disk) End() int64                 { return d.base.End + int64(len(d.entries)) }
func (d *disk) Flushed() int64             { return d.End() }

func (d *disk) LastEpoch() int32 {
	if len(d.entries) == 0 {
		return -1
	}
	return d.entries[len(d.entries)-1].Epoch
}

func (d *disk) EndOffsetFor(epoch int32) (int32, int64) {
	for i, e := range slices.Backward(d.entries) {
		if e.Epoch <= epoch {
			return e.Epoch, d.base.End + int64(i) + 1
		}
	}
	return -1, -1
}

// from returns the entries from offset on.
func (d *disk) from(offset int64) []entry { return d.entries[offset-d.base.End:] }

// node is one process.
type node struct {
	raft *raft.Raft
	disk *disk
	send func(event.Packet)
	down bool

	state    state
	waiting  map[event.SnapshotID]func() // the writes, by the end and the epoch of their records
	download []byte                      // the pieces of a snapshot
	held     map[event.NodeID]heldFetch  // the latest fetch of each follower, if it has no response yet
}

type heldFetch struct {
	packet event.Packet
	until  event.Time
}

const (
	retry           = 100 * event.Millisecond
	snapshotRecords = 4 // the number of records between snapshots
)

// receive handles a packet, and tick the passing of time.
func (n *node) receive(now event.Time, p event.Packet) {
	n.apply(now, n.raft.Receive(now, p), p)
	n.releaseFetches(now)
}

func (n *node) tick(now event.Time) {
	n.apply(now, n.raft.Tick(now), event.Packet{})
	n.releaseFetches(now)
}

// write appends a value on the leader, and calls done once it is committed. If another leader's record takes its
// offset, done is never called, so a client needs a timeout. A linearizable read is a write of "" that reads the state
// in done.
func (n *node) write(now event.Time, value string, done func()) {
	epoch, leads := n.raft.Leads()
	if !leads {
		return
	}
	n.disk.entries = append(n.disk.entries, entry{Epoch: epoch, Value: value})
	n.waiting[event.SnapshotID{End: n.disk.End(), Epoch: epoch}] = done
	n.apply(now, n.raft.LogChanged(now), event.Packet{})
	n.releaseFetches(now)
}

// apply performs the outputs of one input. received is the packet that caused them, if any.
func (n *node) apply(now event.Time, outputs []raft.Output, received event.Packet) {
	d := n.disk
	var next []func() []raft.Output // These are inputs, so they must wait until all outputs have been applied.
	votersChanged := func(offset int64, voters []event.VoterID) {
		next = append(next, func() []raft.Output { return n.raft.VotersChanged(now, offset, voters) })
	}
	appendEntry := func(e entry) {
		if e.Voters != nil {
			votersChanged(d.End(), e.Voters)
		}
		d.entries = append(d.entries, e)
	}
	logChanged := false
	for _, o := range outputs {
		switch o.Kind {
		case raft.Persist:
			d.hard = o.Hard
			next = append(next, func() []raft.Output { return n.raft.Persisted(now, o.Generation) })
		case raft.Send:
			n.sendOrHold(now, o.Packet, received)
		case raft.AppendLeaderChange, raft.AppendVoters:
			appendEntry(entry{Epoch: o.Epoch, Voters: o.Voters})
			logChanged = true
		case raft.Append:
			for _, record := range received.Message.(event.QuorumFetchReply).Records {
				appendEntry(decode[entry](record))
			}
			logChanged = true // even without records, so that the follower fetches again at once
		case raft.Truncate:
			removesVoters := slices.ContainsFunc(d.from(o.Offset), func(e entry) bool { return e.Voters != nil })
			d.entries = d.entries[:o.Offset-d.base.End]
			if removesVoters {
				votersChanged(n.latestVoters())
			}
			logChanged = true
		case raft.StorePiece:
			n.download = append(n.download[:o.Offset], received.Message.(event.FetchSnapshotReply).Bytes...)
			end := int64(len(n.download))
			next = append(next, func() []raft.Output { return n.raft.PieceStored(now, o.Snapshot, end) })
		case raft.Install:
			d.base, d.snapshot, d.entries = o.Snapshot, n.download, nil
			n.download = nil
			n.state = decode[state](d.snapshot)
			votersChanged(n.state.VotersOffset, n.state.Voters)
			logChanged = true
		case raft.HighWatermark:
			n.applyEntries(o.Offset)
		case raft.Halt:
			panic(o.Reason)
		}
	}
	for _, input := range next {
		n.apply(now, input(), event.Packet{})
	}
	if logChanged {
		n.apply(now, n.raft.LogChanged(now), event.Packet{})
	}
	// A node with files makes the snapshot durable before it deletes records.
	if n.state.ID.End >= d.base.End+snapshotRecords {
		d.base, d.snapshot, d.entries = n.state.ID, encode(n.state), d.from(n.state.ID.End)
	}
}

// applyEntries applies the records below the high watermark hw to the state, and completes their writes.
func (n *node) applyEntries(hw int64) {
	for s := &n.state; s.ID.End < hw; {
		offset := s.ID.End
		e := n.disk.from(offset)[0]
		s.ID = event.SnapshotID{End: offset + 1, Epoch: e.Epoch}
		if e.Value != "" {
			s.Values = append(s.Values, e.Value)
		}
		if e.Voters != nil {
			s.Voters, s.VotersOffset = e.Voters, offset
		}
		if done, ok := n.waiting[s.ID]; ok {
			delete(n.waiting, s.ID)
			done()
		}
	}
}

// latestVoters returns the last voters record, committed or not, and its offset.
func (n *node) latestVoters() (int64, []event.VoterID) {
	for i, e := range slices.Backward(n.disk.entries) {
		if e.Voters != nil {
			return n.disk.base.End + int64(i), e.Voters
		}
	}
	return n.state.VotersOffset, n.state.Voters
}

// sendOrHold completes a packet and sends it, unless it would be an empty response to the fetch just received.
func (n *node) sendOrHold(now event.Time, p, received event.Packet) {
	switch m := p.Message.(type) {
	case event.QuorumFetchReply:
		if m.ErrorCode != event.CodeNone || m.Diverging || m.Snapshot.End > 0 {
			break
		}
		if fetch, ok := received.Message.(event.QuorumFetch); ok && !n.hasNews(fetch) {
			n.held[received.From.Node] = heldFetch{packet: received, until: now + retry/2}
			return
		}
		for _, e := range n.disk.from(m.FetchOffset) { // With large records, limit the size of the response.
			m.Records = append(m.Records, encode(e))
		}
		p.Message = m
	case event.FetchSnapshotReply:
		if m.ErrorCode == event.CodeNone && m.Snapshot != n.disk.base {
			m.ErrorCode = event.CodeSnapshotNotFound
		}
		if m.ErrorCode == event.CodeNone {
			m.Size = int64(len(n.disk.snapshot))
			m.Bytes = n.disk.snapshot[m.Position:min(m.Position+int64(m.MaxBytes), m.Size)]
		}
		p.Message = m
	}
	n.send(p)
}

// hasNews reports whether a response to fetch would tell the follower anything.
func (n *node) hasNews(fetch event.QuorumFetch) bool {
	_, leads := n.raft.Leads()
	return !leads || n.disk.End() > fetch.FetchOffset || n.raft.HighWatermark() > fetch.HighWatermark
}

// releaseFetches responds to the held fetches that have no reason to wait any longer.
func (n *node) releaseFetches(now event.Time) {
	for id := range event.NodeID(3) {
		if h, ok := n.held[id]; ok && (now >= h.until || n.hasNews(h.packet.Message.(event.QuorumFetch))) {
			delete(n.held, id)
			n.apply(now, n.raft.RetryFetch(now, h.packet), event.Packet{})
		}
	}
}

// cluster stands for the clock, and for a network on which each packet takes a millisecond.
type cluster struct {
	now       event.Time
	nodes     [3]*node
	voters    []event.VoterID
	configure func(*raft.Config) // nil, except in tests
	inFlight  [][]byte
	sent      int
}

func newCluster(configure func(*raft.Config)) *cluster {
	c := &cluster{configure: configure}
	// An operator formats the first disks, and then gives every node the list of their IDs.
	disks := []*disk{format(0), format(1), format(2)}
	for _, d := range disks {
		c.voters = append(c.voters, d.self)
	}
	for _, d := range disks {
		c.start(d)
	}
	return c
}

// start starts or restarts the node that has the disk d.
func (c *cluster) start(d *disk) {
	cfg := raft.Config{
		Cluster: event.UUID{1}, Self: d.self, Voters: c.voters, Rand: rand.New(uint64(c.now) + uint64(d.self.Node)),
		ElectionTimeout: event.Second, FetchTimeout: 2 * event.Second, Retry: retry,
	}
	if c.configure != nil {
		c.configure(&cfg)
	}
	n := &node{
		disk: d, send: c.send, state: decode[state](d.snapshot),
		waiting: map[event.SnapshotID]func(){}, held: map[event.NodeID]heldFetch{},
	}
	n.raft = raft.New(c.now, cfg, d.hard, d, 0)
	n.apply(c.now, n.raft.VotersChanged(c.now, n.state.VotersOffset, n.state.Voters), event.Packet{})
	for i, e := range d.entries {
		if e.Voters != nil {
			n.apply(c.now, n.raft.VotersChanged(c.now, d.base.End+int64(i), e.Voters), event.Packet{})
		}
	}
	n.tick(c.now)
	c.nodes[d.self.Node] = n
}

// Packet.Message is an interface, so a decoder must know its types.
func init() {
	for _, m := range []event.QuorumMessage{
		event.Vote{}, event.VoteReply{}, event.BeginQuorumEpoch{}, event.EndQuorumEpoch{}, event.QuorumEpochReply{},
		event.QuorumFetch{}, event.QuorumFetchReply{}, event.FetchSnapshot{}, event.FetchSnapshotReply{},
	} {
		gob.Register(m)
	}
}

func (c *cluster) send(p event.Packet) {
	var frame bytes.Buffer
	check(gob.NewEncoder(&frame).Encode(p))
	c.inFlight = append(c.inFlight, frame.Bytes())
	c.sent++
}

// runUntil is the event loop. A server would wait for its sockets, and for a timer that it sets to the earliest of
// NextDeadline and the deadlines of the held fetches.
func (c *cluster) runUntil(done func() bool) {
	for deadline := c.now + 60*event.Second; !done(); {
		c.now += event.Millisecond
		if c.now > deadline {
			panic("the cluster has made no progress for a minute")
		}
		frames := c.inFlight
		c.inFlight = nil
		for _, frame := range frames {
			var p event.Packet
			check(gob.NewDecoder(bytes.NewReader(frame)).Decode(&p))
			if n := c.nodes[p.To.Node]; !n.down {
				n.receive(c.now, p)
			}
		}
		for _, n := range c.nodes {
			if !n.down {
				n.tick(c.now)
			}
		}
	}
}

// leader runs the cluster until a node leads, and returns that node.
func (c *cluster) leader() (leader *node) {
	c.runUntil(func() bool {
		for _, n := range c.nodes {
			if _, leads := n.raft.Leads(); leads && !n.down {
				leader = n
			}
		}
		return leader != nil
	})
	return leader
}

func (c *cluster) commit(value string) {
	leader := c.leader()
	committed := false
	leader.write(c.now, value, func() { committed = true })
	c.runUntil(func() bool { return committed })
}

// voterChange is AddVoter or RemoveVoter.
type voterChange func(*raft.Raft, event.Time, event.VoterID) ([]raft.Output, event.Code, string)

// changeVoters repeats a change until the leader accepts it, and waits until it is committed.
func (c *cluster) changeVoters(change voterChange, id event.VoterID) {
	var leader *node
	c.runUntil(func() bool {
		leader = c.leader()
		outputs, _, refusal := change(leader.raft, c.now, id)
		leader.apply(c.now, outputs, event.Packet{})
		return refusal == ""
	})
	end := leader.disk.End()
	c.runUntil(func() bool { return leader.raft.HighWatermark() >= end })
}

func encode(v any) []byte {
	data, err := json.Marshal(v)
	check(err)
	return data
}

func decode[T any](data []byte) (v T) {
	check(json.Unmarshal(data, &v))
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
