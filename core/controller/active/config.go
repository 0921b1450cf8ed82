package active

import (
	"github.com/highwater-log/highwater/core/controller"
	"github.com/highwater-log/highwater/core/controller/heal"
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/quorum"
	"github.com/highwater-log/highwater/core/record"
)

// Config is the fixed configuration of a Controller.
type Config struct {
	// Decisions configures core/controller, and names the local broker and its settings. New sets its clocks. If it has
	// no Voters, the broker is standalone, and no other can join it.
	Decisions controller.Config
	// ErrorRand replaces Decisions.Rand in ErrorReply, because a task may be using that.
	ErrorRand controller.Rand
	// ChangesPerStep is the number of partitions above which a decision runs as a task.
	ChangesPerStep int
	// QuorumRecovered is set if an operator has just rebuilt the quorum from this broker's log.
	QuorumRecovered bool

	HeartbeatInterval event.Time // between the heartbeats of a broker
	SessionTimeout    event.Time // without a heartbeat, after which a broker is fenced
	FetchTimeout      event.Time // without a response from the leader, after which a voter starts an election
}

// Input is what the local broker knows at the time of a call. The Controller retains it, and modifies nothing in it.
type Input struct {
	Now    event.Time
	WallMs int64            // Unix milliseconds
	Doubt  event.ClockDoubt // of WallMs
	Image  *metadata.Image  // the committed records that the broker has applied; never nil
	Local  LocalStatus
}

// LocalStatus describes the local broker, which sends no heartbeats to itself.
type LocalStatus struct {
	Serving     bool           // It has registered, and has not stopped its shards.
	DiskFull    bool           // The file system of its metadata log is full.
	LeaderAcks  bool           // It has received a write with acks=1.
	Offline     []event.UUID   // the IDs of its offline shards; nil unless Serving
	Unreachable []event.NodeID // the brokers that do not respond to its probes
	Outages     heal.Outages   // how long it has seen other brokers down, also before it was elected

	Stop *event.StopReport // as in event.BrokerHeartbeat
}

// Quorum is the local replica of the metadata log. metalog.Log implements it.
type Quorum interface {
	// Leads returns the current epoch and whether the local broker is its leader.
	Leads() (epoch int32, yes bool)
	// Leader returns the current epoch and its leader, if known.
	Leader() event.Leader

	// Append appends b on the leader. It returns false if the log cannot take b yet.
	Append(b record.Batch, out *event.Buf) bool
	// End returns the log end offset.
	End() int64
	// HighWatermark returns the offset after the last record known to be committed.
	HighWatermark() int64
	// Committed reports whether the records that were appended in epoch, up to offset end, are committed.
	Committed(epoch int32, end int64) bool

	// Voters returns the current voter set.
	Voters() []event.Voter
	// Replicas returns the progress of the voters, and then that of the observers.
	Replicas() []quorum.Replica
	// RejoiningVoters returns the nodes that should be added as voters again with a new directory.
	RejoiningVoters() []event.NodeID
	// Address returns the inter-broker address of node n, or "" if it is unknown.
	Address(n event.NodeID) string
	// AddVoter appends the record that makes an observer a voter, or returns why it cannot.
	AddVoter(v event.Voter, out *event.Buf) (code event.Code, reason string)
	// RemoveVoter is the reverse of AddVoter. If rejoining is set, the node becomes one of the RejoiningVoters.
	RemoveVoter(id event.VoterID, rejoining bool, out *event.Buf) (code event.Code, reason string)
}

// Owner is the local broker. A Controller calls it in the step that causes each change, and it must not call back.
type Owner interface {
	// Respond delivers the response to q. offset is that of the last record of q's round, or -1 if q has had no round
	// or its outcome is unknown.
	Respond(q Request, reply event.ControllerReply, offset int64, out *event.Buf)
	// Reject returns q, which has had no effect, so that its sender can retry it at the active controller.
	Reject(q Request, out *event.Buf)
	// Ping sends a request that any running broker responds to, and returns its sequence number, which is not 0. If
	// announce is set, it first tells the broker who leads the quorum. The result goes to Controller.OnPingResponse.
	Ping(n event.NodeID, announce bool, out *event.Buf) (seq uint64)
	// RequestTick asks for another step without delay, in which the owner polls the quorum and the Controller.
	RequestTick()
	// OnReset reports that the Controller has discarded its state, after it has responded to or rejected every request.
	OnReset()
}

// DecisionObserver is an event.Observer that also sees the decisions of the controller.
type DecisionObserver interface {
	// Decided is called when the controller has decided a request that depends only on im. It will append records,
	// or first begin the handovers that they need.
	Decided(im *metadata.Image, request event.Body, records []metadata.Record, reply event.Body)
}
