package load

import (
	"math/bits"
)

// A Histogram counts durations in nanoseconds. It has 128 buckets per power of two, so a quantile's relative error is
// below 1/128. Recording does not allocate, and the zero value is empty. It is not safe for concurrent use: each
// connection has its own, and they are merged at the end.
//
//	value   0 1 ... 255 | 256 258 ... | 512 516 ... |      width 1, 2, 4, ...
type Histogram struct {
	counts [buckets]int64
	count  int64
	max    int64
}

const (
	subBits = 7
	// The buckets cover 2^42 ns, over an hour. Longer durations go into the last one.
	buckets = (42 - subBits + 1) << subBits
)

// bucketOf returns the bucket for v, which must not be negative.
func bucketOf(v int64) int {
	shift := max(0, bits.Len64(uint64(v))-subBits-1)
	return min(shift<<subBits+int(v>>shift), buckets-1)
}

// bucketMax returns the largest value in a bucket.
func bucketMax(bucket int) int64 {
	shift := max(0, bucket>>subBits-1)
	return int64(bucket-shift<<subBits+1)<<shift - 1
}

// Record adds a duration in nanoseconds. Negative values count as zero.
func (h *Histogram) Record(v int64) {
	v = max(v, 0)
	h.counts[bucketOf(v)]++
	h.count++
	h.max = max(h.max, v)
}

// Merge adds the samples of other to h.
func (h *Histogram) Merge(other *Histogram) {
	for i, n := range other.counts {
		h.counts[i] += n
	}
	h.count += other.count
	h.max = max(h.max, other.max)
}

// Count returns the number of samples.
func (h *Histogram) Count() int64 { return h.count }

// Max returns the exact largest sample, in nanoseconds.
func (h *Histogram) Max() int64 { return h.max }

// Quantile returns the q-quantile in nanoseconds, rounded up to the end of its bucket, or 0 if h is empty.
func (h *Histogram) Quantile(q float64) int64 {
	rank := max(1, int64(q*float64(h.count)+0.999999))
	for i, n := range h.counts {
		rank -= n
		if rank <= 0 {
			return min(bucketMax(i), h.max)
		}
	}
	return h.max
}
