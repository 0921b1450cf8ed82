package replica

import (
	"github.com/highwater-log/highwater/core/event"
)

// View is a read-only Replica, for code that serves clients or observes. Replica documents the methods.
type View interface {
	Assignment() *event.Assignment
	Role() Role
	Reason() string
	Divergence() (offset int64, stopped bool)

	Epoch() int32
	CheckEpoch(current int32) event.Code
	LeaderHint() event.Leader
	EndOffsetFor(epoch int32) (int32, int64)

	HighWatermark() int64
	IsLeaving() bool
	IsComparing() bool
	IsUnconfirmed() bool
	LowWatermark() int64
	LatestOffset() (int64, event.Code)

	InSync() bool
	MinISR() int
	EnoughReplicas() bool
	IsReadReplica(now event.Time, n event.NodeID, offset int64) bool
	LaggingFollowers(now event.Time) []event.FollowerOffset
	FollowerMatches(n event.NodeID, brokerEpoch, to int64) bool
	FollowerFlushed(n event.NodeID) int64
	JoinDeadline() event.Time
	PendingProposal() (event.ISRProposal, bool)
}
