package tier

import (
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/invariant"
)

// proposal is a state that the leader has asked the controller to commit. It is never withdrawn, because a request
// that timed out may still take effect. It ends when the assignment has its version, or with the leader epoch.
type proposal struct {
	state    event.TierState
	manifest *Manifest // set if state names a new one, unless it was unloaded
	madeAt   event.Time
	sendAt   event.Time // when the next request includes it
}

// commitQueue batches the proposals of a shard, with one request in flight.
type commitQueue struct {
	partitions []*Partition // those with a proposal, in order of sendAt
	purged     []event.UUID // deleted topics that have no objects left
	inFlight   bool
}

// propose starts to commit the next state of p, which must have no proposal.
func (p *Partition) propose(state event.TierState, manifest *Manifest) {
	if p.proposal != nil {
		invariant.Violated("TS-8: %s proposes a state while version %d is undecided", p.tp, p.proposal.state.Version)
	}
	now := p.manager.now
	state.Version = p.state.Version + 1
	p.proposal = &proposal{state: state, manifest: manifest, madeAt: now, sendAt: now}
	p.countManifests()

	queue := &p.manager.commits
	at := slices.IndexFunc(queue.partitions, func(other *Partition) bool { return other.proposal.sendAt > now })
	if at < 0 {
		at = len(queue.partitions)
	}
	queue.partitions = slices.Insert(queue.partitions, at, p)
}

// endProposal forgets the proposal of p, if it has one.
func (p *Partition) endProposal() {
	if p.proposal == nil {
		return
	}
	queue := &p.manager.commits
	i := slices.Index(queue.partitions, p)
	queue.partitions = slices.Delete(queue.partitions, i, i+1)
	p.proposal = nil
	p.countManifests()
}

// deadline returns when the next request is due.
func (q *commitQueue) deadline() event.Time {
	switch {
	case q.inFlight:
		return event.Never
	case len(q.purged) > 0:
		return 0
	case len(q.partitions) > 0:
		return q.partitions[0].proposal.sendAt
	}
	return event.Never
}

// send sends the proposals that are due. Each stays in the queue and is sent again after commitRetry, because only an
// assignment confirms it.
func (q *commitQueue) send(m *Manager) {
	if m.now < q.deadline() {
		return
	}
	req := &event.CommitTier{Purged: q.purged}
	for len(q.partitions) > 0 && len(req.Commits) < maxCommits && q.partitions[0].proposal.sendAt <= m.now {
		p := pop(&q.partitions)
		if p.closed || p.proposal.state.Version != p.state.Version+1 {
			invariant.Violated("TS-8: %s sends an obsolete proposal of version %d (committed version %d, closed %t)",
				p.tp, p.proposal.state.Version, p.state.Version, p.closed)
		}
		req.Commits = append(req.Commits, event.TierCommit{TP: p.tp, LeaderEpoch: p.epoch, State: p.proposal.state})
		p.proposal.sendAt = m.now + commitRetry
		q.partitions = append(q.partitions, p)
	}

	q.purged = nil
	q.inFlight = true
	m.out.SendMachine(event.MetadataManager, event.RequestID{}, req)
}

// OnCommitReply lets the next CommitTier request go out.
func (m *Manager) OnCommitReply() { m.commits.inFlight = false }
