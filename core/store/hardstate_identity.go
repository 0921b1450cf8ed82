package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// identity is the content of topics/identity. It is stored with the segments, so that recovery can check that they
// belong with the journal, hard state and checkpoint (WAL8).
type identity struct {
	directory  event.UUID
	generation uint64 // of the last checkpoint
}

func encodeIdentity(c identity) []byte {
	return format.AppendInt64(append(make([]byte, 0, len(c.directory)+8), c.directory[:]...), int64(c.generation))
}

// decodeIdentity decodes one slot.
func decodeIdentity(slot []byte) (c identity, err error) {
	p, err := format.Unwrap(format.MagicIdentity, slot)
	if err != nil {
		return c, err
	}
	f := format.Decoder{Rest: p}
	c = identity{directory: f.UUID(), generation: f.Uint64()}
	return c, f.Err
}

// identityState tracks the two identity slots of an open store.
type identityState struct {
	generation uint64 // durable in at least one slot
	other      int    // slot to write next; it may hold an older generation
}

// publish records the generation of a checkpoint, together with change. It writes one slot of the identity file, the
// hard state, and the other slot, each durably before the next. From then on, an older hard state can only be a stale
// copy, not the result of a crash (WAL8). validateDir relies on this order.
func (hs *hardStateWriter) publish(generation uint64, change func(*HardState), then func(*event.Buf), out *event.Buf) {
	hs.writeIdentity(generation, func(out *event.Buf) {
		hs.save(func(h *HardState) {
			h.Generation = generation
			change(h)
		}, func(out *event.Buf) { hs.writeIdentity(generation, then, out) }, out)
	}, out)
}

// writeIdentity writes generation to the slot that was not written last.
func (hs *hardStateWriter) writeIdentity(generation uint64, then func(*event.Buf), out *event.Buf) {
	file := hs.dir(event.FileIdentity)
	slot := format.Wrap(format.MagicIdentity,
		encodeIdentity(identity{directory: hs.wanted.Directory, generation: generation}))
	hs.disk.writePadded(file, int64(hs.identity.other)*slotSize, slot, true, func(out *event.Buf) {
		hs.identity = identityState{generation: generation, other: 1 - hs.identity.other}
		then(out)
	}, out)
}
