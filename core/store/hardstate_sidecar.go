package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// sidecar is the content of topics/identity. It is stored with the segments, so that recovery can check that they
// belong with the journal, hard state and checkpoint (WAL8).
type sidecar struct {
	directory  event.UUID
	generation uint64 // of the last checkpoint
}

func encodeSidecar(c sidecar) []byte {
	return format.AppendInt64(append(make([]byte, 0, len(c.directory)+8), c.directory[:]...), int64(c.generation))
}

// decodeSidecar decodes one slot.
func decodeSidecar(slot []byte) (c sidecar, err error) {
	p, err := format.Unwrap(format.MagicSidecar, slot)
	if err != nil {
		return c, err
	}
	f := format.Decoder{Rest: p}
	c = sidecar{directory: f.UUID(), generation: f.Uint64()}
	return c, f.Err
}

// sidecarState tracks the two sidecar slots of an open store.
type sidecarState struct {
	generation uint64 // durable in at least one slot
	other      int    // slot to write next; it may hold an older generation
}

// commitSidecar writes the second slot, after the hard state is saved. From then on, an older hard state can only be
// a stale copy, not the result of a crash (WAL8).
func (hs *hardStateWriter) commitSidecar(then func(*event.Buf), out *event.Buf) {
	hs.writeSidecar(hs.sidecar.generation, then, out)
}

// writeSidecar writes generation to the slot that was not written last.
func (hs *hardStateWriter) writeSidecar(generation uint64, then func(*event.Buf), out *event.Buf) {
	file := event.File{Kind: event.FileSidecar, Store: hs.cfg.Machine}
	slot := format.Wrap(format.MagicSidecar,
		encodeSidecar(sidecar{directory: hs.wanted.Directory, generation: generation}))
	hs.disk.writePadded(file, int64(hs.sidecar.other)*slotSize, slot, true, func(out *event.Buf) {
		hs.sidecar = sidecarState{generation: generation, other: 1 - hs.sidecar.other}
		then(out)
	}, out)
}
