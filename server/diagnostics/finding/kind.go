package finding

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Kind is a type of problem. Only this package declares kinds, and callers must not modify them.
type Kind struct {
	// ID names the kind in reports and metrics, such as "disk-stalled". It is stable, because scripts depend on it.
	ID string
	// Meaning is a clause without a final period, which fits on a line of help.
	Meaning string
	// Remedy tells the operator what to do, in full sentences. Commands are in backquotes.
	Remedy string
	// Page has the details. It is a link relative to docs/operating, or "".
	Page string
	// Warning marks a risk that does not make the cluster unhealthy.
	Warning bool
	// Scope says who detects the problem.
	Scope Scope
	// Blocks says what a problem of ScopeBroker holds up.
	Blocks Blocks

	alert Alert // Its empty fields have defaults.
	// noAlert marks a warning about a state that may be deliberate.
	noAlert bool
}

// Scope says who detects a kind of problem, and so which node has its metric.
type Scope int

// Values of Scope.
const (
	// ScopeCluster is for what server/admin derives from the responses of several nodes. The active controller runs
	// those checks for the metric.
	ScopeCluster Scope = iota
	// ScopeBroker is for what a node reports about itself.
	ScopeBroker
	// ScopeRestart is for the reasons against a restart that are no problem otherwise. They have no metric.
	ScopeRestart
)

// Blocks says what a broker's problem holds up. Each value includes the previous ones.
type Blocks int

// Values of Blocks.
const (
	BlocksNothing Blocks = iota
	// BlocksRollout fails /syncz. A restart of this broker stays safe, and may be the remedy.
	BlocksRollout
	// BlocksRestart also fails `cluster status --restart` for this broker.
	BlocksRestart
)

// Metric is the name of the gauge that has a series for each kind, with its ID in the label "finding".
const Metric = "highwater_finding"

// Alert is a Prometheus alerting rule. Its description is the kind's remedy.
type Alert struct {
	Name string
	// Expr is in PromQL. It reads Metric, unless another metric shows the same problem sooner or in more detail.
	Expr string
	// For is how long Expr must hold, as a Prometheus duration.
	For string
	// Critical means that clients are affected or data is at risk.
	Critical bool
	// Summary is a Prometheus template.
	Summary string
}

// Alert returns the rule that fires for k. Every kind that makes a cluster unhealthy has one.
func (k *Kind) Alert() (a Alert, ok bool) {
	if k.Scope == ScopeRestart || k.Warning && k.noAlert {
		return Alert{}, false
	}
	name := "Highwater"
	for word := range strings.SplitSeq(k.ID, "-") {
		name += strings.ToUpper(word[:1]) + word[1:]
	}
	series := fmt.Sprintf("%s{finding=%q}", Metric, k.ID)
	expr, label, delay := series+" > 0", "instance", "1m"
	if k.Scope == ScopeCluster { // The series moves with the active controller.
		expr, label, delay = "max by (job) ("+series+") > 0", "job", "5m"
	}
	return Alert{
		Name: cmp.Or(k.alert.Name, name), Expr: cmp.Or(k.alert.Expr, expr), For: cmp.Or(k.alert.For, delay),
		Critical: k.alert.Critical, Summary: cmp.Or(k.alert.Summary, "{{ $labels."+label+" }}: "+k.Meaning),
	}, true
}

var kinds []*Kind

func declare(k Kind) *Kind {
	kinds = append(kinds, &k)
	return &k
}

// All returns the kinds in the order of their declarations.
func All() []*Kind { return slices.Clone(kinds) }

// Lookup returns the kind with the given ID, or nil, as for a kind that a newer release has added.
func Lookup(id string) *Kind {
	if i := slices.IndexFunc(kinds, func(k *Kind) bool { return k.ID == id }); i >= 0 {
		return kinds[i]
	}
	return nil
}
