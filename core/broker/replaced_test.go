package broker

import (
	"math"
	"testing"

	"github.com/highwater-log/highwater/core/event"
)

func latestOffsetAt(w *world, topic string) event.Code {
	req := &event.ListOffsets{Partitions: []event.ListOffsetsPartition{{CurrentEpoch: -1}}}
	req.Partitions[0].Name, req.Partitions[0].Timestamp = topic, event.TimestampLatest
	return call[*event.ListOffsetsReply](w, req).Partitions[0].Code
}

// Connections that time out do not show that the other voters have stopped. Refused ones do.
func TestReplaced_ALoneLeaderReportsItsEndOnlyIfTheOthersHaveStopped(t *testing.T) {
	for stopped, want := range map[bool]event.Code{false: event.CodeNotLeaderOrFollower, true: event.CodeNone} {
		c := startWithVoters(t, 3, 3)
		c.createOn("a", 1, 2, 3)
		c.write("a", "record")
		if stopped {
			c.kill(c.at(2), false)
			c.kill(c.at(3), false)
		} else {
			c.isolated[1] = true
		}
		c.wait(10 * event.Second)
		if got := latestOffsetAt(c.at(1), "a"); got != want {
			t.Errorf("the others have stopped: %t: got %v, want %v", stopped, got, want)
		}
	}
}

// Broker 5 and all brokers that respond to it have a stale image. It may acknowledge acks=1, unless a majority of the
// voters 1 to 3 responds and may have committed an election that it lacks.
func TestReplaced_VotersThatKnowMoreCutOffALeader(t *testing.T) {
	type response int
	const (
		covered response = iota
		ahead
		aheadLongAgo
		aheadOnAnotherDisk
		refused
	)
	c := startWithVoters(t, 5, 1, 2, 3)
	c.wait(event.Second)
	mm := c.at(5).broker.manager
	mm.freshness.intervals = math.MaxInt
	for name, tt := range map[string]struct {
		voters [3]response
		want   bool
	}{
		"none is ahead":                  {[3]response{covered, covered, covered}, false},
		"a majority is not ahead":        {[3]response{covered, covered, ahead}, false},
		"a majority is ahead":            {[3]response{covered, ahead, ahead}, true},
		"one of a majority is ahead":     {[3]response{covered, ahead, refused}, true},
		"only one responds":              {[3]response{ahead, refused, refused}, false},
		"only one has responded of late": {[3]response{ahead, aheadLongAgo, refused}, false},
		"only one has a vote":            {[3]response{ahead, aheadOnAnotherDisk, refused}, false},
	} {
		mm.survey.peers = nil
		for i, r := range append(tt.voters[:], covered) {
			node := event.NodeID(i + 1)
			p := surveyedPeer{node: node, answered: 1, reply: &event.Introduced{
				Self: c.at(node).broker.manager.self(), Stale: true, MetadataEnd: mm.publisher.image.Offset() + 2,
			}}
			switch r {
			case covered:
				p.reply.MetadataEnd--
			case ahead:
			case aheadLongAgo:
				p.intervals = mm.times.intervalsIn(mm.times.session) + 1
			case aheadOnAnotherDisk:
				p.reply.Self.Directory[0]++
			case refused:
				p.reply = nil
			}
			mm.survey.peers = append(mm.survey.peers, p)
		}
		if knowMore, cutOff := mm.votersKnowMore(), mm.isCutOff(0); knowMore != tt.want || cutOff != tt.want {
			t.Errorf("%s: votersKnowMore is %t and isCutOff is %t, want %t", name, knowMore, cutOff, tt.want)
		}
	}
}
