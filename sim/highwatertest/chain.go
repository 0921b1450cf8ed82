package highwatertest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// reference is the event of another fault from which a fault counts its delay. The zero value is the call of Inject.
type reference struct {
	event EventKind // Fired or Ended
	name  string
}

func (r reference) String() string { return string(r.event) + ":" + r.name }

func parseReference(text string) (reference, error) {
	event, name, _ := strings.Cut(text, ":")
	r := reference{EventKind(event), name}
	if r.event != Fired && r.event != Ended {
		return r, fmt.Errorf("unknown event %q: use when=fired:LABEL or when=ended:LABEL", text)
	}
	return r, nil
}

// Named returns f with a name, by which other faults can follow it. The name may be used again once f is over.
func (f Fault) Named(name string) Fault { f.name = name; return f }

// WhenFired returns f as a fault that follows the named one: its delay, and then its trigger, count from when that
// fires instead of from Inject. The named fault must be in the same call of Inject or in an earlier one. If it has
// already fired, f counts from Inject. If it is skipped, so is f.
func (f Fault) WhenFired(name string) Fault { f.when = reference{Fired, name}; return f }

// WhenEnded is like WhenFired, but waits until the named fault has ended, for whatever reason.
func (f Fault) WhenEnded(name string) Fault { f.when = reference{Ended, name}; return f }

func (f Fault) validateNames() error {
	if f.when.event != "" && f.when.name == "" {
		return errors.New("the name of the fault that it follows is empty")
	}
	if strings.ContainsAny(f.name, "; \t\r\n") {
		return fmt.Errorf("the name %q has a space or a semicolon", f.name)
	}
	return nil
}

// ValidateChains returns an error if two of the faults have the same name, if one follows a name that none has, or if
// some follow each other in a circle. [Cluster.Validate] does the same for a cluster that may have faults already.
func ValidateChains(faults ...Fault) error { return new(injector).validateChains(faults) }

// named returns the injected faults that have names. Of those with the same name, it has the last.
func (in *injector) named() map[string]*injection {
	named := map[string]*injection{}
	for _, j := range in.all {
		if j.name != "" {
			named[j.name] = j
		}
	}
	return named
}

func (in *injector) validateChains(faults []Fault) error {
	for i, err := range in.chainErrors(faults) {
		if err != nil {
			return fmt.Errorf("fault %q: %w", faults[i], err)
		}
	}
	return nil
}

// chainErrors returns for each fault what is wrong with its name or its reference, if they are injected together.
func (in *injector) chainErrors(faults []Fault) []error {
	errs, earlier, added := make([]error, len(faults)), in.named(), map[string]Fault{}
	for i, f := range faults {
		other, taken := added[f.name]
		if j := earlier[f.name]; j != nil && !j.isOver() {
			other, taken = j.Fault, true
		}
		if taken {
			errs[i] = fmt.Errorf("the fault %q already has the name %q: choose another", other, f.name)
		} else if f.name != "" {
			added[f.name] = f
		}
	}
	for i, f := range faults {
		if _, isAdded := added[f.when.name]; isAdded {
			errs[i] = cmp.Or(errs[i], findCircle(f, added))
		} else if f.when.name != "" && earlier[f.when.name] == nil {
			names := slices.AppendSeq(slices.Collect(maps.Keys(added)), maps.Keys(earlier))
			slices.Sort(names)
			errs[i] = fmt.Errorf("no fault has the name %q, and the names are %q: add name=%[1]s to one", f.when.name,
				slices.Compact(names))
		}
	}
	return errs
}

// findCircle returns an error if f follows itself, directly or through some of the named faults.
func findCircle(f Fault, named map[string]Fault) error {
	path := []string{f.name}
	for range len(named) {
		previous, ok := named[f.when.name]
		if !ok {
			break
		}
		f, path = previous, append(path, previous.name)
		if f.name == path[0] {
			return fmt.Errorf("the faults wait in a circle (%s): remove one when=", strings.Join(path, " follows "))
		}
	}
	return nil
}

func (j *injection) isOver() bool { return j.state == Ended || j.state == Skipped }

// isReleased reports whether j follows a fault for which it need not wait any longer.
func (j *injection) isReleased() bool {
	return j.follows != nil && (j.follows.isOver() || j.follows.state == j.when.event)
}
