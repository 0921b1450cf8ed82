package raft

// Input is what can happen to a machine in its epoch: a row of the table.
type Input uint8

// Inputs. Three timers are enough: each role gives them its own meaning.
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
	OnElectionTimeout // no leader came forth
	OnFetchTimeout    // the leader did not answer; at a leader: no majority answered
	OnRetry           // it is time to ask again
	inputs
)

// String names an input in traces and in the table.
func (in Input) String() string {
	return [...]string{
		"Vote", "Vote (PreVote)", "BeginQuorumEpoch", "EndQuorumEpoch", "Fetch", "FetchSnapshot", "answer to Vote", "answer to PreVote",
		"answer to Begin, End", "answer to Fetch", "answer to FetchSnapshot", "election timeout", "fetch timeout", "retry timeout",
	}[in]
}

// action is a cell of the table: what a machine does.
type action uint8

const (
	unarmed action = iota
	late
	done
	vote
	weigh
	trust
	lend
	refuseVoted
	refuseLed
	refuseLeads
	refuseRival
	refuseFetch
	follow
	renew
	succeed
	forget
	serve
	ship
	count
	hear
	take
	store
	stand
	miss
	canvass
	announce
	fetch
	resign
)

// words says each action in a word, for cells, and in a sentence, for the legend.
func (a action) words() (word, sentence string) {
	w := [...][2]string{
		unarmed:     {"", "the timer is not armed"},
		late:        {"late", "nothing: what it was waiting for is over"},
		done:        {"-", "nothing more: what counts is the epoch that it tells of"},
		vote:        {"vote", "grants if its vote of the epoch is free or went to this candidate, and the candidate's log reaches as far as its own"},
		weigh:       {"weigh", "grants if the asker's log reaches as far as its own; changes nothing"},
		trust:       {"trust", "refuses once its leader has answered; before that it weighs"},
		lend:        {"lend", "votes or weighs like a voter without a leader, for the candidate may know that it is one; not if its epoch has a leader, or it forgot what it promised"},
		refuseVoted: {"no: voted", "refuses: it voted for itself"},
		refuseLed:   {"no: led", "refuses: the epoch has a leader"},
		refuseLeads: {"no: leads", "refuses: it leads"},
		refuseRival: {"no: rival", "refuses: it led the epoch itself"},
		refuseFetch: {"no: not leader", "refuses, and names the leader if it knows one"},
		follow:      {"follow", "follows the sender"},
		renew:       {"renew", "its leader is alive; from anybody else it is refused"},
		succeed:     {"succeed", "gives the leader up; the first of the preferred successors stands at once, the others when their time comes"},
		forget:      {"forget", "gives the leader up, and asks around for another"},
		serve:       {"serve", "counts what is flushed there, moves the high watermark, and answers"},
		ship:        {"ship", "answers with a piece of its snapshot"},
		count:       {"count", "counts it; with a majority it goes one role on"},
		hear:        {"hear", "it has a follower there; when a majority has answered or fetched, it leads for another fetch timeout"},
		take:        {"take", "has the records appended, or its log cut where the two part; or begins to fetch the snapshot that is offered"},
		store:       {"store", "has the piece stored, and asks for the next one; after the last one the snapshot takes the place of the log"},
		stand:       {"stand", "becomes Prospective, and asks whether it would be elected"},
		miss:        {"stand soon", "becomes Prospective, and asks at a moment that it draws: the others have lost the same leader"},
		canvass:     {"ask", "asks those that have not answered"},
		announce:    {"announce", "sends BeginQuorumEpoch to voters that have not fetched since it did so last"},
		fetch:       {"fetch", "asks for what follows its log, if all of it is flushed"},
		resign:      {"resign", "becomes Resigned, and says so with EndQuorumEpoch"},
	}[a]
	return w[0], w[1]
}

// rules is the protocol: what each role does with each input of its own epoch. The machine acts on this table and on
// nothing else, so what it says is what happens. What comes before it is in receive.go: strangers, and other epochs.
func rules() [inputs][roles]action {
	return [...][roles]action{
		// Unattached, Voted, Prospective, Candidate, Leader, Follower, Resigned, Observer
		OnVote:                {vote, vote, vote, refuseVoted, refuseVoted, refuseLed, refuseVoted, lend},
		OnPreVote:             {weigh, weigh, weigh, weigh, refuseLeads, trust, weigh, lend},
		OnBeginQuorumEpoch:    {follow, follow, follow, follow, refuseRival, renew, refuseRival, follow},
		OnEndQuorumEpoch:      {succeed, succeed, late, late, refuseRival, succeed, refuseRival, succeed},
		OnFetch:               {refuseFetch, refuseFetch, refuseFetch, refuseFetch, serve, refuseFetch, refuseFetch, refuseFetch},
		OnFetchSnapshot:       {refuseFetch, refuseFetch, refuseFetch, refuseFetch, ship, refuseFetch, refuseFetch, refuseFetch},
		OnVoteResponse:        {late, late, late, count, late, late, late, late},
		OnPreVoteResponse:     {late, late, count, late, late, late, late, late},
		OnQuorumEpochResponse: {done, done, done, done, hear, done, done, done},
		OnFetchResponse:       {late, late, late, late, late, take, late, take},
		OnSnapshotResponse:    {late, late, late, late, late, store, late, store},
		OnElectionTimeout:     {stand, stand, stand, stand, unarmed, unarmed, stand, unarmed},
		OnFetchTimeout:        {unarmed, unarmed, unarmed, unarmed, resign, miss, unarmed, forget},
		OnRetry:               {unarmed, unarmed, canvass, canvass, announce, fetch, unarmed, fetch},
	}
}
