package event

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

// Voter is a member of the metadata quorum with its inter-broker address.
type Voter struct {
	VoterID
	Address string // host:port
}

// Introduce identifies the sender and requests the receiver's identity and cluster ID.
type Introduce struct {
	Self    Voter
	Cluster UUID // zero if the sender has not joined a cluster
}

// Introduced is the response to Introduce.
type Introduced struct {
	Self            Voter
	Cluster         UUID    // zero if the responder has not joined a cluster
	BootstrapVoters []Voter // the cluster's initial voters (none if it cannot be joined yet), or the configured ones
}

// PeerListener is the name of the inter-broker listener, following Kafka's convention.
const PeerListener = "CONTROLLER"

// Endpoint is an advertised listener of a broker.
type Endpoint struct {
	Name     string
	Host     string
	Port     uint16
	Security int16 // Kafka's SecurityProtocol: 0 PLAINTEXT, 1 SSL, 2 SASL_PLAINTEXT, 3 SASL_SSL
}

// Feature is the range of levels of a feature that a broker supports.
type Feature struct {
	Name     string
	Min, Max int16
}

// RegisterBroker asks the active controller to register an incarnation.
type RegisterBroker struct {
	Cluster     UUID
	Broker      NodeID
	Incarnation UUID
	Endpoints   []Endpoint
	Features    []Feature
	Rack        string // "" for none
	Directories []UUID
	Offline     []UUID  // those of Directories that are missing or have failed
	Previous    int64   // the latest epoch of this broker in its own metadata; 0 for none
	Layout      *Layout // nil if the broker registers none
}

// RegisterBrokerReply is the response to RegisterBroker, sent once the registration is committed.
type RegisterBrokerReply struct {
	Code   Code
	Reason string
	Epoch  int64 // broker epoch; -1 on error
	Offset int64 // metadata offset that the broker must apply before serving
}

// Fail implements ControllerReply. It always reports NOT_CONTROLLER, so that the broker retries; registration is
// idempotent.
func (r *RegisterBrokerReply) Fail(f Failure) {
	*r = RegisterBrokerReply{Code: CodeNotController, Reason: f.Reason, Epoch: -1}
}

// BrokerHeartbeat keeps a registered broker from being fenced.
type BrokerHeartbeat struct {
	Broker       NodeID
	Epoch        int64
	Offset       int64       // last applied metadata offset
	WantShutdown bool        // requests controlled shutdown
	Offline      []UUID      // as in RegisterBroker
	Unreachable  []NodeID    // brokers that do not respond to this broker's requests
	Load         *LoadReport // nil in most heartbeats
}

// Link is the direction between two brokers in which From opens connections and sends requests, and To responds.
type Link struct{ From, To NodeID }

// PeerFailed tells the metadata manager that a request of a shard or a relay to another broker got no response.
type PeerFailed struct{ Peer NodeID }

// BrokerHeartbeatReply is the response to BrokerHeartbeat.
type BrokerHeartbeatReply struct {
	Code           Code // CodeStaleBrokerEpoch if a newer incarnation has registered
	Fenced         bool
	ShouldShutdown bool // the broker no longer leads any partition
}

// Forward carries a request with RouteController to the active controller (KIP-590).
type Forward struct {
	Broker  NodeID    // the forwarding broker
	Client  *Identity // nil for the broker's own requests
	Request Body
}

// Forwarded is the response to Forward, sent once the result is committed.
type Forwarded struct {
	Code   Code  // CodeNone if Reply is set; CodeNotController if the request was not processed
	Offset int64 // metadata offset that the forwarding broker must apply before relaying Reply
	Reply  Body
}

func (*PeerFailed) body()           {}
func (*Introduce) body()            {}
func (*Introduced) body()           {}
func (*RegisterBroker) body()       {}
func (*RegisterBrokerReply) body()  {}
func (*BrokerHeartbeat) body()      {}
func (*BrokerHeartbeatReply) body() {}
func (*Forward) body()              {}
func (*Forwarded) body()            {}
