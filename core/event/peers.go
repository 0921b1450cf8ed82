package event

// Bodies of what brokers say to each other: questions go out by Buf.Ask and come in as requests, on a listener of their own; answers go out by
// Buf.Reply and come in as KindAnswered. Packet is one more of them.
//
//	a broker's home                                       the active controller's home
//	  | --RegisterBroker----------------------------------------> |   this incarnation is there
//	  | <---------------------------------RegisterBrokerReply---- |   committed: its epoch
//	  | --BrokerHeartbeat---------------------------------------> |   it lives, and knows the metadata up to here
//	  | <--------------------------------BrokerHeartbeatReply---- |   fenced or not
//	  | --Forward{CreateTopics, AlterConfigs, PIDRequest, ...}--> |   what a client asked of it
//	  | <---------------------------------------------Forwarded-- |   committed: answered when this broker has applied it too

//
// Before that, a broker with a new directory has to find its cluster, or to found one with the others that have new directories too:
//
//	  | --Introduce-----------------------------------> each member that it was told of
//	  | <------------------------------------Introduced ---- |   new as well, or of a cluster, with its first voters

// Voter is one member of the metadata quorum, and where other brokers reach it.
type Voter struct {
	VoterID
	Address string // host:port
}

// Introduce asks a broker which cluster it is of, and says the same of the asker.
type Introduce struct {
	Self    Voter
	Cluster UUID // zero: its directory is new
}

// Introduced answers Introduce.
type Introduced struct {
	Self    Voter
	Cluster UUID    // zero: its directory is new
	First   []Voter // those that founded the cluster, the same at every member for ever; none without a cluster
}

// Endpoint is one listener of a broker, as others reach it.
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
	Previous    int64 // epoch of the newest registration of this broker that it has heard of; 0 for none
}

// RegisterBrokerReply answers RegisterBroker when the registration is committed.
type RegisterBrokerReply struct {
	Code   Code
	Reason string
	Epoch  int64 // of the registration, -1 for none
	Offset int64 // of the last metadata record that belongs to it: who has applied it, may serve
}

// BrokerHeartbeat says that a registered incarnation lives.
type BrokerHeartbeat struct {
	Broker   NodeID
	Epoch    int64
	Offset   int64 // of the last metadata record that it has applied
	WantStop bool  // it is asked to stop: it should lead nothing any more
}

// BrokerHeartbeatReply answers BrokerHeartbeat.
type BrokerHeartbeatReply struct {
	Code    Code // CodeStaleBrokerEpoch: another incarnation was registered since
	Fenced  bool
	MayStop bool // it leads nothing any more
}

// Forward hands on what a client asked of a broker that is not the active controller (KIP-590): CreateTopics, DeleteTopics, CreatePartitions,
// AlterConfigs, AutoCreate, PIDRequest or one of the requests in cluster.go.
type Forward struct {
	Broker  NodeID // who hands it on
	Request Body
}

// Forwarded answers Forward when what Reply says is committed.
type Forwarded struct {
	Code   Code  // CodeNotController: nothing was decided. CodeNone: Reply says it
	Offset int64 // of the last metadata record that Reply speaks of: who has applied it, may answer
	Reply  Body
}

func (*Introduce) body()            {}
func (*Introduced) body()           {}
func (*RegisterBroker) body()       {}
func (*RegisterBrokerReply) body()  {}
func (*BrokerHeartbeat) body()      {}
func (*BrokerHeartbeatReply) body() {}
func (*Forward) body()              {}
func (*Forwarded) body()            {}
