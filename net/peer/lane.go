package peer

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

// Lane is a class of traffic that has its own connection to each peer, so that slow requests do not block urgent ones.
type Lane uint32

// The lanes to every peer, on which responses arrive in request order. In addition, each shard of a peer has a
// replication lane and a catch-up lane; see ReplicaLane.
const (
	// ControlLane carries requests that wait for at most a local write: votes, heartbeats and Introduce.
	ControlLane Lane = iota
	// MetadataLane carries metadata log and snapshot fetches, which may long-poll.
	MetadataLane
	// CommitLane carries requests that wait for a metadata commit. They must not block the votes that the commit may
	// need.
	CommitLane
	// VerifyLane and MarkerLane carry RelayTxn. A verification may wait for markers, so it must not block them.
	VerifyLane
	MarkerLane
	// ShareLane and DeadLetterLane carry RelayShare. A slow dead-letter topic must not delay acknowledgements.
	ShareLane
	DeadLetterLane
	// HandoverLane carries the forwarded requests that may wait for handovers. They must not block the responses to the
	// proposals of the leaders that hand over.
	HandoverLane
)

// A broker opens at most FixedLanes connections to a peer, and LanesPerShard more for each of the peer's shards.
const (
	FixedLanes    = int(HandoverLane) + 1
	LanesPerShard = 2
)

// MaxPendingFetches is how many requests both ends of a replication lane allow to be unanswered: 32 for each of 256
// follower shards, and as many again for the fetch sessions that those have just replaced.
const MaxPendingFetches = 2 * 32 * 256

// replicaBit marks a replication lane, whose low byte is the peer's shard. catchUpBit marks that shard's catch-up lane.
const (
	replicaBit Lane = 1 << 16
	catchUpBit Lane = 1 << 17
)

// ReplicaLane returns the lane on which all local shards fetch from the peer's shard to. A fetch may long-poll for half
// a second, so the peer sends each response when it is ready.
func ReplicaLane(to uint8) Lane { return replicaBit | Lane(to) }

// LaneOf returns the lane for a request.
func LaneOf(request event.Body) Lane {
	switch b := request.(type) {
	case *event.ReplicaFetch:
		if b.CatchUp {
			return ReplicaLane(b.To) | catchUpBit
		}
		return ReplicaLane(b.To)
	case *event.Forward:
		switch b.Request.(type) {
		case *event.ElectLeaders, *event.AlterPartitionReassignments:
			return HandoverLane
		}
		return CommitLane
	case *event.RegisterBroker:
		return CommitLane
	case *event.RelayTxn:
		if len(b.Markers) > 0 {
			return MarkerLane
		}
		return VerifyLane
	case *event.RelayShare:
		if len(b.Ops) > 0 && b.Ops[0].Kind == event.ShareAppend {
			return DeadLetterLane
		}
		return ShareLane
	case *event.Packet:
		switch b.Message.(type) {
		case event.QuorumFetch, event.FetchSnapshot:
			return MetadataLane
		}
	}
	return ControlLane
}

// Worker returns the index of the peer's worker that serves the lane.
func (l Lane) Worker() int {
	if l&replicaBit == 0 {
		return 0
	}
	return int(uint8(l))
}

// Replicates reports whether l is a replication lane or a catch-up lane.
func (l Lane) Replicates() bool { return l&replicaBit != 0 }

// Limits returns the limits of the lane's Client. The other end must use the same MaxPending and Unordered.
func (l Lane) Limits() Limits {
	if l.Replicates() {
		return Limits{Timeout: l.Timeout(), MaxPending: MaxPendingFetches, Unordered: true}
	}
	return Limits{Timeout: l.Timeout()}
}

// DetectsFailure reports whether a response timeout on the lane means that the peer has failed (NP-6).
func (l Lane) DetectsFailure() bool { return l < CommitLane || l > HandoverLane }

// PoolsResponses reports whether the core consumes the lane's responses in a single step, so that their buffers can
// be reused. This holds for replica fetches, which carry all produced data.
func (l Lane) PoolsResponses() bool { return l&replicaBit != 0 }

// ClosesWhenIdle reports whether the lane's connection is closed once its client is idle. A catch-up lane is rarely
// in use, and a shard may stop leading.
func (l Lane) ClosesWhenIdle() bool { return l&replicaBit != 0 }

// Timeout returns the lane's response timeout.
func (l Lane) Timeout() event.Time {
	switch l {
	case CommitLane, HandoverLane:
		return 30 * event.Second
	case VerifyLane, MarkerLane, ShareLane, DeadLetterLane:
		return 10 * event.Second
	}
	return 2 * event.Second
}

// String returns the lane's name.
func (l Lane) String() string {
	switch {
	case l&catchUpBit != 0:
		return fmt.Sprintf("catch-up fetches from shard %d", uint8(l))
	case l >= replicaBit:
		return fmt.Sprintf("replica fetches from shard %d", uint8(l))
	}
	return [...]string{
		"control", "metadata", "commit", "transaction verification", "transaction markers", "share state",
		"dead letters", "handovers",
	}[l]
}
