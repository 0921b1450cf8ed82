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

// describe returns the action's label and legend text for the generated documentation.
func (a action) describe() (word, sentence string) {
	w := [...][2]string{
		unarmed: {"", "the timer is not armed"},
		stale:   {"stale", "takes no action: the message no longer applies"},
		noop:    {"-", "only uses the epoch and leader in the response"},
		vote: {"vote",
			"grants the vote if it has not voted for another candidate and the candidate's log is up to date"},
		preVote: {"pre-vote", "grants the pre-vote if the sender's log is up to date; changes no state"},
		followerPreVote: {"pre-vote if no contact",
			"rejects the pre-vote if it has heard from its leader; otherwise handles it normally"},
		observerVote: {"vote as observer", "responds like a voter, which it may be without knowing; rejects if " +
			"it has a leader or lost its hard state"},
		rejectVoted:     {"no: voted", "rejects: it voted for itself"},
		rejectHasLeader: {"no: has leader", "rejects: the epoch has a leader"},
		rejectIsLeader:  {"no: is leader", "rejects: it is the leader"},
		rejectOwnEpoch:  {"no: own epoch", "rejects: it was elected in this epoch"},
		rejectFetch:     {"no: not leader", "rejects, and names the leader if known"},
		follow:          {"follow", "follows the sender"},
		confirmLeader: {"confirm leader", "rejects unless the sender is its leader; resets the fetch timeout if it " +
			"is waiting for its own disk"},
		endEpoch: {"end epoch", "drops the leader; the first preferred successor starts a pre-vote " +
			"immediately, the others after a timeout"},
		dropLeader:    {"drop leader", "asks random peers for a new leader, unless it waits for its own disk"},
		serveFetch:    {"serve", "records the fetch offset, advances the high watermark and responds"},
		serveSnapshot: {"serve snapshot", "responds with a piece of the snapshot"},
		countVote:     {"count", "counts the vote; with a majority, becomes Candidate or Leader"},
		recordContact: {"record contact",
			"records the contact if the follower is waiting for its disk; resets the fetch timeout once a majority " +
				"has been in contact"},
		applyFetch:      {"apply", "appends the records, truncates a diverged log, or starts a snapshot download"},
		storePiece:      {"store", "stores the piece and requests the next; installs the snapshot after the last"},
		startPreVote:    {"start pre-vote", "becomes Prospective and requests pre-votes"},
		schedulePreVote: {"schedule pre-vote", "becomes Prospective and requests pre-votes after a random delay"},
		requestVotes:    {"request votes", "requests votes from voters that have not responded"},
		beginEpoch:      {"announce", "sends BeginQuorumEpoch to voters that have not fetched recently"},
		fetch:           {"fetch", "fetches from its log end, once the log is flushed"},
		resign:          {"resign", "becomes Resigned and sends EndQuorumEpoch"},
	}[a]
	return w[0], w[1]
}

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
