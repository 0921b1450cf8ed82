package fault

// Mirror is the profile with two clusters, one of which mirrors the other. Package mirroring runs it, and draws the
// operations and faults during the run. Its plans therefore hold nothing but the seed, and cannot be shrunk.
const Mirror = "mirror"

// MirrorPlan returns the plan of a seed under the profile Mirror.
func MirrorPlan(seed uint64) *Plan {
	return &Plan{Header: Header{Format: Format, Seed: seed, Profile: Mirror, Label: LabelSurvive}}
}

// IsMirror reports whether p belongs to the profile Mirror.
func (p *Plan) IsMirror() bool { return p.Header.Profile == Mirror }
