package property

import (
	"slices"
	"strings"
)

// Name identifies a property in the table, or an assertion in the core. The empty Name stands for no violation.
type Name string

// Class says what a violation of a property means, and so whether it fails a run.
type Class uint8

const (
	// Promise is a guarantee that clients or operators rely on. A violation always fails the run.
	Promise Class = iota
	// Invariant is an internal rule from which the promises follow. A violation always fails the run.
	Invariant
	// Prediction is a description of how the current implementation behaves. A correct broker could violate it, so a
	// violation is a warning unless the run is strict. No promise may depend on a prediction for its check.
	Prediction
)

// String returns the name of the class in lower case.
func (c Class) String() string { return [...]string{"promise", "invariant", "prediction"}[c] }

// Property is one thing that a correct run satisfies.
type Property struct {
	Name  Name
	Class Class
	// KillsMutants is set if a violation counts as the detection of a mutant. That requires a check which is
	// independent of the core's assertions: of what clients see, of the disks and memory of the process, or against the
	// reference model.
	KillsMutants bool
	// Floor is the least number of default seeds in which the simulator must check the property, for each 1,000 that
	// are not dense, or else a strict sweep fails. It is 0 for a property that they seldom or never check.
	Floor int
	// Statement says in full sentences what must hold.
	Statement string
}

// All returns every property, grouped by subject.
func All() []Property { return slices.Clone(table) }

const assertionPrefix = "assertion-"

// Assertion returns the Name under which a failed assertion in the core is reported. number is that of its invariant,
// such as J-4.
func Assertion(number string) Name { return Name(assertionPrefix + number) }

// Describe returns the row of n. For an assertion, it refers to the list of invariants. For any other name that is not
// in the table, only Name is set.
func (n Name) Describe() Property {
	if i := slices.IndexFunc(table, func(p Property) bool { return p.Name == n }); i >= 0 {
		return table[i]
	}
	if number, ok := strings.CutPrefix(string(n), assertionPrefix); ok {
		return Property{
			Name: n, Class: Invariant,
			Statement: "Invariant " + number + " of docs/reference/invariants.md holds.",
		}
	}
	return Property{Name: n}
}

// IsLimit reports whether n is a limit on the CPU time or memory of a run. Those are sampled, so two runs of one plan
// may exceed them at different steps.
func (n Name) IsLimit() bool { return n == CPULimit || n == MemoryLimit }
