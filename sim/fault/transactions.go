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
	// StaleMarkers is set if the clients send abort markers for their earlier epochs, as a mistaken operator would.
	StaleMarkers bool `json:"stale_markers,omitempty"`
	// ForcedElections is how often a broker stops replicating, and an operator then makes it the leader of partitions
	// that transactions use.
	ForcedElections int `json:"forced_elections,omitempty"`
	// PlainTopics is the number of topics, counted from the last, that plain producers and consumers use. The
	// transactional clients use the others.
	PlainTopics int `json:"plain_topics,omitempty"`
}

// TxnTopics returns the number of topics, counted from the first, that transactional clients use.
func (h *Header) TxnTopics() int {
	if h.Transactions == nil {
		return 0
	}
	return len(h.Topics) - h.Transactions.PlainTopics
}

// HasPlainTopic reports whether the run has a topic for plain producers and consumers.
func (h *Header) HasPlainTopic() bool { return h.Transactions == nil || h.Transactions.PlainTopics > 0 }

// TopicsOf returns the indexes [from, to) of the topics that generated clients with the given role use.
func (h *Header) TopicsOf(role string) (from, to int) {
	switch role {
	case Producer, Consumer:
		return h.TxnTopics(), len(h.Topics)
	case Transactor, Processor:
		return 0, h.TxnTopics()
	}
	return 0, len(h.Topics)
}

// varyTransactions compacts the topics in half of all runs.
func varyTransactions(p *Profile, seed uint64) {
	p.Compacted = NewRand(seed, StreamProfile, 40).Below(0, 2) == 0
}

// varyForcedElections adds tiered topics with idempotent producers to half of all runs, and compaction to a quarter.
func varyForcedElections(p *Profile, seed uint64) {
	p.Tiered = seed%2 == 1
	p.Plain = p.Tiered
	p.Compacted = seed%4 == 2
}

// drawTransactions gives h four transactional clients and two readers. Two of the four share a transactional ID, so
// each keeps turning the other into a zombie. With plain, the producers and consumers stay and keep the last topics.
func drawTransactions(h *Header, plain bool, s *Seq) {
	h.Transactions = &TxnLimits{
		AbortedIndex: Pick(s, 0, 1, 2, 4), PageBytes: Pick[int64](s, 0, 256),
		FirstEpoch: Pick(s, 0, int16(math.MaxInt16-s.Between(1, 12))), DelayOneIn: Pick(s, 0, 2, 4),
		StaleMarkers: true,
	}
	own := len(h.Topics)
	if h.Topics[own-1].ToDelete {
		own--
	}
	if plain {
		own--
		h.Transactions.PlainTopics = len(h.Topics) - own
	} else {
		h.Topics = h.Topics[:own]
		h.Clients = slices.DeleteFunc(h.Clients, func(c Client) bool { return c.Role != Admin })[:1]
	}
	for i := range own {
		t := &h.Topics[i]
		t.Partitions, t.GrowsTo, t.Segment = min(t.Partitions, 2), 0, min(t.Segment, 8192)
	}
	h.Cleaner = &Cleaner{BackoffMs: 200, MapBytes: 4 << 10}
	admin := h.Clients[slices.IndexFunc(h.Clients, func(c Client) bool { return c.Role == Admin })]
	for _, id := range []string{"a", "b", "shared", "shared", "", ""} {
		c := Client{
			Role: Transactor, Group: id, TxnVersion: s.Between(1, 2), Timeout: drawTimeout(s), Backoff: admin.Backoff,
		}
		for first, n := s.Below(h.BrokerCount()), 0; n < h.BrokerCount(); n++ {
			c.Bootstrap = append(c.Bootstrap, (first+n)%h.BrokerCount())
		}
		if h.BrokerCount() > 1 {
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
	redirect := !KnobTransactionFaults.Rand(p.Header.Seed).Seq().OneIn(4)
	for i := range p.Faults {
		p.Faults[i].On.Txn = redirect && p.Faults[i].On.Group != ""
	}
}
