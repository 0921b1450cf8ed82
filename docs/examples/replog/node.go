package replog

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata/raft"
	"github.com/highwater-log/highwater/core/rand"
	"github.com/highwater-log/highwater/core/replica"
)

const (
	// TickInterval is how often the caller must call Tick.
	TickInterval = 50 * event.Millisecond

	timeout = 10 * TickInterval // after which a silent leader is replaced, or a lagging follower leaves the ISR
	minISR  = 2
)

// Config is the identity and the I/O of a node.
type Config struct {
	ID event.NodeID // 0, 1 or 2
	// The files are empty at the first start, and their directory entries must be durable.
	State, Metadata, Data File
	// Send queues a message for Receive on the node m.To, which may be the sender. The message may be lost, delayed,
	// duplicated or reordered.
	Send func(m Message)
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

// localState is the last record of Config.State.
type localState struct {
	Hard        raft.HardState
	BrokerEpoch int64 // the number of starts
}

// Node is one of the three nodes. It is not safe for concurrent use, and callbacks must not call it. After any error
// other than ErrNotLeader, the caller must discard it.
type Node struct {
	cfg                   Config
	state, metadata, data *fileLog
	local                 localState

	raft            *raft.Raft
	generation      uint64           // of the last Persist output
	appliedMetadata int64            // the offset of the next command to apply
	assignment      event.Assignment // the result of the applied commands
	registered      bool             // those commands include one that this node has sent since it started

	replica     *replica.Replica
	lastContact event.Time       // with the partition's leader
	appliedData int64            // the offset of the next value to apply
	values      []string         // the applied values
	waiting     map[int64]func() // the requests of this leader epoch, by offset
}

// Open starts a node from its files. Here and in every method, now is the time on the node's monotonic clock.
func Open(now event.Time, cfg Config) (*Node, error) {
	state, stateErr := openLog(cfg.State)
	metadata, metadataErr := openLog(cfg.Metadata)
	data, dataErr := openLog(cfg.Data)
	if err := errors.Join(stateErr, metadataErr, dataErr); err != nil {
		return nil, fmt.Errorf("recover the logs of node %d: %w", cfg.ID, err)
	}
	n := &Node{cfg: cfg, state: state, metadata: metadata, data: data, waiting: map[int64]func(){}}
	if state.End() > 0 {
		if err := readJSON(state, state.End()-1, &n.local); err != nil {
			return nil, err
		}
	}
	n.local.BrokerEpoch++
	if err := writeJSON(state, 0, n.local); err != nil {
		return nil, err
	}

	nodes := []event.NodeID{0, 1, 2}
	var voters []event.VoterID
	for _, id := range nodes {
		voters = append(voters, event.VoterID{Node: id, Directory: event.UUID{1, byte(id)}})
	}
	n.raft = raft.New(now, raft.Config{
		Self: voters[cfg.ID], Voters: voters, Rand: rand.New(uint64(now) + uint64(cfg.ID)),
		ElectionTimeout: timeout / 2, FetchTimeout: timeout, Retry: TickInterval,
	}, n.local.Hard, metadata, 0)
	n.replica = replica.New(replica.Config{Self: cfg.ID, Lag: timeout}, data, 0)
	n.assignment = event.Assignment{
		Leader: event.NoNode, Replicas: nodes, ISR: nodes, Limits: event.TopicLimits{MinInsyncReplicas: minISR},
	}
	// The broker epoch must be durable before another node sees it, or the next start could use it again.
	return n, state.sync(func() error { return n.Tick(now) })
}

// Receive handles a message.
func (n *Node) Receive(now event.Time, m Message) error {
	switch {
	case m.Raft != nil:
		return n.applyOutputs(now, n.raft.Receive(now, *m.Raft), m.Batches)
	case m.Command != nil:
		return n.appendCommand(now, *m.Command)
	case m.Fetch != nil:
		return n.serveFetch(*m.Fetch)
	}
	return n.applyFetchResponse(now, *m.Fetched, m.Batches)
}

// Tick handles timeouts, and repeats the requests that may have been lost.
func (n *Node) Tick(now event.Time) error {
	n.replica.ExpireJoinWaits(now)
	n.sendCommand(now)
	n.sendFetch()
	return n.applyOutputs(now, n.raft.Tick(now), nil)
}

// Flush syncs the files, and reports that to the state machines. Nothing is committed without it, so the caller should
// call it after each group of other calls.
func (n *Node) Flush(now event.Time) error {
	err := n.state.sync(func() error { return n.applyOutputs(now, n.raft.Persisted(now, n.generation), nil) })
	if err != nil {
		return err
	}
	err = n.metadata.sync(func() error { return n.applyOutputs(now, n.raft.LogChanged(now), nil) })
	if err != nil {
		return err
	}
	return n.data.sync(func() error {
		n.replica.OnFlushed()
		n.sendFetch()
		return n.applyValues()
	})
}

func writeJSON(l *fileLog, epoch int32, v any) error {
	value, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return l.writeValue(epoch, value)
}

func readJSON(l *fileLog, offset int64, v any) error {
	value, err := l.readValue(offset)
	if err != nil {
		return err
	}
	return json.Unmarshal(value, v)
}
