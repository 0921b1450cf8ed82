package world

// Peak is a measured value and the bound that applied to it, which is positive.
type Peak struct {
	Value int64  `json:"value"`
	Limit int64  `json:"limit"`
	Seed  uint64 `json:"seed"`
}

// Peaks holds the measurement of each kind that came closest to its bound. A key ends with the unit, if there is one.
type Peaks map[string]Peak

// Note keeps p if it is closer to its bound than the measurement of its kind so far.
func (ps *Peaks) Note(kind string, p Peak) {
	old, known := (*ps)[kind]
	lead := p.Value*old.Limit - old.Value*p.Limit
	if known && (lead < 0 || lead == 0 && p.Seed >= old.Seed) {
		return
	}
	if *ps == nil {
		*ps = Peaks{}
	}
	(*ps)[kind] = p
}

// Merge notes all measurements of other. The result does not depend on their order.
func (ps *Peaks) Merge(other Peaks) {
	for kind, p := range other {
		ps.Note(kind, p)
	}
}

func (r *Result) notePeak(kind string, value, limit int64) {
	r.Peaks.Note(kind, Peak{Value: value, Limit: limit, Seed: r.Seed})
}
