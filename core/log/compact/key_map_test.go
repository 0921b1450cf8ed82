package compact

import (
	"slices"
	"testing"
)

// The offsets lie before, inside and after the range of the bitmap.
func TestKeyMap_MatchesLinearSearch(t *testing.T) {
	const base, limit = 10, 9
	for end := base; end < base+2*limit*offsetsPerKey; end++ {
		m, keys := newKeyMap(base, limit*KeyBytes), make([]byte, end)
		for i := range keys {
			keys[i] = byte(i * i / 50 % limit)
			if i >= base && !m.put(keys[i:i+1], int64(i)) {
				t.Fatalf("key %d does not fit", keys[i])
			}
		}
		for i, key := range keys {
			if want := slices.Contains(keys[max(i+1, base):], key); m.hasLater([]byte{key}, int64(i)) != want {
				t.Fatalf("offset %d of %d: got %v", i, end, !want)
			}
		}
		if len(m.replaced) > limit*offsetsPerKey/64+1 {
			t.Fatalf("the bitmap has %d words", len(m.replaced))
		}
	}
}
