package cluster

import (
	"slices"

	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/waiver"
)

// Check is what the checkers of one property have done in a run. The property was violated if Violated is set. If not,
// it held if Cases is positive, and was not applicable otherwise.
type Check struct {
	Cases      int // cases that were compared with the property, without those that were waived
	Violated   bool
	Exemptions []string // the distinct reasons for which some case was not checked
}

// Add adds what the checkers of another cluster have done.
func (c *Check) Add(other Check) {
	c.Cases += other.Cases
	c.Violated = c.Violated || other.Violated
	for _, reason := range other.Exemptions {
		c.exempt(reason)
	}
}

func (c *Check) exempt(reason string) {
	if !slices.Contains(c.Exemptions, reason) {
		c.Exemptions = append(c.Exemptions, reason)
	}
}

func (cl *Cluster) check(name property.Name) *Check {
	c := cl.outcome.Checks[name]
	if c == nil {
		c = &Check{}
		cl.outcome.Checks[name] = c
	}
	return c
}

// Count counts a case of each named property, which holds unless the caller goes on to Report or Fail. A checker calls
// it once it has a case that could violate the property, and not merely because it runs. cl may be nil, so that
// a checker can be tested without a cluster.
func (cl *Cluster) Count(names ...property.Name) {
	if cl == nil {
		return
	}
	for _, name := range names {
		cl.check(name).Cases++
	}
}

// Exempt counts a case of the named property that the caller does not check, although the property's statement covers
// it. The reason is a constant in the form of "leader-changed". cl may be nil.
func (cl *Cluster) Exempt(name property.Name, reason string) {
	if cl != nil {
		cl.check(name).exempt(reason)
	}
}

// Report fails the cluster with a violation of the named property, unless a waiver overlaps one of the scopes in which
// a loss would explain it. It reports whether the violation was waived, which makes the case not applicable.
func (cl *Cluster) Report(name property.Name, text string, scopes ...waiver.Scope) (waived bool) {
	kind, waived := cl.waivers.Find(scopes...)
	if !waived {
		cl.Fail(name, text)
		return false
	}
	cl.outcome.excuse(string(kind))
	c := cl.check(name)
	c.Cases = max(0, c.Cases-1)
	c.exempt(string(kind))
	return true
}

// Skips reports whether a waiver overlaps scope, in which case the caller must not check its case of the named
// property, nor wait for it. It counts that case as Exempt does.
func (cl *Cluster) Skips(name property.Name, scope waiver.Scope) bool {
	kind, waived := cl.waivers.Find(scope)
	if waived {
		cl.Exempt(name, string(kind))
	}
	return waived
}
