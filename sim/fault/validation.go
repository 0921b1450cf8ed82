package fault

// DrawValidation lets schema validation time out in one of ten runs of the profiles that draw all features.
func DrawValidation(h *Header, p *Profile) {
	s := KnobValidation.Rand(h.Seed).Seq()
	if p.drawsAllFeatures() && s.OneIn(10) {
		h.ValidationTimeouts = Pick(s, 3, 10, 25)
	}
}
