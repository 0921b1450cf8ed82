package quorum

// Majority returns the size of the smallest majority of n voters.
func Majority(n int) int { return n/2 + 1 }

// Committed returns the largest index that a majority of voters has reached, or -1 if there are no voters.
// Quorums are small, so it uses a quadratic scan to avoid allocating.
func Committed(reached []int64) int64 {
	best := int64(-1)
	for _, candidate := range reached {
		if candidate <= best {
			continue
		}
		have := 0
		for _, r := range reached {
			if r >= candidate {
				have++
			}
		}
		if have >= Majority(len(reached)) {
			best = candidate
		}
	}
	return best
}
