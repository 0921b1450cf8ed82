package fault

// Pinner rewrites the triggers of the faults that fire in a run, so that each depends on simulated time instead of on
// how many events came before it. The rewritten faults fire at the same occurrences as the originals.
type Pinner struct {
	Faults  []Fault      // in the order in which they fired
	instant []Occurrence // the occurrences at the current time
}

// Observe records an occurrence and the fault that fires at it, which may be nil.
func (p *Pinner) Observe(o Occurrence, fired *Fault) {
	if len(p.instant) > 0 && p.instant[0].Now != o.Now {
		p.instant = p.instant[:0]
	}
	p.instant = append(p.instant, o)
	if fired == nil {
		return
	}
	f := *fired
	f.On = Trigger{Node: o.Node, Topic: f.On.Topic, Point: o.Point, NotBefore: o.Now}
	if fired.On.matches(&o) { // otherwise it fired at its fallback event
		f.On.Op, f.On.Client, f.On.ByClient = fired.On.Op, fired.On.Client, fired.On.ByClient
	}
	if f.Do == DoRestore {
		f.On.After = fired.On.After // identifies the backup
	}
	for i := range p.instant {
		if p.instant[i].Node == o.Node && f.On.matches(&p.instant[i]) {
			f.On.Nth++
		}
	}
	p.Faults = append(p.Faults, f)
}
