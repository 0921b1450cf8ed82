package memory

// Pools has one pool for each worker, so that workers share no lock. A buffer must return to its own pool.
type Pools []*Pool

// NewPools returns n pools, which together keep up to limit free bytes, or what SetRoom allows.
func NewPools(n int, limit int64) Pools {
	pools := make(Pools, n)
	for i := range pools {
		pools[i] = New(limit / int64(n))
	}
	return pools
}

// Stats returns the sums of the pools' counters.
func (ps Pools) Stats() (sum Stats) {
	for _, p := range ps {
		s := p.Stats()
		sum = Stats{Used: sum.Used + s.Used, Free: sum.Free + s.Free, Peak: sum.Peak + s.Peak, Cold: sum.Cold + s.Cold}
	}
	return sum
}

// SetRoom is Pool.SetRoom for all pools together. Each gets room for what it uses, so that it can keep what a
// checkpoint releases, and the rest goes to those that have free blocks.
func (ps Pools) SetRoom(room int64) {
	used, free := make([]int64, len(ps)), make([]int64, len(ps))
	for i, p := range ps {
		s := p.Stats()
		used[i], free[i] = s.Used, s.Free
		room -= s.Used
	}
	for i, share := range Divide(room, free) {
		ps[i].SetRoom(used[i] + share)
	}
}

// Trim returns free memory to the operating system, so that the pools together keep at most limit bytes.
func (ps Pools) Trim(limit int64) {
	for _, p := range ps {
		p.Trim(limit / int64(len(ps)))
	}
}

// Close closes every pool.
func (ps Pools) Close() {
	for _, p := range ps {
		p.Close()
	}
}
