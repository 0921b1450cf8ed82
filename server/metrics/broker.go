package metrics

import (
	"time"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/diagnostics/finding"
)

// Broker holds the counters of one broker.
type Broker struct {
	Principals  Principals
	Topics      Topics
	Connections Connections
	Workers     []*Worker // indexed by shard

	stripes [numStripes]Stripe
	errors  errorCounts
	peers   peers
	traffic trafficHistory
}

// New returns zeroed counters for a broker with the given number of workers.
func New(workers int) *Broker {
	b := &Broker{}
	for range workers {
		b.Workers = append(b.Workers, &Worker{})
	}
	for i := range b.stripes {
		b.stripes[i].errors = &b.errors
	}
	b.peers.errors = &b.peers.errorCounts
	return b
}

// Stripe returns the counters that a client connection updates.
func (b *Broker) Stripe(id event.ConnID) *Stripe { return &b.stripes[id%numStripes] }

// Gauges holds values that the server tracks itself and samples at each scrape.
type Gauges struct {
	Connections                  int
	InFlight                     int   // requests accepted and awaiting a response
	RequestBytes                 int64 // total size of those requests
	ConnectionBytes              int64 // buffered requests, including partial ones, and responses
	BuffersUsed                  int64 // bytes of core buffers in use
	BuffersFree                  int64 // bytes of core buffers pooled for reuse
	MemoryBudget                 int64 // bytes
	MemoryExceeded               bool
	DiskFree                     int64 // bytes available to this user on the data file system
	DiskSize                     int64
	DiskKnown                    bool // DiskFree and DiskSize are valid
	Ready                        bool
	RequestBytesLimit            int64
	Leaderless                   int // partitions without a leader; set only on the active controller
	TrashTopics, TrashPartitions int // of deleted topics; likewise

	GroupLag *GroupLag // the last measurement; nil if there is none

	Findings           map[*finding.Kind]int // for each kind that this node detects
	CredentialExpiries map[string]time.Time  // by listener or mirror
}

// Source supplies a broker's metrics at each scrape.
type Source interface {
	Counts() *Broker
	Gauges() Gauges
}
