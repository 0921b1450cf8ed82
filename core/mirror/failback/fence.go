package failback

import (
	"fmt"
	"slices"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/mutant"
)

// Fence makes the topics of the accepted plan p read-only, ends their transactions, and examines them again. It returns
// the plan to apply, or an error that wraps ErrChanged if that would discard anything that p does not list (FB-3).
//
// The topics stay read-only after any error. The first call fails if it has to abort a transaction, so the caller
// should repeat it after a pause.
func (p *Plan) Fence(request *Request) (*Plan, error) {
	first, err := beginExamination(request)
	if err != nil {
		return nil, err
	}
	if err := p.checkTopics(&first.plan); err != nil {
		return nil, err
	}
	if err := first.fenceTopics(); err != nil {
		return nil, err
	}
	if err := first.endTransactions(); err != nil {
		return nil, err
	}

	// A leader reports its end in the new epoch only once all records of earlier epochs are committed (KIP-207). The
	// controller refuses the truncation unless that epoch is still the current one, and the fence is still the same.
	x, err := beginExamination(request)
	if err != nil {
		return nil, err
	}
	fenced := first.plan.topicsByID()
	for _, t := range x.plan.Topics {
		if fenced[t.local.ID] == nil {
			return nil, fmt.Errorf("the brokers do not agree yet whether topic %s has failed back", t.Name)
		}
		t.fence = fenced[t.local.ID].fence
	}
	x.plan.fenced = true
	if err := x.compare(); err != nil {
		return nil, err
	}
	if err := p.checkCovers(&x.plan); err != nil {
		return nil, err
	}
	return &x.plan, nil
}

func (p *Plan) topicsByID() map[event.UUID]*Topic {
	topics := map[event.UUID]*Topic{}
	for _, t := range p.Topics {
		topics[t.local.ID] = t
	}
	return topics
}

// checkTopics returns ErrChanged if a later plan refuses a topic, or has a partition that p lacks.
func (p *Plan) checkTopics(later *Plan) error {
	if len(later.Refused) > 0 {
		return fmt.Errorf("%w: topic %s is refused: %s", ErrChanged, later.Refused[0].Topic, later.Refused[0].Reason)
	}
	accepted := p.topicsByID()
	for _, t := range later.Topics {
		if listed := accepted[t.local.ID]; listed == nil || len(listed.Partitions) != len(t.Partitions) {
			return fmt.Errorf("%w: topic %s has partitions that it does not list", ErrChanged, t.Name)
		}
	}
	return nil
}

// checkCovers returns ErrChanged if a later plan discards anything that p does not list, other than abort markers.
func (p *Plan) checkCovers(later *Plan) error {
	if err := p.checkTopics(later); err != nil {
		return err
	}
	if mutant.Enabled(mutant.FailbackSkipsRecheck) {
		return nil
	}
	accepted := p.topicsByID()
	for _, t := range later.Topics {
		for i, now := range t.Partitions {
			listed := accepted[t.local.ID].Partitions[i]
			if now.Divergence != listed.Divergence || now.last != listed.last {
				return fmt.Errorf("%w: %s-%d would lose %d record(s) and %d commit(s) from offset %d, not the %d and "+
					"%d from offset %d", ErrChanged, t.Name, i, now.Records, now.Commits, now.Divergence,
					listed.Records, listed.Commits, listed.Divergence)
			}
		}
	}
	return nil
}

// fenceTopics gives each topic of the plan a fence, unless an earlier attempt has.
func (x *examination) fenceTopics() error {
	reply, err := call[*event.ListFencesReply](x.request.Local, event.NoNode, &event.ListFences{})
	if err == nil {
		err = errorOf(reply.Code, reply.Reason)
	}
	if err != nil {
		return fmt.Errorf("cannot list the read-only topics: %w", err)
	}
	existing := map[event.UUID]event.Fence{}
	for _, t := range reply.Topics {
		existing[t.Fence.Topic] = t.Fence
	}

	for _, t := range x.plan.Topics {
		if fence := existing[t.local.ID]; fence.Mirror == x.request.Mirror {
			t.fence = fence
			continue
		}
		t.fence.Epoch = t.local.Partitions[0].Leader.Epoch + 1
		if err := operate(x.request.Local, &event.FenceTopic{Fence: t.fence}); err != nil {
			return fmt.Errorf("cannot make topic %s read-only: %w", t.Name, err)
		}
	}
	return nil
}

// endTransactions aborts the transactions that involve the fenced topics. It fails until all have their markers.
func (x *examination) endTransactions() error {
	switch open, err := x.findTransactions(false); {
	case err != nil:
		return err
	case len(open.Transactions) > 0:
		return fmt.Errorf("%d transaction(s), such as that of %q, have not ended yet: check that all their "+
			"partitions accept writes", len(open.Transactions), open.Transactions[0])
	case len(open.Producers) > 0:
		return fmt.Errorf("producer %d has committed offsets in a transaction that no coordinator knows: abort it "+
			"as a hanging transaction", open.Producers[0])
	}
	return nil
}

// findTransactions returns the unfinished transactions that have records or offsets in the topics of the plan.
func (x *examination) findTransactions(listOnly bool) (*event.EnforceFencesReply, error) {
	var fences []event.Fence
	for _, t := range x.plan.Topics {
		fences = append(fences, t.fence)
	}
	groups, err := x.askCoordinators(&event.EnforceFences{Groups: true, Fences: fences, ListOnly: listOnly})
	if err != nil {
		return nil, fmt.Errorf("cannot reach every group coordinator: %w", err)
	}
	open, err := x.askCoordinators(
		&event.EnforceFences{Fences: fences, Producers: groups.Producers, ListOnly: listOnly})
	if err != nil {
		return nil, fmt.Errorf("cannot reach every transaction coordinator: %w", err)
	}
	open.Producers = groups.Producers
	return open, nil
}

// askCoordinators sends req to every broker, and merges the responses. It fails unless they cover every partition.
func (x *examination) askCoordinators(req *event.EnforceFences) (*event.EnforceFencesReply, error) {
	if len(x.local.Brokers) == 0 {
		return nil, errorOf(event.CodeCoordinatorNotAvailable, "no broker is available")
	}
	all := &event.EnforceFencesReply{}
	for _, broker := range x.local.Brokers {
		reply, err := call[*event.EnforceFencesReply](x.request.Local, broker.Node, req)
		if err == nil {
			err = errorOf(reply.Code, reply.Reason)
		}
		if err != nil {
			return nil, fmt.Errorf("broker %d: %w", broker.Node, err)
		}
		all.Total = max(all.Total, reply.Total)
		all.Partitions = append(all.Partitions, reply.Partitions...)
		all.Producers = append(all.Producers, reply.Producers...)
		all.Transactions = append(all.Transactions, reply.Transactions...)
	}
	for partition := range all.Total {
		if !slices.Contains(all.Partitions, partition) {
			return nil, fmt.Errorf("no broker leads partition %d of their topic", partition)
		}
	}
	slices.Sort(all.Transactions)
	all.Transactions = slices.Compact(all.Transactions)
	return all, nil
}
