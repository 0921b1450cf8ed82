package damage

import (
	"slices"
	"testing"
)

// What is proven must be so whether or not the last frame is torn: its own word does not count then, only that of a frame that it calls
// durable.
func TestSplit(t *testing.T) {
	for _, tc := range []struct {
		name    string
		durable []uint64 // of frames 10, 11, ...
		proven  int
	}{
		{"a single frame", []uint64{10}, 0},
		{"one in flight behind each", []uint64{10, 10, 11, 12, 13}, 1},
		{"many in flight", []uint64{10, 10, 10, 10}, 0},
		{"a seal behind the last", []uint64{10, 11, 12, 13}, 2},
		{"after a rest", []uint64{10, 11, 12, 12, 12}, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var frames []Frame
			for i, d := range tc.durable {
				frames = append(frames, Frame{Sequence: 10 + uint64(i), Durable: d})
			}
			proven, open := split(frames)
			if len(proven) != tc.proven || len(proven)+len(open) != len(frames) {
				t.Errorf("%d proven, %d open", len(proven), len(open))
			}
			// The last frame is gone, and any one that is proven: the others must still prove it.
			for _, f := range proven {
				if !slices.ContainsFunc(frames[:len(frames)-1], func(o Frame) bool { return o.Sequence != f.Sequence && o.Durable > f.Sequence }) {
					t.Errorf("nothing proves frame %d", f.Sequence)
				}
			}
		})
	}
}
