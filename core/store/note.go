package store

import "github.com/highwater-log/highwater/core/event"

// hole is damage of a partition whose only witness is the length of a segment's file.
type hole struct {
	tp     event.TP
	damage Damage
}

// noteHoles has a checkpoint name what segments lack, before recovery writes anything into them:
//
//	a file that was cut        [=====]            the books say that it had more
//	what recovery writes       [=====]      [==]  the length is right again, and the hole reads as zeros
//
// A crash behind that, and ahead of recovery's own checkpoint, would leave nobody who knows. So the image that was found is saved anew, with
// the damage in it. It covers no frame more than before, and the journal keeps them all.
func (r *recovery) persistHoles(out *event.Buf) {
	if len(r.holes) == 0 {
		return
	}
	m, err := decodePayload(r.settings(), r.validated.image.payload) // replay has changed the logs of the one that was loaded
	if err != nil {
		r.owner.refuse(event.HaltLost, "its checkpoint has changed in memory: "+err.Error(), out)
		return
	}
	out.Hit("store/holes-noted")
	for _, h := range r.holes {
		for i := range m.parts {
			if m.parts[i].tp == h.tp {
				m.parts[i].damage = append(m.parts[i].damage, h.damage)
			}
		}
	}
	m.generation = r.ckpt.generation + 1
	r.waiting++
	r.ckpt.publish(Wrap(MagicCheckpoint, m.encode()), func(*Hard) {}, func(*event.Buf) { r.waiting-- }, out)
}
