package store

import "github.com/highwater-log/highwater/core/event"

// sidecar lies beside the segments and says whose they are: with hard state and checkpoint it tells whether journal and
// segments belong together (WAL8).
type sidecar struct {
	directory  event.UUID
	generation uint64 // of the last checkpoint
}

func encodeSidecar(c sidecar) []byte {
	return AppendInt64(append([]byte(nil), c.directory[:]...), int64(c.generation))
}

// decodeSidecar reads one slot.
func decodeSidecar(slot []byte) (c sidecar, err error) {
	p, err := Unwrap(MagicSidecar, slot)
	if err != nil {
		return c, err
	}
	f := Decoder{Rest: p}
	c = sidecar{directory: f.UUID(), generation: f.Uint64()}
	return c, f.Err
}

// beside is what a running store knows of its sidecar.
type sidecarState struct {
	generation uint64 // that one of its slots holds durably
	other      int    // the other slot, which may hold an older one: the next write goes there
}

// announceSidecar makes one slot say that the generation is coming; the hard state follows, then settleSidecar. A slot that
// says so already is left alone: the other one must not say it before the hard state does.
func (hs *hardStateWriter) prepareSidecar(generation uint64, then func(*event.Buf), out *event.Buf) {
	if hs.sidecar.generation == generation {
		then(out)
		return
	}
	hs.writeSidecar(generation, then, out)
}

// settleSidecar makes both slots say what the hard state says by now. From here on a hard state that is behind is an older
// copy, and no crash of ours (WAL8).
func (hs *hardStateWriter) commitSidecar(then func(*event.Buf), out *event.Buf) {
	hs.writeSidecar(hs.sidecar.generation, then, out)
}

func (hs *hardStateWriter) writeSidecar(generation uint64, then func(*event.Buf), out *event.Buf) {
	file := event.File{Kind: event.FileSidecar, Store: hs.cfg.Machine}
	slot := Wrap(MagicSidecar, encodeSidecar(sidecar{directory: hs.wanted.Directory, generation: generation}))
	hs.disk.writePadded(file, int64(hs.sidecar.other)*slotSize, slot, true, func(out *event.Buf) {
		hs.sidecar = sidecarState{generation: generation, other: 1 - hs.sidecar.other}
		then(out)
	}, out)
}
