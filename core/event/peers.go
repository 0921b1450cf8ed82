package event

import "github.com/highwater-log/highwater/core/mutant"

// This file defines the inter-broker requests for cluster membership and forwarding. A request leaves through
// Buf.SendRequest and arrives on the inter-broker listener as KindRequest; its response leaves through Buf.Reply and
// arrives as KindResponse.
//
//	broker                                      active controller
//	  | --RegisterBroker--------------------------> |
//	  | <---------------------RegisterBrokerReply-- |   committed; carries the broker epoch
//	  | --BrokerHeartbeat-------------------------> |
//	  | <--------------------BrokerHeartbeatReply-- |   fenced or not
//	  | --Forward{CreateTopics, PIDRequest, ...}--> |
//	  | <-------------------------------Forwarded-- |   committed; relayed once applied locally

// Before registering, a broker with an empty directory discovers or bootstraps its cluster:
//
//	  | --Introduce-------------------------------> each configured voter
//	  | <------------------------------Introduced-- |   also empty, or the cluster ID and bootstrap voters

// Hello starts every connection to an inter-broker listener. The I/O layer handles it.
type Hello struct {
	// Client, unless it is nil, turns the connection into a client connection with that identity.
	Client *Identity `wire:"1"`
	To     BrokerID  `wire:"2"` // the broker that the sender means to reach
}

// BrokerID identifies a broker among those of all clusters.
type BrokerID struct {
	Cluster UUID   `wire:"1"` // zero for a broker that has not joined one
	Node    NodeID `wire:"2"`
}

// Matches reports whether b and other can be the same broker. One that has not joined a cluster may join any.
func (b BrokerID) Matches(other BrokerID) bool {
	if mutant.Enabled(mutant.AddressIsIdentity) {
		return true
	}
	return b.Node == other.Node && (b.Cluster == other.Cluster || b.Cluster.IsZero() || other.Cluster.IsZero())
}

// Voter is a member of the metadata quorum with its inter-broker address.
type Voter struct {
	VoterID `wire:"1"`
	Address string `wire:"2"` // host:port
}

// Introduce identifies the sender and requests the receiver's identity, cluster ID and clock.
//
//wire:message
type Introduce struct {
	Self    Voter `wire:"1"`
	Cluster UUID  `wire:"2"` // zero if the sender has not joined a cluster
	Probe   bool  `wire:"3"` // asks for Introduced.Padding
}

// Introduced is the response to Introduce.
//
//wire:message
type Introduced struct {
	Self    Voter `wire:"1"`
	Cluster UUID  `wire:"2"` // zero if the responder has not joined a cluster
	// BootstrapVoters are the cluster's initial voters (none if it cannot be joined yet), or the configured ones.
	BootstrapVoters []Voter `wire:"3"`
	// Padding makes the response to a probe fill a packet, as replicated records do. Its contents have no meaning.
	Padding []byte `wire:"4"`
	// Incarnation identifies the responding process, as in its registration.
	Incarnation UUID `wire:"5"`
	// MetadataEnd is the end offset of the responder's metadata log, or -1 if that is not open yet.
	MetadataEnd int64 `wire:"6"`
	// Stale is set if the responder has no contact with a controller, and knows of none that has fenced the sender.
	Stale bool `wire:"7"`
	// WallMs is the responder's wall clock, in Unix milliseconds. Older brokers send none.
	WallMs int64 `wire:"8"`
}

// PeerListener is the name of the inter-broker listener, following Kafka's convention.
const PeerListener = "CONTROLLER"

// Endpoint is an advertised listener of a broker.
type Endpoint struct {
	Name     string `wire:"1"`
	Host     string `wire:"2"`
	Port     uint16 `wire:"3"`
	Security int16  `wire:"4"` // Kafka's SecurityProtocol: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL
}

// Feature is the range of levels of a feature that a broker supports.
type Feature struct {
	Name string `wire:"1"`
	Min  int16  `wire:"2"`
	Max  int16  `wire:"3"`
}

// RegisterBroker asks the active controller to register an incarnation.
//
//wire:message
type RegisterBroker struct {
	Cluster     UUID       `wire:"1"`
	Broker      NodeID     `wire:"2"`
	Incarnation UUID       `wire:"3"`
	Endpoints   []Endpoint `wire:"4"`
	Features    []Feature  `wire:"5"`
	Rack        string     `wire:"6"` // "" for none
	Directories []UUID     `wire:"7"`
	Offline     []UUID     `wire:"8"`  // those of Directories that are missing or have failed
	Previous    int64      `wire:"9"`  // the latest epoch of this broker in its own metadata; 0 for none
	Layout      *Layout    `wire:"10"` // nil if the broker registers none
	// Refused makes the request a report: the running broker has refused this process, and passes its request on.
	Refused bool `wire:"11"`
	// RolledBack is set if the stores are the registered ones, but from before that registration.
	RolledBack bool `wire:"12"`
}

// RegisterBrokerReply is the response to RegisterBroker, sent once the registration is committed.
//
//wire:message
type RegisterBrokerReply struct {
	Code   Code   `wire:"1"`
	Reason string `wire:"2"`
	Epoch  int64  `wire:"3"` // broker epoch; -1 on error
	Offset int64  `wire:"4"` // metadata offset that the broker must apply before serving
	// Copy is set with CodeDuplicateBrokerRegistration if the sender runs on a copy of the running broker's disk.
	Copy bool `wire:"5"`
}

// Fail implements ControllerReply. It always reports NOT_CONTROLLER, so that the broker retries; registration is
// idempotent.
func (r *RegisterBrokerReply) Fail(f Failure) {
	*r = RegisterBrokerReply{Code: CodeNotController, Reason: f.Reason, Epoch: -1}
}

// BrokerHeartbeat keeps a registered broker from being fenced.
//
//wire:message
type BrokerHeartbeat struct {
	Broker       NodeID      `wire:"1"`
	Epoch        int64       `wire:"2"`
	Offset       int64       `wire:"3"` // last applied metadata offset
	WantShutdown bool        `wire:"4"` // requests controlled shutdown
	Offline      []UUID      `wire:"5"` // as in RegisterBroker
	Unreachable  []NodeID    `wire:"6"` // brokers that do not respond to this broker's requests
	Load         *LoadReport `wire:"7"` // nil in most heartbeats
	LeaderAcks   bool        `wire:"8"` // this process has received a write with acks=1
	Stop         *StopReport `wire:"9"` // only with WantShutdown and LeaderAcks; older brokers send none
}

// StopReport tells the active controller which partitions need not wait for the return of a stopping broker (C-23).
// Any that it omits are treated as if the broker alone had some of their acknowledged records.
type StopReport struct {
	// Replaceable has the broker's replicas that a member of the ELR can replace without the loss of an acknowledged
	// record. It has at most MaxReplaceable elements.
	Replaceable []PartitionInEpoch `wire:"1"`
}

// MaxReplaceable limits a StopReport to a few megabytes.
const MaxReplaceable = 100_000

// PartitionInEpoch identifies a partition during one leader epoch.
type PartitionInEpoch struct {
	TP          TP    `wire:"1"`
	LeaderEpoch int32 `wire:"2"`
}

// Link is the direction between two brokers in which From opens connections and sends requests, and To responds.
type Link struct {
	From NodeID `wire:"1"`
	To   NodeID `wire:"2"`
}

// PeerFailed tells the metadata manager that a request of a shard or a relay to another broker got no response.
type PeerFailed struct{ Peer NodeID }

// LeaderAcksRequested tells the metadata manager that a worker has received its first write with acks=1.
type LeaderAcksRequested struct{}

// BrokerHeartbeatReply is the response to BrokerHeartbeat.
//
//wire:message
type BrokerHeartbeatReply struct {
	Code           Code `wire:"1"` // CodeStaleBrokerEpoch if a newer incarnation has registered
	Fenced         bool `wire:"2"`
	ShouldShutdown bool `wire:"3"` // the broker no longer leads any partition
}

// Forward carries a request with RouteController to the active controller (KIP-590).
//
//wire:message
type Forward struct {
	Broker  NodeID    `wire:"1"` // the forwarding broker
	Client  *Identity `wire:"2"` // nil for the broker's own requests
	Request Body      `wire:"3"`
}

// Forwarded is the response to Forward, sent once the result is committed.
//
//wire:message
type Forwarded struct {
	Code   Code  `wire:"1"` // CodeNone if Reply is set; CodeNotController if the request was not processed
	Offset int64 `wire:"2"` // metadata offset that the forwarding broker must apply before relaying Reply
	Reply  Body  `wire:"3"`
}

func (*PeerFailed) body() {}

func (*LeaderAcksRequested) body() {}
