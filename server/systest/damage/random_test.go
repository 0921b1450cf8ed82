package damage

import (
	"slices"
	"testing"
)

// A frame counts as proven only if the proof survives a torn last frame.
func TestSplit(t *testing.T) {
	for _, tc := range []struct {
		name    string
		durable []uint64 // Durable of frames 10, 11, ...
		proven  int
	}{
		{"a single frame", []uint64{10}, 0},
		{"two in flight at a time", []uint64{10, 10, 11, 12, 13}, 1},
		{"many in flight", []uint64{10, 10, 10, 10}, 0},
		{"seal after the last frame", []uint64{10, 11, 12, 13}, 2},
		{"after an idle period", []uint64{10, 11, 12, 12, 12}, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var frames []Frame
			for i, d := range tc.durable {
				frames = append(frames, Frame{Sequence: 10 + uint64(i), Durable: d})
			}
			proven, open := splitProven(frames)
			if len(proven) != tc.proven || len(proven)+len(open) != len(frames) {
				t.Errorf("got %d proven and %d unproven frames", len(proven), len(open))
			}
			// Without the last frame and f itself, the remaining frames must still prove f.
			for _, f := range proven {
				if !slices.ContainsFunc(frames[:len(frames)-1], func(o Frame) bool {
					return o.Sequence != f.Sequence && o.Durable > f.Sequence
				}) {
					t.Errorf("nothing proves frame %d", f.Sequence)
				}
			}
		})
	}
}
