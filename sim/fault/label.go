package fault

// Label returns the guarantee that checkers can demand of a run with these faults.
func Label(h *Header, faults []Fault) string {
	label := LabelSurvive
	for i := range faults {
		switch f := &faults[i]; {
		case f.DestroysData() && !h.HasBadDisk(f.On.Node):
			return LabelDetect
		case f.Kind().MayBlock:
			label = LabelUnavailable
		}
	}
	return label
}

// DestroysData reports whether f can destroy data beyond repair. The hard state, identity file and checkpoints are
// mirrored, and indexes can be rebuilt. The two checkpoint files do not back each other up, because the older one is
// usable only while the journal reaches back to it.
func (f *Fault) DestroysData() bool {
	switch damage := f.Kind().Damage; {
	case damage == DamagesAnything:
		return true
	case damage == 0, damage == DamagesBlockForever && f.Times >= 0:
		return false
	}
	switch f.Where {
	case InHardState, InSidecar, InCheckpoint:
		return f.Copies > 1
	case InIndex, InRecord:
		return false
	}
	return true
}
