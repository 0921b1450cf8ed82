package replog

import (
	"encoding/binary"
	"io"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata/raft"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/replica"
)

const (
	// TickInterval is how often the caller must call Tick.
	TickInterval = 50 * event.Millisecond

	maxWait = 3 * TickInterval / 2 // for which a leader holds a fetch that it has nothing new for
	retry   = 4 * TickInterval     // after which a request without a response is repeated
	timeout = 10 * TickInterval    // after which a silent leader is replaced, or a lagging follower leaves the ISR
	minISR  = 2
)

// Config is the I/O of a node.
type Config struct {
	// Voters are the results of the first Format of the nodes 0, 1 and 2. They stay the same when a disk is replaced.
	Voters [3]event.VoterID
	// State must have been passed to Format. The directory entries of the files must be durable.
	State, Metadata, Data File
	// Send queues a message for Receive on the node m.To, which may be the sender. The message may be lost, delayed,
	// duplicated or reordered.
	Send func(m Message)
	// Random should be crypto/rand.Reader.
	Random io.Reader
}

// Message is a message between nodes. Exactly one of its pointers is set.
type Message struct {
	To      event.NodeID
	Raft    *event.Packet
	Command *Command
	Fetch   *replica.FetchState
	Fetched *replica.FetchResponse
	Batches []byte // the records of a response to either kind of fetch
}

// Node is one of the three nodes. It is not safe for concurrent use, and callbacks must not call it. After any error
// other than ErrNotLeader, the caller must discard it.
type Node struct {
	*storage
	cfg  Config
	id   event.NodeID
	held []heldFetch

	raft            *raft.Raft
	generation      uint64     // of the Persist output that is not durable yet, or 0
	voterSets       []voterSet // the bootstrap voters, and then the voters records
	scanned         int64      // the offset of the next command that may be a voters record
	appliedMetadata int64      // the offset of the next command to apply
	image           image      // the result of the applied commands
	incarnation     uint64     // drawn at each start
	brokerEpoch     int64      // 0 until the applied commands include the registration of this incarnation

	replica     *replica.Replica
	lastFetch   event.Time
	lastContact event.Time       // with the partition's leader
	appliedData int64            // the offset of the next value to apply
	values      []string         // the applied values
	waiting     map[int64]func() // the requests of this leader epoch, by offset
}

// Open starts a node from its files. Here and in every method, now is the time on the node's monotonic clock.
func Open(now event.Time, cfg Config) (*Node, error) {
	s, err := openStorage(cfg)
	if err != nil {
		return nil, err
	}
	n := &Node{
		storage: s, cfg: cfg, id: s.super.Self.Node, voterSets: []voterSet{{offset: -1, voters: cfg.Voters[:]}},
		image: newImage(cfg.Voters), waiting: map[int64]func(){},
	}
	if err := binary.Read(cfg.Random, binary.BigEndian, &n.incarnation); err != nil {
		return nil, err
	}
	n.raft = raft.New(now, raft.Config{
		Self: s.super.Self, Voters: cfg.Voters[:], Rand: rand.New(n.incarnation),
		ElectionTimeout: timeout / 2, FetchTimeout: timeout, Retry: retry,
	}, s.super.Hard, s.metadata, 0)
	n.replica = replica.New(replica.Config{Self: n.id, Lag: timeout}, s.data, 0)
	return n, n.reportMetadata(now)
}

// Receive handles a message.
func (n *Node) Receive(now event.Time, m Message) (err error) {
	switch {
	case m.Raft != nil:
		err = n.applyOutputs(now, n.raft.Receive(now, *m.Raft), m)
	case m.Command != nil:
		err = n.appendCommand(now, *m.Command)
	case m.Fetch != nil:
		err = n.serveFetch(now, *m.Fetch, true)
	default:
		err = n.applyFetchResponse(now, *m.Fetched, m.Batches)
	}
	return n.finish(now, err)
}

// Tick handles timeouts, and repeats the requests that may have been lost.
func (n *Node) Tick(now event.Time) error {
	n.replica.ExpireJoinWaits(now)
	n.sendCommand(now)
	if now >= n.lastFetch+retry {
		n.sendFetch(now)
	}
	if err := n.replaceVoters(now); err != nil {
		return err
	}
	return n.finish(now, n.applyOutputs(now, n.raft.Tick(now), Message{}))
}

// Flush syncs the files, and reports that to the state machines. Nothing is committed without it, so the caller should
// call it after each group of other calls.
func (n *Node) Flush(now event.Time) error {
	generation, hasValues := n.generation, n.data.Flushed() < n.data.End()
	if generation == 0 && !hasValues && n.metadata.Flushed() == n.metadata.End() {
		return nil
	}
	if err := n.sync(); err != nil {
		return err
	}
	if hasValues {
		n.replica.OnFlushed()
		n.sendFetch(now)
	}
	n.generation = 0
	if err := n.applyOutputs(now, n.raft.Persisted(now, generation), Message{}); err != nil {
		return err
	}
	return n.finish(now, n.reportMetadata(now))
}

// heldFetch is a fetch of either log that has no response yet. A follower fetches again as soon as it gets a response,
// so without it an idle cluster would never rest.
type heldFetch struct {
	from     event.NodeID
	log      *fileLog
	deadline event.Time
	hasNews  func() bool
	respond  func(now event.Time) error
}

// hold keeps f in place of any earlier fetch of the same follower and log.
func (n *Node) hold(f heldFetch) {
	n.held = slices.DeleteFunc(n.held, func(old heldFetch) bool { return old.from == f.from && old.log == f.log })
	n.held = append(n.held, f)
}

// finish ends an input whose result is err. It responds to the held fetches that are due, and completes requests.
func (n *Node) finish(now event.Time, err error) error {
	for err == nil {
		i := slices.IndexFunc(n.held, func(f heldFetch) bool { return now >= f.deadline || f.hasNews() })
		if i < 0 {
			return n.applyValues()
		}
		f := n.held[i]
		n.held = slices.Delete(n.held, i, i+1)
		err = f.respond(now)
	}
	return err
}
