package tier

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// proposal is a state that the leader has asked the controller to commit. It is never withdrawn, because a request
// that timed out may still take effect. It ends when the assignment has its version, or with the leader epoch.
type proposal struct {
	state        event.TierState
	manifest     *Manifest // set if state names a new one, unless it was unloaded
	made, sendAt event.Time
}

// commitQueue batches the proposals of a shard, with one request in flight.
type commitQueue struct {
	partitions []*Partition // those with a proposal, in order of sendAt
	purged     []event.UUID
	inFlight   bool
}

// propose starts to commit the next state of p, which must have no proposal.
func (p *Partition) propose(state event.TierState, manifest *Manifest) {
	state.Version = p.state.Version + 1
	p.proposal = &proposal{state: state, manifest: manifest, made: p.m.now, sendAt: p.m.now}
	p.countManifests()
	q := &p.m.commits
	at := slices.IndexFunc(q.partitions, func(other *Partition) bool { return other.proposal.sendAt > p.m.now })
	if at < 0 {
		at = len(q.partitions)
	}
	q.partitions = slices.Insert(q.partitions, at, p)
}

func (p *Partition) endProposal() {
	if q := &p.m.commits; p.proposal != nil {
		i := slices.Index(q.partitions, p)
		q.partitions, p.proposal = slices.Delete(q.partitions, i, i+1), nil
		p.countManifests()
	}
}

func (q *commitQueue) deadline() event.Time {
	switch {
	case q.inFlight:
	case len(q.purged) > 0:
		return 0
	case len(q.partitions) > 0:
		return q.partitions[0].proposal.sendAt
	}
	return event.Never
}

func (q *commitQueue) send(m *Manager) {
	if m.now < q.deadline() {
		return
	}
	req := &event.CommitTier{Purged: q.purged}
	for len(q.partitions) > 0 && len(req.Commits) < maxCommits && q.partitions[0].proposal.sendAt <= m.now {
		p := pop(&q.partitions)
		req.Commits = append(req.Commits, event.TierCommit{TP: p.tp, LeaderEpoch: p.epoch, State: p.proposal.state})
		p.proposal.sendAt = m.now + commitRetry
		q.partitions = append(q.partitions, p)
	}
	q.inFlight, q.purged = true, nil
	m.out.SendMachine(event.MetadataManager, event.RequestID{}, req)
}

// OnCommitReply lets the next CommitTier request go out.
func (m *Manager) OnCommitReply() { m.commits.inFlight = false }
