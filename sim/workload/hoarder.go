package workload

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/highwater-log/highwater/core/event"
	coremetadata "github.com/highwater-log/highwater/core/metadata"
	"github.com/highwater-log/highwater/sim/fault"
)

const (
	// coordinatorPartitions is the partition count of both internal topics in a run.
	coordinatorPartitions = 2
	// A hoarder stops after this many refusals, or requests of any outcome.
	hoarderRefusals = 2
	hoarderRequests = 70
)

// hoarder is the role of a client that creates groups or transactional IDs in partition 0 until it is refused. It asks
// one broker after another for the coordinator.
type hoarder struct {
	*script
	transactional      bool
	number             int // of the current key
	requests, refusals int
	created            int
}

// NewHoarder returns a client of the principal fault.Hoarder, which creates transactional IDs or else groups.
func NewHoarder(id int, h *fault.Header, transactional bool) *Client {
	c := newClient(id, h, memberSpec(h, ""))
	c.spec.Backoff = 20 * event.Millisecond
	r := &hoarder{transactional: transactional}
	r.script = newScript(c, r.run)
	r.hasMore = func() bool { return r.refusals < hoarderRefusals && r.requests < hoarderRequests }
	c.name, c.role = fault.Hoarder, r
	return c
}

// FitPools turns the shares of a plan off if its ordinary clients could exceed theirs. Half of that is left for the
// transactional IDs that no operation names, such as a client's own.
func FitPools(p *fault.Plan) {
	const share = fault.PoolKeys * (100 - fault.PoolShare) / 100 * fault.PoolShare / 100
	var ids [coordinatorPartitions]int
	seen := map[string]bool{"": true}
	for _, op := range p.Ops {
		if p.Header.Clients[op.Client].Role == fault.Transactor && !seen[op.Key] {
			seen[op.Key] = true
			ids[coremetadata.PartitionOfKey(op.Key, coordinatorPartitions)]++
		}
	}
	p.Header.Pools = p.Header.Pools && slices.Max(ids[:]) <= share/2
}

// Hoarded returns the number of groups or transactional IDs that a client from NewHoarder has created.
func (c *Client) Hoarded() int { return c.role.(*hoarder).created }

func (h *hoarder) run() {
	c := h.c
	h.requests++
	o := h.attempt(request{to: anyBroker, msg: h.request(c)})
	h.backOff()
	switch o.code {
	case event.CodeNone:
		h.created++
		h.number++
	case event.CodePolicyViolation:
		h.refusals++
	case event.CodeNotCoordinator:
		c.defaultBroker = (c.defaultBroker + 1) % len(c.conns)
	}
}

func (h *hoarder) request(c *Client) kmsg.Request {
	key := func() string { return fmt.Sprintf("%s-%d-%d", fault.Hoarder, c.id, h.number) }
	for coremetadata.PartitionOfKey(key(), coordinatorPartitions) != 0 {
		h.number++
	}
	if h.transactional {
		return &kmsg.InitProducerIDRequest{Version: 2, TransactionalID: new(key()), TransactionTimeoutMillis: 1000}
	}
	return &kmsg.OffsetCommitRequest{Version: 8, Group: key(), Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: c.topics[0].Name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}},
	}}}
}
