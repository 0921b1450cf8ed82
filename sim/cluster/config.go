package cluster

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/highwater-log/highwater/core/broker"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/shard"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/server/api"
	"github.com/highwater-log/highwater/sim/disk"
	"github.com/highwater-log/highwater/sim/fault"
)

// Config describes the hosts of a cluster, what its caller may do to them, and what it records.
type Config struct {
	Seed  uint64
	Nodes []NodeConfig
	// Broker returns the sizes, timeouts and configs of a process that starts. The cluster then sets what depends on
	// the host: the node's identity and addresses, its directories and its memory.
	Broker func(Start) broker.Config

	WallMs int64      // the wall time at the simulated time 0, in Unix milliseconds
	Uptime event.Time // the least reading of a monotonic clock

	Disk         fault.DiskTime
	Net, PeerNet fault.NetTime     // to clients, and between brokers
	Capacity     *fault.Capacity   // nil if links, disks and processors have no limits
	ObjectStore  *fault.TierLimits // may be nil if no broker uses one
	LogDirs      bool              // each store has a disk of its own
	SparseDisks  bool              // see disk.Disk.SetSparse
	DiskHistory  bool              // disks remember the data that they have deleted; see HoldsDurably

	// Budgets, unless it is nil, limits the memory of the links that have a principal.
	Budgets *fault.Budgets
	// DialPrincipal is the LinkConfig.Principal of the connections of Dial.
	DialPrincipal string
	// Identify, which may be nil, returns the sender of a client's request, or nil for that of its connection.
	Identify func(frame []byte) *event.Identity
	// ClientLinks returns the connections that a fault of the client with the given ID disrupts. It may be nil.
	ClientLinks func(client int) []*Link
	// CallMirror executes a request of a mirror. It must call respond once, at any later time. If it is nil, the source
	// of a mirror is never reachable.
	CallMirror func(call *event.MirrorCall, respond func(*event.MirrorResult))

	Turn           int        // the most events in one iteration of an event loop
	MessageDelay   event.Time // the longest delay of a message between workers
	StarvedWorkers bool       // one worker in four waits longer for a processor
	EarlyTicks     bool       // some timers also fire just before their deadline
	CoalescedTicks bool       // idle workers round their timers up, and get no tick whose deadline has moved

	Faults Expectations

	Observation
	NoDigest     bool // saves the time to hash the run, unless Trace is set
	SkipPayloads bool // see trace.Trace
	// RecordTimestamps makes the ledger decode each batch for the timestamps of its records.
	RecordTimestamps bool
	// SampleIdleSteps lets the ledger observe a shard after only some of the steps in which it is idle.
	SampleIdleSteps bool
	// Arena, which may be nil, holds the disks and buffers. The Outcome does not refer to it.
	Arena *disk.Arena
}

// Observation is what a cluster shares with the others of the same run.
type Observation struct {
	Trace   io.Writer // receives one line per step; may be nil
	Probes  bool      // collect Outcome.Probes
	Lenient bool      // violated predictions are warnings; see Fail
}

// Observation returns that part of the cluster's configuration.
func (cl *Cluster) Observation() Observation { return cl.cfg.Observation }

// NodeConfig describes one host.
type NodeConfig struct {
	Address   string // the HOST:PORT that it advertises to clients; "" for node-ID:9092
	Rack      string
	Voter     bool // of the first metadata quorum
	Dedicated bool // It is only a controller. Such nodes come last.
	// Shards has the number of shards of each incarnation, and repeats. A broker whose count changes reshards at boot.
	Shards  []int
	Devices int   // the disks that have Config.Capacity each; at least 1 is used
	SkewMs  int64 // the error of its wall clock
	// BadDisk lets faults damage any file on it, although the cluster must lose no data.
	BadDisk bool
}

// Expectations says what the caller's clients and faults may do. The cluster needs that to apply only faults that it
// can survive, and to issue waivers for no more than a fault can cost.
type Expectations struct {
	DestroyData  bool // damage may take the last copy of a record
	TearBlocks   bool // a power loss may leave a block with neither its old nor its new content
	ChangeDisks  bool // nodes may gain a disk or lose a journal
	ChangeVoters bool // clients remove and add voters
	HealVoters   bool // the controller may make any node a voter
	// ForceElections lets clients request an unclean election at any time, without AllowForcedElection.
	ForceElections bool
	// Replicated makes convergence include the replicas of the partitions, and not only the metadata.
	Replicated bool
	// Topics has the topics that fault.Trigger.Topic refers to, and all others with a policy.
	Topics []TopicPolicy
}

// TopicPolicy says which losses the configs of a topic allow.
type TopicPolicy struct {
	Name    string
	Unclean bool // unclean.leader.election.enable
	MinISR  int  // the lowest min.insync.replicas that it ever has; at least 1 is used
}

// policyOf returns the policy of a topic, or the zero value.
func (e *Expectations) policyOf(name string) TopicPolicy {
	for _, t := range e.Topics {
		if t.Name == name {
			return t
		}
	}
	return TopicPolicy{}
}

// Start describes a process that needs a configuration.
type Start struct {
	Node        int
	Incarnation int // counts the boots of the node, starting at 1
	Shards      int
	Seed        uint64 // for its IDs and random choices
	// Background is false for a process that only recovers or reshards a disk, and so must do no periodic work.
	Background bool
}

// Stores returns the configurations of the shards in c, and then that of the metadata store.
func Stores(c *broker.Config) (stores []*store.Config) {
	for i := range c.Shards {
		stores = append(stores, &c.Shards[i])
	}
	return append(stores, &c.Metadata)
}

// config returns the configuration of a process on n, with IDs derived from seed.
func (n *node) config(seed uint64, background bool) broker.Config {
	cl := n.cl
	c := cl.cfg.Broker(Start{n.id, n.incarnation, n.shards(), seed, background})
	c.Node, c.Rack, c.LogDirs = event.NodeID(n.id), n.cfg.Rack, n.logDirs()
	if !n.cfg.Dedicated {
		host, port := event.HostPort(cmp.Or(n.cfg.Address, fmt.Sprintf("node-%d:9092", n.id)))
		c.Endpoints = []event.Endpoint{{Name: "PLAINTEXT", Host: host, Port: port}}
	}
	if cl.quorum != nil {
		c.Quorum, c.Address = cl.quorum, n.peerAddress()
	}
	c.RebuildsShards = c.RebuildsShards || n.dirs.damaged != 0 || n.cfg.BadDisk
	c.NewOffsetResolver = api.NewOffsetResolver
	c.NewConverter = func() shard.Converter { return &cl.converter }
	for _, s := range Stores(&c) {
		s.Alloc = n.heap.alloc
	}
	if background {
		c.Reopens, c.Replacement = n.dirs.reopen.next.Reopens, n.dirs.metadata.replacement
	}
	return c
}

// TrialConfig returns a configuration for running a broker on a copy of a node's disk. It has the node's sizes, IDs
// derived from seed and its own allocator. Retention, scrubbing and the limit on reads of history are off, so that two
// recoveries of one disk can be compared.
func (cl *Cluster) TrialConfig(node int, seed uint64) broker.Config {
	c := cl.nodes[node].config(seed, false)
	c.RebuildsShards = cl.nodes[node].dirs.damaged != 0 // A trial must show the refusal of a bad disk.
	c.Configs = slices.DeleteFunc(slices.Clone(c.Configs), func(e event.ConfigEntry) bool {
		return e.Key == metadata.NetworkBandwidth
	})
	for _, s := range Stores(&c) {
		s.Alloc = func(size int) *event.Buffer {
			b := cl.cfg.Arena.Take(size)
			clear(b)
			return event.NewBuffer(b, event.Machine{})
		}
	}
	return c
}
