package peer

import (
	"fmt"

	"github.com/highwater-log/highwater/core/event"
)

// Lane is one of the connections to a peer. Answers leave a connection in the order of their questions: so what may be answered late never stands
// before what must be answered soon.
type Lane uint32

// The lanes that lead to every peer. Each pair of shards that share partitions has one more, and another one for who has much to copy: see Replicas.
const (
	// Talk is for what is answered as soon as it is heard, or written: votes, heartbeats, introductions.
	Talk Lane = iota
	// Log is for what carries the metadata log, and may be held back until there is more of it.
	Log
	// Work is for what is answered when it is committed. That takes a majority, which may need the very votes that would wait behind it.
	Work
)

// ofReplicas marks the lanes of pairs of shards; the two bytes below it are the shards. inBulk marks the second one that a pair may have.
const (
	ofReplicas Lane = 1 << 16
	inBulk     Lane = 1 << 17
)

// Replicas is the lane on which the shard from, here, follows partitions of the shard to, there. Each answer may be held back until there is news:
// for half a second, which no other pair of shards waits for.
func Replicas(from, to uint8) Lane { return ofReplicas | Lane(from)<<8 | Lane(to) }

// LaneOf is the lane of a question.
func LaneOf(question event.Body) Lane {
	switch b := question.(type) {
	case *event.ReplicaFetch:
		if b.Bulk {
			return Replicas(b.From, b.To) | inBulk
		}
		return Replicas(b.From, b.To)
	case *event.Forward, *event.RegisterBroker:
		return Work
	case *event.Packet:
		switch b.Message.(type) {
		case event.QuorumFetch, event.FetchSnapshot:
			return Log
		}
	}
	return Talk
}

// Prompt reports whether silence on the lane tells that the peer is gone.
func (l Lane) Prompt() bool { return l != Work }

// Passing reports whether answers on the lane are looked at in the step that brings them alone, so that their memory may be used again. They are as
// large as what clients produce.
func (l Lane) Passing() bool { return l&ofReplicas != 0 }

// Patience is how long an answer on the lane may take.
func (l Lane) Timeout() event.Time {
	if l == Work {
		return 30 * event.Second
	}
	return 2 * event.Second
}

// String names a lane.
func (l Lane) String() string {
	switch {
	case l&inBulk != 0:
		return fmt.Sprintf("replicas of shard %d from shard %d, in bulk", uint8(l>>8), uint8(l))
	case l >= ofReplicas:
		return fmt.Sprintf("replicas of shard %d from shard %d", uint8(l>>8), uint8(l))
	}
	return [...]string{"talk", "log", "work"}[l]
}
