package clusterfile

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// File describes a cluster. The result of Load is complete: every default has been filled in.
type File struct {
	Nodes   []Node            // the brokers, and then the dedicated controllers, each in the order of their IDs
	Configs map[string]string // static broker configs of all nodes
	Dynamic map[string]string // those that the cluster stores, which take precedence over all static ones
	Topics  []Topic           // in the order of their names
	Rules   []Rule            // in the order of the file

	Origin     string   // Highwater or Kafka; "" counts as Highwater
	Incomplete []string // what an export could not read
	Properties []string // the keys of the properties file, of which Configs has those that the file Uses
	Replaced   []string // those of them for which the file had another value

	// KafkaFailover is how long Kafka is assumed to need for new leaders: KafkaStall, or more if a node has longer
	// timeouts than the defaults. It is 0 for other origins.
	KafkaFailover time.Duration
	// SlowFailover is the same for Highwater, if a node has a longer session timeout than the simulated brokers.
	// Otherwise it is 0.
	SlowFailover time.Duration
}

// The values of File.Origin.
const (
	Highwater = "highwater"
	Kafka     = "kafka" // It has other defaults, and acknowledges records before it flushes them.
)

// Node is a broker or a dedicated controller.
type Node struct {
	ID        int32
	Rack      string
	Dedicated bool // It hosts no partitions.
	Voter     bool
	Disks     int
	Configs   map[string]string // These take precedence over File.Configs.
	Dynamic   map[string]string // These take precedence over File.Dynamic.

	// Load derives the static values from the configs of the file, of the node and of the properties file.
	Core       []event.ConfigEntry // the keys of the core that are set
	ReplicaLag time.Duration
}

// Topic is a topic. Without a Placement, the controller places its replicas.
type Topic struct {
	Name       string
	Partitions int
	Replicas   int       // 0 for the cluster's default, or with a Placement
	Placement  [][]int32 // broker IDs by partition, with the preferred leader first
	Configs    map[string]string
}

// Failure is a kind of failure.
type Failure string

// The kinds of failures.
const (
	Broker  Failure = "broker"  // one node crashes or loses power
	Disk    Failure = "disk"    // one disk is destroyed
	Rack    Failure = "rack"    // one rack is lost with its disks
	Split   Failure = "split"   // one node or rack cannot reach the others
	Power   Failure = "power"   // all nodes lose power
	Restart Failure = "restart" // the nodes shut down and start again, one at a time
)

// Failures returns all kinds, in the order of reports.
func Failures() []Failure { return []Failure{Broker, Disk, Rack, Split, Power, Restart} }

// The values of Expectation.Acks.
const (
	AcksAll    = "all"
	AcksLeader = "1"
	AcksNone   = "0"
)

// DefaultStall is the longest stall that a topic without a rule may have.
const DefaultStall = 10 * time.Second

// KafkaStall replaces DefaultStall for Kafka, whose controller by default waits 9 s before it fences a broker.
const KafkaStall = 20 * time.Second

// Expectation is what the user expects for a topic.
type Expectation struct {
	Acks     string                    // of its producers
	NoLoss   []Failure                 // These must lose no acknowledged record.
	MaxStall map[Failure]time.Duration // A stall is unlimited in the other kinds.
}

// Rule sets a part of the expectation for some topics. A field that is nil or "" keeps its value. NoLoss
// and MaxStall change only the failures that they name. If they are empty but not nil, they remove all failures.
type Rule struct {
	Topics []string // patterns of path.Match; nil for all topics
	Expectation
}

// Expectation returns the defaults, changed by each rule that matches the topic.
func (f *File) Expectation(topic string) Expectation {
	stall := DefaultStall
	if f.Origin == Kafka {
		stall = KafkaStall
	}
	e := Expectation{Acks: AcksAll, NoLoss: f.defaultFailures(), MaxStall: f.stallLimits(stall)}
	for _, r := range f.Rules {
		if r.Topics != nil && !slices.ContainsFunc(r.Topics, func(p string) bool { return matches(p, topic) }) {
			continue
		}
		e.Acks = cmp.Or(r.Acks, e.Acks)
		if r.NoLoss != nil && len(r.NoLoss) == 0 {
			e.NoLoss = []Failure{}
		}
		for _, kind := range r.NoLoss {
			if !slices.Contains(e.NoLoss, kind) {
				e.NoLoss = append(e.NoLoss, kind)
			}
		}
		if r.MaxStall != nil && len(r.MaxStall) == 0 {
			clear(e.MaxStall)
		}
		maps.Copy(e.MaxStall, r.MaxStall)
	}
	return e
}

func matches(pattern, topic string) bool {
	ok, _ := path.Match(pattern, topic) // A malformed pattern matches nothing, which Load reports.
	return ok
}

// defaultFailures returns the failures that a topic must survive unless a rule says otherwise.
func (f *File) defaultFailures() []Failure {
	if f.CanHave(Rack) {
		return []Failure{Broker, Disk, Rack}
	}
	return []Failure{Broker, Disk}
}

func (f *File) stallLimits(limit time.Duration) map[Failure]time.Duration {
	limits := map[Failure]time.Duration{}
	for _, kind := range f.defaultFailures() {
		limits[kind] = limit
	}
	return limits
}

// CanHave reports whether the cluster has enough racks or nodes for a kind of failure.
func (f *File) CanHave(kind Failure) bool {
	return (kind != Rack || len(f.Racks()) > 1) && (kind != Split || len(f.Nodes) > 1)
}

// Racks returns the names of the racks, sorted.
func (f *File) Racks() (racks []string) {
	for _, n := range f.Nodes {
		if n.Rack != "" {
			racks = append(racks, n.Rack)
		}
	}
	slices.Sort(racks)
	return slices.Compact(racks)
}

// Brokers returns the nodes that host partitions.
func (f *File) Brokers() []Node {
	if i := slices.IndexFunc(f.Nodes, func(n Node) bool { return n.Dedicated }); i >= 0 {
		return f.Nodes[:i]
	}
	return f.Nodes
}

// Voters returns the IDs of the voters of the metadata quorum, sorted.
func (f *File) Voters() (ids []int32) {
	for _, n := range f.Nodes {
		if n.Voter {
			ids = append(ids, n.ID)
		}
	}
	slices.Sort(ids)
	return ids
}

// Index returns the position in Nodes of the node with the given ID, or -1.
func (f *File) Index(id int32) int {
	return slices.IndexFunc(f.Nodes, func(n Node) bool { return n.ID == id })
}
