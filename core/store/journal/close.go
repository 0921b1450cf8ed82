package journal

import "github.com/highwater-log/highwater/core/event"

// Close stops preparing chunks and releases the journal's memory. The caller must not stage entries afterwards. A
// partly prepared chunk is left for the next recovery, as after a crash.
func (j *Journal) Close(out *event.Buf) {
	j.ended = true
	if j.slab.memory != nil {
		out.Drop(j.slab.memory)
	}
	j.slab = slab{}
}

// Quiet reports whether the journal has no frame, chunk preparation or erasure in flight.
func (j *Journal) Quiet() bool {
	return len(j.inFlight) == 0 && !j.prepare.busy && j.eraser.target == nil
}
