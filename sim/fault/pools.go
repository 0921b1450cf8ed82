package fault

import "github.com/highwater-log/highwater/core/event"

// The pools of a run with Header.Pools. The other clients are one principal, whose share of the rest is enough.
const (
	PoolKeys  = 128 // groups or transactional IDs in a partition
	PoolShare = 25  // percent
	// PoolMinIdle is how long a transactional ID is safe from an early expiry.
	PoolMinIdle = 2 * event.Second
	// Hoarder is the principal and client ID of the clients that create ever more groups and transactional IDs. It is
	// also the prefix of those.
	Hoarder = "User:hoarder"
)

// drawPools adds shares to some runs with coordinators, and shares and growth to the runs of the profile Growth.
func drawPools(h *Header, p *Profile, s *Seq) {
	h.Pools = p.Name == Growth || p.drawsAllFeatures() && (p.Groups || p.Transactions) && s.OneIn(6)
	if p.Name == Growth {
		h.GrowAt = event.Time(s.Between(500, 3000)) * event.Millisecond
	}
}
