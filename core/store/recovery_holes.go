package store

import (
	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/core/store/internal/format"
)

// hole is damage whose only evidence is that a segment file is too short.
type hole struct {
	tp     event.TP
	damage Damage
}

// persistHoles records short segments in a checkpoint before recovery writes to them:
//
//	short file               [=====]            the checkpoint expects more
//	after recovery's writes  [=====]      [==]  the length is right, and the hole reads as zeros
//
// A crash between those writes and recovery's own checkpoint would erase the evidence. The loaded image is therefore
// published again with the damage added. It covers the same frames, so the journal releases none.
func (r *recovery) persistHoles(out *event.Buf) {
	if len(r.holes) == 0 {
		return
	}
	m, err := decodePayload(r.settings(), r.validated.image.payload) // replay has modified the loaded one
	if err != nil {
		r.owner.refuse(event.HaltLost, "its checkpoint was corrupted in memory: "+err.Error(), out)
		return
	}
	out.Hit("store/holes-noted")
	for _, h := range r.holes {
		for i := range m.parts {
			if x := &m.parts[i]; x.tp == h.tp {
				// Damage beyond the image would make loadImage skip batches that the journal has or verifies.
				h.damage.To = min(h.damage.To, x.log.End())
				p := Partition{log: x.log, damage: x.damage}
				p.markDamaged(h.damage)
				x.damage = p.damage
			}
		}
	}
	m.generation = r.ckpt.generation + 1
	r.waiting++
	r.ckpt.publish(format.Wrap(format.MagicCheckpoint, m.encode()), func(*HardState) {}, func(*event.Buf) {
		r.waiting--
	}, out)
}
