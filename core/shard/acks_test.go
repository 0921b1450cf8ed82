package shard

import (
	"testing"

	"pgregory.net/rapid"
)

// Compares the queue with a linear-search model: each passed ack is popped once, lowest end first, with ties in
// arrival order.
func TestAcks_ReleaseByOffset(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var a ackQueue
		var model []ack
		end := int64(0)
		for n := range rapid.IntRange(1, 300).Draw(t, "steps") {
			if rapid.IntRange(0, 2).Draw(t, "what") > 0 {
				end += int64(rapid.IntRange(1, 3).Draw(t, "records"))
				x := ack{i: n, end: end}
				if rapid.IntRange(0, 4).Draw(t, "repeated") == 0 {
					x.end = rapid.Int64Range(1, end).Draw(t, "original")
				}
				a.push(x)
				model = append(model, x)
				continue
			}
			passed := rapid.Int64Range(0, end).Draw(t, "passed")
			for {
				least := -1
				for i, x := range model {
					if x.end <= passed && (least < 0 || x.end < model[least].end) {
						least = i
					}
				}
				x, ok := a.pop(passed)
				if ok != (least >= 0) {
					t.Fatalf("pop(%d) = %v, %v, which disagrees with the model of %d acks", passed, x, ok, len(model))
				}
				if !ok {
					break
				}
				if want := model[least]; x.i != want.i || x.end != want.end {
					t.Fatalf("pop(%d): got ack %d ending at %d, want ack %d ending at %d",
						passed, x.i, x.end, want.i, want.end)
				}
				model = append(model[:least], model[least+1:]...)
			}
		}
	})
}
