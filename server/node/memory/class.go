package memory

import "math/bits"

// Size classes are whole pages up to 16 KiB, then four per doubling, so that a 4 MiB journal frame plus its header
// does not take 8 MiB. At most a fifth of a larger block is wasted.
//
//	class   0    1    2    3     4     5     6     7     8  ...
//	KiB     4    8   12   16    20    24    28    32    40  ...  8192
const (
	page    = 4 << 10
	classes = 4 + 9*4 // up to 8 MiB
)

// classOf returns the size class and block size for size bytes. Above the largest class it returns classes, and size
// rounded up to whole pages.
func classOf(size int) (class, block int) {
	pages := (max(size, 1) + page - 1) / page
	if pages <= 4 {
		return pages - 1, pages * page
	}
	k := bits.Len(uint(pages-1)) - 1 // 2^k < pages <= 2^(k+1), k >= 2
	step := 1 << (k - 2)
	n := (pages - 1<<k + step - 1) / step // 1 to 4
	class = 4 + (k-2)*4 + n - 1
	if class >= classes {
		return classes, pages * page
	}
	return class, (1<<k + n*step) * page
}
