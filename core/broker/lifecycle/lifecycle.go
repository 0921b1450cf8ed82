package lifecycle

import (
	"cmp"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/metadata"
)

// State is a phase of the broker's lifecycle.
type State uint8

// States, in order.
const (
	Starting    State = iota // the data directory is being opened
	Recovering               // the metadata log is being replayed, the shards are recovering
	Registering              // the registration and new leader epochs are being committed
	Running                  // requests are served
	Stopping                 // buffered data is being written to segments
	Stopped                  // final state
)

// String returns the name used in logs and traces.
func (s State) String() string {
	switch s {
	case Starting:
		return "starting"
	case Recovering:
		return "recovering"
	case Registering:
		return "registering"
	case Running:
		return "running"
	case Stopping:
		return "stopping"
	}
	return "stopped"
}

// Identity holds the registration data of an incarnation.
type Identity struct {
	Node        event.NodeID
	Incarnation event.UUID // random for each start
	Endpoints   []event.Endpoint
	Rack        string      // "" for none
	Shards      int         // shard count, for metadata.Image.ShardOf
	MaxLevel    event.Level // newest supported feature level; 0 for event.MaxLevel
}

// Lifecycle is the state of this incarnation.
type Lifecycle struct {
	id    Identity
	state State
}

// New returns a Lifecycle in the Starting state.
func New(id Identity) *Lifecycle { return &Lifecycle{id: id} }

// State returns the current state.
func (l *Lifecycle) State() State { return l.state }

// TransitionTo enters s, which must be the next state or a later Stopping or Stopped (Y-1).
func (l *Lifecycle) TransitionTo(s State) {
	if s <= l.state || s < Stopping && s != l.state+1 {
		invariant.Violated("Y-1: invalid transition from %s to %s", l.state, s)
	}
	l.state = s
}

// Stop enters Stopped from any state.
func (l *Lifecycle) Stop() { l.state = Stopped }

// shardsFeature carries the shard count in a registration. Kafka's schema has no field for it, and brokers need it to
// find the shard that owns a partition on a peer.
const shardsFeature = "highwater.shards"

// Shards returns the shard count that b registered with, or 0 if it gave none.
func Shards(b *metadata.Broker) int {
	for _, f := range b.Features {
		if f.Name == shardsFeature {
			return int(f.Max)
		}
	}
	return 0
}

// Registration builds this incarnation's registration request. directories are the IDs of the data directories whose
// journals were recovered intact.
func (l *Lifecycle) Registration(cluster event.UUID, directories []event.UUID) *event.RegisterBroker {
	return &event.RegisterBroker{
		Cluster:     cluster,
		Broker:      l.id.Node,
		Incarnation: l.id.Incarnation,
		Endpoints:   l.id.Endpoints,
		Features: []event.Feature{
			{Name: shardsFeature, Min: 1, Max: int16(l.id.Shards)},
			{Name: metadata.VersionFeature, Min: metadata.MinVersion, Max: metadata.MaxVersion},
			{Name: event.LevelFeature, Min: int16(event.BaseLevel), Max: int16(cmp.Or(l.id.MaxLevel, event.MaxLevel))},
		},
		Rack:        l.id.Rack,
		Directories: directories,
	}
}
