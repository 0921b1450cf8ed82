package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/metadata/metalog"
	"github.com/highwater-log/highwater/linearizability/property"
)

// voterChanges is what decides whether the leader of one epoch may change the voters. Times are by its own clock.
type voterChanges struct {
	epoch      int32
	epochStart int64                       // the log end offset before the election
	lastChange int64                       // the log end offset before the last change, or -1
	changedAt  event.Time                  // of the election or the last change
	heardAt    map[event.NodeID]event.Time // never iterated
	// received is the highest offset of the fetches that have reached the leader in this epoch. The leader cannot tell
	// an observer from a copy of its disk that has not been refused yet
	// (docs/internals/design/cluster.md#copies-of-a-disk). The map is never iterated.
	received map[event.VoterID]int64
}

// voterTrialPeriod is the mean number of steps between two trials while the leader's log does not change.
const voterTrialPeriod = 32

// checkVoterChanges asks the quorum's leader whether it would remove each voter and add each observer
// (docs/internals/design/simulator.md#trials-on-copies).
func (m *Model) checkVoterChanges(l *metalog.Log, ev *event.Event) {
	epoch, leads := l.Leads()
	if !leads {
		return
	}
	v, c := &m.node.voter, &m.node.voter.changes
	switch {
	case c.heardAt == nil || c.epoch != epoch:
		*c = voterChanges{epoch, v.end, -1, ev.Now, map[event.NodeID]event.Time{}, map[event.VoterID]int64{}}
	case v.end != l.End() && len(v.voters) != len(l.Voters()):
		c.lastChange, c.changedAt = v.end, ev.Now
	}
	if p, ok := ev.Body.(*event.Packet); ok {
		c.heardAt[p.From.Node] = ev.Now
		if f, fetches := p.Message.(event.QuorumFetch); fetches && f.CurrentLeaderEpoch == epoch {
			c.received[p.From] = max(c.received[p.From], f.FetchOffset)
		}
	}
	if v.end == l.End() && m.cl.Event()%voterTrialPeriod != 0 {
		return
	}
	for _, r := range l.Replicas() {
		switch accepted, danger := l.AcceptsVoterChange(ev.Now, r.ID, !r.IsVoter), m.voterDanger(l, r.ID, ev.Now); {
		case accepted && danger != "":
			m.failf(property.ControllerRefusals, "would change the vote of %v with the voters %v, although %s",
				r.ID, l.Voters(), danger)
		case accepted && r.IsVoter:
			m.cl.Hit("decision/voter-removed")
		case accepted:
			m.cl.Hit("decision/voter-added")
		}
	}
}

// voterDanger says why the leader must refuse to remove the voter id or to add the observer id, and counts that
// refusal. It returns "" if the leader may accept.
func (m *Model) voterDanger(l *metalog.Log, id event.VoterID, now event.Time) string {
	c, add := &m.node.voter.changes, true
	var others []event.NodeID
	for _, v := range l.Voters() {
		if v.VoterID == id {
			add = false
		} else {
			others = append(others, v.Node)
		}
	}
	silentBefore := now - quorumFetchTimeout
	silent, size := 0, len(others)
	for _, n := range others {
		if n != m.node.id && max(c.heardAt[n], c.changedAt) < silentBefore {
			silent++
		}
	}
	if add {
		size++
	}
	switch hw := l.HighWatermark(); {
	case hw <= c.epochStart:
		m.cl.Hit("decision/voter-refused-new-leader")
		return "it has committed nothing in its epoch"
	case hw <= c.lastChange:
		m.cl.Hit("decision/voter-refused-pending")
		return "the previous change is not committed"
	case add && slices.Contains(others, id.Node):
		m.cl.Hit("decision/voter-refused-duplicate")
		return "that node votes with another directory"
	case add && (max(c.heardAt[id.Node], c.changedAt) < silentBefore || c.received[id] < c.epochStart):
		m.cl.Hit("decision/voter-refused-behind")
		return "that observer is silent or has not caught up"
	case 2*silent >= size:
		m.cl.Hit("decision/voter-refused-no-majority")
		return "it would hear from no majority"
	}
	return ""
}
