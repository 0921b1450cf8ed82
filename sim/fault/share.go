package fault

// These names select a profile by seed, like AnySingle and AnyCluster, and add a share group. Its topic has
// transactions in some runs, and is compacted in others.
const (
	Share        = "share"
	ShareCluster = "share-clusters" // only the profiles with replicated topics
)

// ShareConsumer is the role of a member of the share group.
const ShareConsumer = "share-consumer"

// ShareLimits configures the share group of a run.
type ShareLimits struct {
	Deliveries int   `json:"deliveries"`
	Locks      int   `json:"locks"`
	Copy       bool  `json:"copy,omitempty"`   // dead letters have the content of their records
	Memory     int64 `json:"memory,omitempty"` // bytes per shard; 0 for no limit
}

func drawShareProfile(seed uint64, name string) Profile {
	p, variant := drawBaseProfile(seed, name, name == ShareCluster), NewRand(seed, StreamProfile, 120).Below(0, 5)
	p.Share, p.Transactions, p.Compacted = true, variant == 0, variant == 1
	return p
}
