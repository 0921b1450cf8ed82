package quorum

import "github.com/highwater-log/highwater/core/event"

// Replica is the replication progress of a voter or observer of the metadata log, as reported by DescribeQuorum.
type Replica struct {
	ID           event.VoterID // the directory is zero if the node lost its hard state
	IsVoter      bool
	End          int64      // flushed log end offset; -1 if unknown
	LastFetch    event.Time // -1 if it never fetched
	LastCaughtUp event.Time // latest time whose leader log end it has reached; -1 for never
}
