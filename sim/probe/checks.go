package probe

import "github.com/highwater-log/highwater/linearizability/property"

// Answers counts the seeds of a sweep by the answer of one check. In all other seeds, it was not applicable.
type Answers struct {
	Held     int `json:"held"`
	Violated int `json:"violated"`
	// Exemptions counts the seeds in which the check left out some case, whatever its answer, by reason.
	Exemptions map[string]int `json:"exemptions,omitempty"`
}

// Checks holds the answers of a sweep by property.
type Checks map[property.Name]Answers

// AddSeed counts what the checkers of the named property have done in one seed.
func (c Checks) AddSeed(name property.Name, judged, violated bool, exemptions []string) {
	a := c[name]
	if violated {
		a.Violated++
	} else if judged {
		a.Held++
	}
	for _, reason := range exemptions {
		a.exempt(reason, 1)
	}
	c[name] = a
}

// Add adds the answers of other seeds.
func (c Checks) Add(other Checks) {
	for name, more := range other {
		a := c[name]
		a.Held += more.Held
		a.Violated += more.Violated
		for reason, seeds := range more.Exemptions {
			a.exempt(reason, seeds)
		}
		c[name] = a
	}
}

func (a *Answers) exempt(reason string, seeds int) {
	if a.Exemptions == nil {
		a.Exemptions = map[string]int{}
	}
	a.Exemptions[reason] += seeds
}

// Floors holds, by profile, the least number of seeds in 1,000 in which the check of each property applies.
var Floors = map[string]map[property.Name]int{}
