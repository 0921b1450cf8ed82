package raft

// Role is a node's state in its current epoch.
type Role uint8

// Roles, in the order of the columns of the table in rules.go.
const (
	Unattached  Role = iota // knows no leader and has not voted
	Voted                   // has voted and waits for a leader
	Prospective             // requests pre-votes (KIP-996)
	Candidate               // has started an epoch and requests votes
	Leader                  // appends records and serves fetches
	Follower                // fetches from the leader of the epoch
	Resigned                // led this epoch, and will not lead it again
	Observer                // only fetches: not a voter, or lost its hard state
	numRoles
)

// String returns the name used in traces and documentation.
func (r Role) String() string {
	return [...]string{
		"Unattached", "Voted", "Prospective", "Candidate", "Leader", "Follower", "Resigned", "Observer",
	}[r]
}
