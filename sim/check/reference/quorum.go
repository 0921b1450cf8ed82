package reference

import (
	"cmp"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/metadata/metalog"
	"github.com/highwater-log/highwater/core/store"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/waiver"
)

// ballot is one voter in one epoch.
type ballot struct {
	voter event.VoterID
	epoch int32
}

// quorumModel holds what voters have told each other. It outlives their processes. Its maps are never iterated.
type quorumModel struct {
	votes     map[ballot]event.NodeID
	fetched   map[ballot]int64        // highest offset acknowledged to the epoch's leader
	epochs    map[event.VoterID]int32 // highest epoch used in a request or a vote
	leaders   map[int32]event.NodeID
	committed int64
	voters    map[position]voterSet // by log end
}

func newQuorumModel() quorumModel {
	return quorumModel{
		votes: map[ballot]event.NodeID{}, fetched: map[ballot]int64{}, epochs: map[event.VoterID]int32{},
		leaders: map[int32]event.NodeID{}, voters: map[position]voterSet{},
	}
}

func (q *quorumModel) hasLeader(epoch int32) bool {
	_, known := q.leaders[epoch]
	return known
}

// voterState is a process's quorum state after its previous step.
type voterState struct {
	led     int32 // the last epoch that it has led in this incarnation, or -1
	started bool
	hw, end int64
	flushed int64
	voters  []event.Voter
	changes voterChanges
	behind  map[ballot]bool // candidates whose log was behind the local one; never iterated
}

func (m *Model) checkQuorum(ev *event.Event, effects []event.Effect) {
	l, st := m.broker().Quorum()
	if l == nil || len(m.nodes) == 1 {
		return
	}
	v, local := &m.node.voter, l.Partition().Log()
	if !v.started {
		self := event.VoterID{Node: m.node.id, Directory: st.Hard().Directory}
		*v = voterState{started: true, hw: l.HighWatermark(), end: -1, led: -1, behind: map[ballot]bool{}}
		if got, want := l.Leader().Epoch, m.quorum.epochs[self]; got < want {
			causes := append(m.cl.RollbackLoss(m.node.id), m.local(waiver.Files).In(metadata.LogTP()))
			m.unless(causes...).failf(property.QuorumRules,
				"restarted in quorum epoch %d after using epoch %d", got, want)
		}
	}
	if p, ok := ev.Body.(*event.Packet); ok {
		if vote, ok := p.Message.(event.Vote); ok && !vote.PreVote && local.End() > local.Start() {
			order := cmp.Or(cmp.Compare(vote.LastOffsetEpoch, log.EpochAt(local.Epochs(), local.End()-1)),
				cmp.Compare(vote.LastOffset, local.End()))
			v.behind[ballot{event.VoterID{Node: p.From.Node}, vote.ReplicaEpoch}] = order < 0
		}
	}
	for i := range effects {
		if p, ok := effects[i].Body.(*event.Packet); ok {
			hard := st.Hard()
			m.checkPacket(event.VoterID{Node: m.node.id, Directory: hard.Directory}, &hard, local, p)
		}
	}
	v.flushed = local.Flushed()
	if v.end != l.End() {
		m.checkVoters(l)
	}
	m.checkVoterChanges(l, ev)
	m.checkMajorities(l)
}

// checkPacket checks the promise that an outgoing message makes.
func (m *Model) checkPacket(self event.VoterID, hard *store.HardState, local *log.Log, p *event.Packet) {
	epoch, candidate := int32(0), event.NoNode
	switch msg := p.Message.(type) {
	case event.Vote:
		epoch = msg.ReplicaEpoch
		if !msg.PreVote {
			candidate = self.Node
		}
	case event.VoteReply:
		if msg.VoteGranted && !msg.PreVote {
			epoch, candidate = msg.ReplicaEpoch, p.To.Node
		}
	case event.QuorumFetch:
		epoch = msg.CurrentLeaderEpoch
		m.quorum.fetched[ballot{self, epoch}] = max(m.quorum.fetched[ballot{self, epoch}], msg.FetchOffset)
		// One response can both name the leader, which triggers a fetch, and then truncate the log. That fetch
		// reports the flushed end from before the step.
		beforeTruncation := msg.FetchOffset == m.node.voter.flushed && msg.FetchOffset > local.End()
		if msg.FetchOffset > local.Flushed() && !beforeTruncation {
			m.failf(property.QuorumRules, "acknowledges metadata offset %d, but has flushed only %d", msg.FetchOffset,
				local.Flushed())
		}
	}
	m.quorum.epochs[self] = max(m.quorum.epochs[self], epoch)
	if hard.Term < epoch || hard.Term == epoch && candidate != event.NoNode && hard.Vote != candidate {
		m.failf(property.QuorumRules, "sends %T%+v, but its durable state is epoch %d and vote %d",
			p.Message, p.Message, hard.Term, hard.Vote)
	}
	if candidate == event.NoNode {
		return
	}
	if earlier, voted := m.quorum.votes[ballot{self, epoch}]; voted && earlier != candidate {
		m.failf(property.QuorumRules, "votes for broker %d in epoch %d after voting for broker %d", candidate, epoch,
			earlier)
	}
	if m.node.voter.behind[ballot{event.VoterID{Node: candidate}, epoch}] {
		m.failf(property.QuorumRules, "votes in epoch %d for broker %d, whose log is behind its own", epoch, candidate)
	}
	m.quorum.votes[ballot{self, epoch}] = candidate
}

// checkMajorities checks an election or a commit in the last step. The voters may have changed in the same step.
func (m *Model) checkMajorities(l *metalog.Log) {
	v, q, local := &m.node.voter, &m.quorum, l.Partition().Log()
	// A leader that resigns in the step of its election still commits, although Leads never reports it.
	epoch, leads := l.Leader().Epoch, l.Leader().Node == m.node.id
	majority := func(agrees func(event.VoterID) bool) bool {
		return slices.ContainsFunc([][]event.Voter{v.voters, l.Voters()}, func(voters []event.Voter) bool {
			against := 0
			for i := range voters {
				if !agrees(voters[i].VoterID) {
					against++
				}
			}
			return 2*against < len(voters)
		})
	}
	if leads && v.led != epoch && !q.hasLeader(epoch) {
		q.leaders[epoch] = m.node.id
		if !majority(func(id event.VoterID) bool {
			candidate, voted := q.votes[ballot{id, epoch}]
			return id.Node == m.node.id || voted && candidate == m.node.id
		}) {
			m.failf(property.QuorumRules, "leads quorum epoch %d without the votes of a majority of %v", epoch,
				l.Voters())
		}
	}
	if leads {
		v.led = epoch
	}
	if hw := l.HighWatermark(); hw > q.committed && hw > v.hw {
		m.cl.Count(property.QuorumRules)
		last := log.EpochAt(local.Epochs(), hw-1)
		hasFlushed := func(id event.VoterID) bool {
			return q.fetched[ballot{id, last}] >= hw || id.Node == m.node.id && local.Flushed() >= hw
		}
		switch leader, known := q.leaders[last]; {
		case !known || leader != m.node.id || leads && last != epoch:
			m.failf(property.QuorumRules, "commits metadata offset %d of epoch %d in epoch %d, expected only the "+
				"leader of that epoch to commit it", hw, last, epoch)
		case !majority(hasFlushed):
			m.failf(property.QuorumRules, "commits metadata offset %d before a majority of %v has it", hw, l.Voters())
		}
		q.committed = hw
	}
	if v.end != l.End() {
		v.voters = append(v.voters[:0], l.Voters()...)
	}
	v.hw, v.end = l.HighWatermark(), l.End()
}

func (m *Model) checkQuorumDescription(got *event.DescribeQuorumReply) {
	if got.Code != event.CodeNone || len(m.nodes) == 1 {
		return
	}
	ok := m.quorum.leaders[got.Leader.Epoch] == got.Leader.Node && got.HighWatermark <= m.quorum.committed
	for _, v := range got.Voters {
		ok = ok && (v.Node == got.Leader.Node || v.End <= m.quorum.fetched[ballot{v.VoterID, got.Leader.Epoch}])
	}
	if !ok || len(got.Voters) == 0 {
		m.failf(property.AdminResponse,
			"DescribeQuorum returned %+v, expected leader %d, a high watermark of at most %d and only acknowledged "+
				"offsets", *got, m.quorum.leaders[got.Leader.Epoch], m.quorum.committed)
	}
}
