package reference

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/log"
	"github.com/highwater-log/highwater/core/log/producer"
	"github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/core/metadata/metalog"
	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/waiver"
)

// position is the end of a metadata log.
type position struct {
	epoch int32
	next  int64
}

// voterSet is the state that a metadata log's voters records imply.
type voterSet struct {
	voters    []event.VoterID
	rejoining []event.NodeID
}

// checkVoters checks that Raft uses the voters of its log, and that these depend only on the log's last batch, whether
// the node got there by appending, truncating, restarting or installing a snapshot.
func (m *Model) checkVoters(l *metalog.Log) {
	got, local := voterSet{rejoining: slices.Clone(l.RejoiningVoters())}, l.Partition().Log()
	got.voters = make([]event.VoterID, 0, len(l.Voters()))
	for _, v := range l.Voters() {
		got.voters = append(got.voters, v.VoterID)
	}
	used := make([]event.VoterID, 0, 8)
	for _, r := range l.Replicas() {
		if r.IsVoter {
			used = append(used, r.ID)
		}
	}
	if !slices.Equal(used, got.voters) {
		m.failf(property.InheritedState, "Raft uses voters %v, but the metadata log up to offset %d has %v", used,
			l.End(), got.voters)
	}
	if local.Start() == local.End() {
		return
	}
	m.cl.Count(property.InheritedState)
	at := position{log.EpochAt(local.Epochs(), l.End()-1), l.End()}
	if want, known := m.quorum.voters[at]; !known {
		m.quorum.voters[at] = got
	} else if !slices.Equal(got.voters, want.voters) || !slices.Equal(got.rejoining, want.rejoining) {
		m.unless(m.local(waiver.Files).In(metadata.LogTP())).failf(property.InheritedState,
			"metadata log ending at %+v gives %+v, but it gave %+v on its leader", at, got, want)
	}
}

// checkDeletedProducers checks that a replica recognizes a retry of each producer's newest batch even if that batch
// is deleted, and perhaps was never in this log. A reset follower inherits this state in pages, in order of producer
// ID, so the check covers the pages that have arrived and runs again after each.
func (m *Model) checkDeletedProducers(r *replicaModel, s *state) {
	if m.header.ProducerExpiryMs > 0 {
		m.cl.Exempt(property.InheritedState, "producers-expire")
		return
	}
	table := m.storeOf(r.TP).Get(r.TP).Derived().(*producer.Table)
	deleted := s.Path.Below(s.Start)
	if r.reset.log != nil && r.reset.log != s.Log && s.Start == s.End {
		m.cl.Hit("check/reset-may-be-undone")
		deleted = deleted.Below(r.reset.from)
	}
	for _, b := range deleted {
		id := b.Header.ProducerID()
		if id < 0 || r.newest[id] != b || b.Header.Control() {
			continue
		}
		m.cl.Count(property.InheritedState)
		v := table.Check(b.Header)
		awaited := s.PageCursor > 0 && id >= s.PageCursor-1
		switch {
		case v.Kind == producer.Duplicate && v.Base == b.Base:
		case awaited:
			m.cl.Hit("check/producer-page-awaited")
		default:
			lost := r.ProducerLoss().Offsets(b.Base, b.Next)
			m.unless(r.Damage(), lost).failf(property.InheritedState,
				"%s: producer state gives %+v for a retry of deleted batch [%d, %d), expected a duplicate: %s",
				r, v, b.Base, b.Next, s)
		}
	}
}
