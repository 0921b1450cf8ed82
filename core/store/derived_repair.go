package store

import "github.com/highwater-log/highwater/core/event"

// derivedRepair replaces a Derived that lacks deleted batches with one that is rebuilt from the log alone, and expects
// the rest in pages. The replacement is not journaled, so it is in progress until a checkpoint has the new state.
// Earlier checkpoints keep the damage, and the repair begins again after a crash.
type derivedRepair struct {
	damage   Damage
	captured bool // the latest image of the partition has the new state
}

// RepairDeletedDamage is ForgetDeletedDamage for a caller that can obtain the state of all deleted batches. It returns
// the damage, and whether there was any. Once Partition.Repairing is false, the caller must supply that state through
// InheritPage. Until then it must not trim the log.
func (s *Store) RepairDeletedDamage(p *Partition, out *event.Buf) (Damage, bool) {
	if !p.hasDeletedDamage() {
		return Damage{}, false
	}
	out.Hit("store/deleted-damage-repaired")
	s.ckpt.captureBeforeChange(p)
	damage := p.damage[0]
	p.dropDamageBelow(p.log.Start())
	p.derived = derivedState{current: p.derived.current, stale: true, repair: &derivedRepair{damage: damage}}
	s.reader.rebuildDerived(p, out)
	return damage, true
}

// Repairing reports whether a crash could still undo RepairDeletedDamage.
func (p *Partition) Repairing() bool { return p.derived.repair != nil }

// captureRepair returns the damage that an image of the partition must list because of a repair in progress.
func (d *derivedState) captureRepair() []Damage {
	if d.repair == nil {
		return nil
	}
	d.repair.captured = d.isExact()
	if d.repair.captured {
		return nil
	}
	return []Damage{d.repair.damage}
}

// saveRepair makes a checkpoint begin as soon as the current one, if any, has ended.
func (c *checkpointer) saveRepair() {
	c.expedite(c.generation + 1)
	c.markDirty()
}

// finishRepairs runs after each checkpoint. It ends the repairs that the checkpoint has saved.
func (c *checkpointer) finishRepairs() {
	for _, p := range c.parts.live {
		switch d := &p.derived; {
		case d.repair == nil:
		case d.repair.captured:
			d.repair = nil
		case d.isExact(): // The rebuild ended after the capture.
			c.saveRepair()
		}
	}
}
