package broker

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
	"github.com/highwater-log/highwater/core/mutant"
	"github.com/highwater-log/highwater/core/quorum"
)

// A leader that was paused or cut off may have been replaced without learning of it. Time cannot tell, because old
// messages wait in its sockets. So the broker asks its peers, in two cases:
//
//   - A router or a shard sends ConfirmImage before it acts on being the leader. Each committed record is in the logs
//     of a majority of the voters. Once a majority has responded to a later request, and the published image reaches
//     the ends of their logs, that image has every election that preceded the ConfirmImage (K-23).
//   - While the image is stale, the broker asks all others whether theirs is stale too. If a majority of the brokers
//     says so, and none disagrees, there is no controller that could replace a leader. Otherwise this broker is cut
//     off. That only decides whether it acknowledges acks=1, because it says nothing about earlier controllers.

// survey holds the responses of the peers. The requests are numbered by rounds, and each peer has at most one.
type survey struct {
	round   uint64
	peers   []surveyedPeer
	waiting []confirmation
}

// surveyedPeer is a broker that the survey has asked.
type surveyedPeer struct {
	node     event.NodeID
	seq      uint64 // sequence number of the request in flight; 0 for none
	asked    uint64 // round of the latest request
	answered uint64 // round of the latest request that has a response, or whose connection was refused
	// reply is that response, or nil if the broker is not listening.
	reply *event.Introduced
	// intervals counts the heartbeat intervals since then. Unlike a duration, it does not grow in a pause.
	intervals int
}

// confirmation is a ConfirmImage request that waits for the responses of its round, or of a later one.
type confirmation struct {
	from      event.Machine
	requestID event.RequestID
	round     uint64
	deadline  event.Time
}

// onConfirmImage starts a round for the sender. A router gives up by itself, whereas a shard waits for the response.
func (mm *metadataManager) onConfirmImage(ev *event.Event, out *event.Buf) {
	mm.survey.round++
	c := confirmation{from: ev.From, requestID: ev.RequestID, round: mm.survey.round, deadline: event.Never}
	if ev.From.Role == event.RoleRouter {
		c.deadline = mm.now + event.MaxConfirmationTime
	}
	mm.survey.waiting = append(mm.survey.waiting, c)
	mm.askPeers(out)
	mm.releaseConfirmations(out)
}

// continueSurvey runs once per heartbeat interval. It starts a round if the image is stale or a request may be lost.
func (mm *metadataManager) continueSurvey(out *event.Buf) {
	s := &mm.survey
	s.peers = slices.DeleteFunc(s.peers, func(p surveyedPeer) bool {
		return p.seq == 0 && mm.image.Broker(p.node) == nil
	})
	for i := range s.peers {
		s.peers[i].intervals++
	}
	if mm.isStale() || len(s.waiting) > 0 {
		s.round++
		mm.askPeers(out)
	}
}

// askPeers sends the request of the current round to the voters, or to all brokers if the image is stale.
func (mm *metadataManager) askPeers(out *event.Buf) {
	for _, v := range mm.log.Voters() {
		mm.askPeer(v.Node, out)
	}
	if mm.isStale() {
		for b := range mm.image.Brokers() {
			mm.askPeer(b.Node, out)
		}
	}
}

func (mm *metadataManager) askPeer(n event.NodeID, out *event.Buf) {
	s := &mm.survey
	if n == mm.node {
		return
	}
	p := s.peer(n)
	if p == nil {
		s.peers = append(s.peers, surveyedPeer{node: n})
		p = &s.peers[len(s.peers)-1]
	}
	if p.seq == 0 && p.asked < s.round {
		p.asked = s.round
		p.seq = mm.log.SendRequest(n, &event.Introduce{Self: mm.self(), Cluster: mm.cluster}, out)
	}
}

func (s *survey) peer(n event.NodeID) *surveyedPeer {
	if i := slices.IndexFunc(s.peers, func(p surveyedPeer) bool { return p.node == n }); i >= 0 {
		return &s.peers[i]
	}
	return nil
}

// onSurveyResponse handles the result of a request of the survey, and reports whether ev was one.
func (mm *metadataManager) onSurveyResponse(ev *event.Event, out *event.Buf) bool {
	s := &mm.survey
	i := slices.IndexFunc(s.peers, func(p surveyedPeer) bool { return p.seq != 0 && p.seq == ev.RequestID.Seq })
	if i < 0 {
		return false
	}
	p := &s.peers[i]
	p.seq = 0
	reply, _ := ev.Body.(*event.Introduced)
	if reply != nil && reply.Cluster == mm.cluster || ev.Refused {
		p.answered, p.reply, p.intervals = p.asked, reply, 0
	}
	mm.releaseConfirmations(out)
	if len(s.waiting) > 0 {
		mm.askPeer(p.node, out)
	}
	return true
}

// describeMetadata adds what a survey asks for to a response.
func (mm *metadataManager) describeMetadata(sender event.NodeID, reply *event.Introduced) {
	reply.MetadataEnd = -1
	if mm.log != nil {
		reply.MetadataEnd = mm.log.End()
	}
	// A broker that is starting may not know of an election, and a fenced sender has been replaced already.
	if mm.isStale() {
		b := mm.image.Broker(sender)
		reply.Stale = b != nil && !b.Fenced
	}
}

// isCutOff reports whether the image is stale although the cluster may have a controller, or may have had one since.
// Only the responses from the given round on can show that it has none.
func (mm *metadataManager) isCutOff(round uint64) bool {
	if !mm.isStale() {
		return false
	}
	stale := 1 // this broker
	for i := range mm.survey.peers {
		switch p := &mm.survey.peers[i]; {
		case p.reply == nil || !mm.isRecent(p):
		case !p.reply.Stale:
			return true
		case p.answered >= round:
			stale++
		}
	}
	if mutant.Enabled(mutant.LostQuorumIsCutOff) {
		return true
	}
	return stale < quorum.Majority(mm.image.BrokerCount()) || mm.votersKnowMore()
}

func (mm *metadataManager) isRecent(p *surveyedPeer) bool {
	return p.intervals <= mm.times.intervalsIn(mm.times.session)
}

// votersKnowMore reports whether a majority of the voters responds, with records that the image lacks. Those may hold
// an election. Such voters soon elect a controller, so the wait for it is short.
func (mm *metadataManager) votersKnowMore() bool {
	v := mm.countVoters(mm.isRecent)
	return v.covered+v.ahead >= v.majority && v.covered < v.majority
}

// voterCount classifies the voters by their responses.
type voterCount struct {
	covered  int // The published image reaches the end of their logs.
	ahead    int // It does not.
	stopped  int // They refuse connections.
	majority int
}

func (mm *metadataManager) countVoters(counts func(*surveyedPeer) bool) voterCount {
	voters, next := mm.log.Voters(), int64(0)
	if im := mm.publisher.image; im != nil {
		next = im.Offset() + 1
	}
	n := voterCount{majority: quorum.Majority(len(voters))}
	for _, v := range voters {
		end := int64(-1)
		switch p := mm.survey.peer(v.Node); {
		case v.VoterID == mm.self().VoterID:
			end = mm.log.End()
		case p == nil || p.answered == 0 || !counts(p):
		case p.reply == nil:
			n.stopped++
		case p.reply.Self.VoterID == v.VoterID:
			end = p.reply.MetadataEnd
		}
		if end > next {
			n.ahead++
		} else if end >= 0 {
			n.covered++
		}
	}
	return n
}

// releaseConfirmations responds to the requests whose round has confirmed the image, and drops the expired ones.
func (mm *metadataManager) releaseConfirmations(out *event.Buf) {
	s, p := &mm.survey, &mm.publisher
	// The response must follow the image, which the routers get last.
	isSent := p.stage == published || p.stage == toRouters
	s.waiting = slices.DeleteFunc(s.waiting, func(c confirmation) bool {
		if c.round > s.round {
			invariant.Violated("K-23: a confirmation waits for round %d, but the latest is %d", c.round, s.round)
		}
		if !isSent || !mm.isConfirmed(c) {
			return mm.now >= c.deadline
		}
		out.SendMachine(c.from, c.requestID, &event.ImageConfirmed{})
		return true
	})
}

// isConfirmed reports whether the published image has every election that was committed before c was requested.
func (mm *metadataManager) isConfirmed(c confirmation) bool {
	v := mm.countVoters(func(p *surveyedPeer) bool { return p.answered >= c.round })
	switch {
	case v.covered >= v.majority:
		return true
	case c.from.Role == event.RoleRouter:
		// The last brokers that run must still let consumers find the end of their partitions. A firewall can refuse
		// connections too, so that is no reason to acknowledge writes.
		return len(mm.log.Voters())-v.stopped < v.majority
	}
	return mm.isStale() && !mm.isCutOff(c.round)
}
