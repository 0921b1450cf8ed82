package fault

// ShareConsumer is the role of a member of the share group.
const ShareConsumer = "share-consumer"

// ShareLimits configures the share group of a run.
type ShareLimits struct {
	Deliveries int   `json:"deliveries"`
	Locks      int   `json:"locks"`
	Copy       bool  `json:"copy,omitempty"`   // dead letters have the content of their records
	Memory     int64 `json:"memory,omitempty"` // bytes per shard; 0 for no limit
	// Backoff is set if the consumers configure and change a backoff before redeliveries.
	Backoff bool `json:"backoff,omitempty"`
}

// varyShare gives the share group's topic transactions in some runs, and compacts it in others.
func varyShare(p *Profile, seed uint64) {
	variant := NewRand(seed, StreamProfile, 120).Below(0, 5)
	p.Transactions = variant == 0
	p.Compacted = variant == 1
}
