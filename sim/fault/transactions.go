package fault

import (
	"math"
	"slices"

	"github.com/highwater-log/highwater/core/event"
)

// Transactor is the role of a client that runs transactions and reads with read_committed.
const Transactor = "transactor"

// Processor is the role of a group member that commits its offsets in transactions (KIP-447).
const Processor = "processor"

// TxnLimits provokes what a short run would rarely reach. Zero keeps a default.
type TxnLimits struct {
	AbortedIndex int   `json:"aborted_index,omitempty"` // entries per partition
	PageBytes    int64 `json:"page_bytes,omitempty"`    // of inherited producer state
	FirstEpoch   int16 `json:"first_epoch,omitempty"`   // of a new transactional ID
	// DelayOneIn is the share of markers and verifications between brokers that the network delays.
	DelayOneIn int `json:"delay_one_in,omitempty"`
}

// drawTransactions gives h four transactional clients and two readers. Two of the four share a transactional ID, so
// each keeps turning the other into a zombie.
func drawTransactions(h *Header, s *Seq) {
	h.Transactions = &TxnLimits{
		AbortedIndex: Pick(s, 0, 1, 2, 4), PageBytes: Pick[int64](s, 0, 256),
		FirstEpoch: Pick(s, 0, int16(math.MaxInt16-s.Between(1, 12))), DelayOneIn: Pick(s, 0, 2, 4),
	}
	h.Topics = slices.DeleteFunc(h.Topics, func(t Topic) bool { return t.ToDelete })
	for i := range h.Topics {
		t := &h.Topics[i]
		t.Partitions, t.GrowsTo, t.Segment = min(t.Partitions, 2), 0, min(t.Segment, 8192)
	}
	h.Cleaner = (&Cleaner{BackoffMs: 200, MapBytes: 4 << 10})
	if s.OneIn(2) {
		drawCompaction(h, s)
	}
	admin := h.Clients[slices.IndexFunc(h.Clients, func(c Client) bool { return c.Role == Admin })]
	h.Clients = []Client{admin}
	for _, id := range []string{"a", "b", "shared", "shared", "", ""} {
		c := Client{
			Role: Transactor, Group: id, TxnVersion: s.Between(1, 2), Timeout: drawTimeout(s), Backoff: admin.Backoff,
		}
		for first, n := s.Below(h.NodeCount()), 0; n < h.NodeCount(); n++ {
			c.Bootstrap = append(c.Bootstrap, (first+n)%h.NodeCount())
		}
		if h.NodeCount() > 1 {
			c.Timeout, c.Backoff = max(c.Timeout, event.Second), max(c.Backoff, 100*event.Millisecond)
		}
		h.Clients = append(h.Clients, c)
	}
}

// AimAtTransactions is AimAtGroups for the transactional clients. In most runs the faults hit their transaction
// coordinators instead of their group coordinators.
func (p *Plan) AimAtTransactions() {
	var producers []int
	for id, c := range p.Header.Clients {
		if c.Role == Transactor && c.Group != "" {
			producers = append(producers, id)
		}
	}
	p.AimAtGroups(producers)
	redirect := !NewRand(p.Header.Seed, StreamKnobs, 41).Seq().OneIn(4)
	for i := range p.Faults {
		p.Faults[i].On.Txn = redirect && p.Faults[i].On.Group != ""
	}
}
