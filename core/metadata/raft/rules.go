package raft

// Input is a message type or a timeout: a row of the rules table.
type Input uint8

// Inputs. The meaning of the three timeouts depends on the role.
const (
	OnVote Input = iota
	OnPreVote
	OnBeginQuorumEpoch
	OnEndQuorumEpoch
	OnFetch
	OnFetchSnapshot
	OnVoteResponse
	OnPreVoteResponse
	OnQuorumEpochResponse
	OnFetchResponse
	OnSnapshotResponse
	OnElectionTimeout // no leader was elected
	OnFetchTimeout    // no contact with the leader or, on the leader, with a majority
	OnRetry           // requests are due to be resent
	numInputs
)

// String returns the name used in traces and documentation.
func (in Input) String() string {
	return [...]string{
		"Vote", "Vote (PreVote)", "BeginQuorumEpoch", "EndQuorumEpoch", "Fetch", "FetchSnapshot",
		"Vote response", "PreVote response", "Begin/EndQuorumEpoch response", "Fetch response",
		"FetchSnapshot response", "election timeout", "fetch timeout", "retry timeout",
	}[in]
}

// action is an entry of the rules table.
type action uint8

const (
	unarmed action = iota
	stale
	noop
	vote
	preVote
	followerPreVote
	observerVote
	rejectVoted
	rejectHasLeader
	rejectIsLeader
	rejectOwnEpoch
	rejectFetch
	follow
	confirmLeader
	endEpoch
	dropLeader
	serveFetch
	serveSnapshot
	countVote
	recordContact
	applyFetch
	storePiece
	startPreVote
	schedulePreVote
	requestVotes
	beginEpoch
	fetch
	resign
)

// rules returns the protocol table: the action of each role for each input in the current epoch. Receive deals with
// invalid senders and other epochs first.
func rules() [numInputs][numRoles]action {
	return [...][numRoles]action{
		OnVote: {
			Unattached: vote, Voted: vote, Prospective: vote, Candidate: rejectVoted,
			Leader: rejectVoted, Follower: rejectHasLeader, Resigned: rejectVoted, Observer: observerVote,
		},
		OnPreVote: {
			Unattached: preVote, Voted: preVote, Prospective: preVote, Candidate: preVote,
			Leader: rejectIsLeader, Follower: followerPreVote, Resigned: preVote, Observer: observerVote,
		},
		OnBeginQuorumEpoch: {
			Unattached: follow, Voted: follow, Prospective: follow, Candidate: follow,
			Leader: rejectOwnEpoch, Follower: confirmLeader, Resigned: rejectOwnEpoch, Observer: follow,
		},
		OnEndQuorumEpoch: {
			Unattached: endEpoch, Voted: endEpoch, Prospective: stale, Candidate: stale,
			Leader: rejectOwnEpoch, Follower: endEpoch, Resigned: rejectOwnEpoch, Observer: endEpoch,
		},
		OnFetch: {
			Unattached: rejectFetch, Voted: rejectFetch, Prospective: rejectFetch, Candidate: rejectFetch,
			Leader: serveFetch, Follower: rejectFetch, Resigned: rejectFetch, Observer: rejectFetch,
		},
		OnFetchSnapshot: {
			Unattached: rejectFetch, Voted: rejectFetch, Prospective: rejectFetch, Candidate: rejectFetch,
			Leader: serveSnapshot, Follower: rejectFetch, Resigned: rejectFetch, Observer: rejectFetch,
		},
		OnVoteResponse: {
			Unattached: stale, Voted: stale, Prospective: stale, Candidate: countVote,
			Leader: stale, Follower: stale, Resigned: stale, Observer: stale,
		},
		OnPreVoteResponse: {
			Unattached: stale, Voted: stale, Prospective: countVote, Candidate: stale,
			Leader: stale, Follower: stale, Resigned: stale, Observer: stale,
		},
		OnQuorumEpochResponse: {
			Unattached: noop, Voted: noop, Prospective: noop, Candidate: noop,
			Leader: recordContact, Follower: noop, Resigned: noop, Observer: noop,
		},
		OnFetchResponse: {
			Unattached: stale, Voted: stale, Prospective: stale, Candidate: stale,
			Leader: stale, Follower: applyFetch, Resigned: stale, Observer: applyFetch,
		},
		OnSnapshotResponse: {
			Unattached: stale, Voted: stale, Prospective: stale, Candidate: stale,
			Leader: stale, Follower: storePiece, Resigned: stale, Observer: storePiece,
		},
		OnElectionTimeout: {
			Unattached: startPreVote, Voted: startPreVote, Prospective: startPreVote, Candidate: startPreVote,
			Leader: unarmed, Follower: unarmed, Resigned: startPreVote, Observer: unarmed,
		},
		OnFetchTimeout: {
			Unattached: unarmed, Voted: unarmed, Prospective: unarmed, Candidate: unarmed,
			Leader: resign, Follower: schedulePreVote, Resigned: unarmed, Observer: dropLeader,
		},
		OnRetry: {
			Unattached: unarmed, Voted: unarmed, Prospective: requestVotes, Candidate: requestVotes,
			Leader: beginEpoch, Follower: fetch, Resigned: unarmed, Observer: fetch,
		},
	}
}
