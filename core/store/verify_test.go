package store

import "testing"

func TestVerify_FindsEveryKindOfDamage(t *testing.T) {
	faults := segmentFaults()
	faults["none"] = nil
	for name, damage := range faults {
		w := newScrubWorld(t, damage)
		w.store.cfg.ScrubPeriod = 0
		p, v, intact := w.store.Get(testTP(0)), &Verification{}, false
		for !intact && len(p.Damaged()) == 0 {
			intact = w.store.Verify(p, v, &w.out)
			w.step()
		}
		if intact != (damage == nil) {
			t.Errorf("%s: got intact=%t and damage %+v", name, intact, p.Damaged())
		}
	}
}
