package schema

import (
	"context"
	"errors"
	"fmt"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// A validation that exceeds either of these limits starts again when it is its turn, with higher ones.
const (
	cheapSteps      = 10_000
	cheapErrorBytes = 1 << 20
)

// Estimates of the memory that validation takes, in bytes.
const (
	parsedByteCost      = 4
	parsedValueCost     = 100
	parsedContainerCost = 400
	briefErrorCost      = 96
	detailedErrorCost   = 256
	pathElementCost     = 16 // in a detailed error
	listedNameCost      = 32 // in a list of missing or unevaluated properties

	// expensiveErrorBytes is the allowance of the one expensive validation, if its Workspace has that much.
	expensiveErrorBytes = 192 << 20
	// comparisonErrorBytes is the allowance for a constant of one schema that a comparison validates against another.
	comparisonErrorBytes = 8 << 20
)

var errInvalidPayload = errors.New("the value is invalid in too many ways to list")

// subschemaCost bounds what one application of a subschema can report, apart from errors for the items of the value.
type subschemaCost struct {
	errors int64
	names  int64 // of missing properties, in detailed errors
}

func measureSubschema(keywords map[string]any) subschemaCost {
	cost := subschemaCost{errors: int64(len(keywords)), names: countItems(keywords["required"])}
	for _, key := range []string{"allOf", "anyOf", "oneOf", "patternProperties", "dependentSchemas"} {
		cost.errors += countItems(keywords[key])
	}
	for _, key := range []string{"dependencies", "dependentRequired"} {
		dependencies, _ := keywords[key].(map[string]any)
		for _, names := range dependencies {
			cost.errors++
			cost.names += countItems(names)
		}
	}
	return cost
}

// countItems returns the length of an array or object, and otherwise 0.
func countItems(v any) int64 {
	switch v := v.(type) {
	case []any:
		return int64(len(v))
	case map[string]any:
		return int64(len(v))
	}
	return 0
}

// errorAllowance is the memory that remains for the errors of one validation. The library keeps an error for each
// keyword that fails, and has no hook for failures. So each application of a subschema pays for all that it could make.
type errorAllowance struct {
	left     int64
	perError int64
	detailed bool
}

// chargeVisit panics when the limit is exceeded, like steps.spend.
func (a *errorAllowance) chargeVisit(sub *jsonschema.Schema, cost subschemaCost, v any) {
	count, names, items := cost.errors, int64(0), countItems(v)
	_, isArray := v.([]any)
	if isArray || a.detailed {
		count += items
	} else {
		names += items
	}
	for _, each := range []*jsonschema.Schema{
		sub.Contains, sub.UnevaluatedItems, sub.PropertyNames, sub.UnevaluatedProperties,
	} {
		if each != nil {
			count += items
		}
	}
	if a.detailed {
		count += items * int64(len(sub.PatternProperties))
		names += cost.names
	}
	a.left -= count*a.perError + names*listedNameCost
	if a.left < 0 {
		panic(errErrorMemory)
	}
}

var errErrorMemory = fmt.Errorf("%w: raise that, simplify the schema or split the record", ErrMemory)

func (s *jsonSchema) validate(ctx context.Context, w *Workspace, p Payload) error {
	size, err := measureText(p.Data)
	if err != nil {
		return err
	}
	parsed := int64(parsedByteCost*len(p.Data) + parsedValueCost*size.values + parsedContainerCost*size.containers)
	// The errors of a cheap validation need no reservation. They are brief, and each schema has one at a time.
	err = w.with(ctx, parsed, func() error { return s.validateWithin(p, size.depth, cheapSteps, cheapErrorBytes) })
	if !errors.Is(err, errTooComplex) && !errors.Is(err, errErrorMemory) {
		return err
	}
	if err := w.expensive.Acquire(ctx, w.principal, 1); err != nil {
		return err
	}
	defer w.expensive.Release(w.principal, 1)
	errorBytes := min(w.memory.Most(w.principal)-parsed, expensiveErrorBytes)
	return w.with(ctx, parsed+errorBytes, func() error {
		return s.validateWithin(p, size.depth, steps(min(50_000+50*len(p.Data), maxSteps)), errorBytes)
	})
}

// validateWithin first decides whether p is valid, and only then looks for the reason, which takes more memory.
func (s *jsonSchema) validateWithin(p Payload, depth int, work steps, errorBytes int64) error {
	v, err := parseMeasuredJSON(p.Data)
	if err != nil {
		return err
	}
	brief := errorAllowance{left: errorBytes, perError: briefErrorCost}
	if s.checksNames {
		brief.perError = detailedErrorCost
	}
	valid := false
	err = catch(func() { valid = s.apply(s.negation, v, new(work), brief) != nil })
	if valid || err != nil {
		return err
	}
	reason := errInvalidPayload
	detailed := detailedErrors(errorBytes, depth)
	_ = catch(func() { reason = s.apply(s.root, v, &work, detailed) }) // the payload is invalid either way
	return reason
}

// catch returns the error of a limit that f exceeds.
func catch(f func()) (err error) {
	defer recoverError(&err)
	f()
	return nil
}

func detailedErrors(bytes int64, depth int) errorAllowance {
	return errorAllowance{left: bytes, perError: detailedErrorCost + pathElementCost*int64(depth), detailed: true}
}

// validateValue returns the first reason why v, a value in another schema, is not valid for sub, a subschema of s.
func (s *jsonSchema) validateValue(sub *jsonschema.Schema, v any, work *steps) error {
	return s.apply(sub, v, work, detailedErrors(comparisonErrorBytes, MaxDepth))
}

// apply returns the first reason why v is not valid for sub. It panics if it exceeds a limit.
func (s *jsonSchema) apply(sub *jsonschema.Schema, v any, work *steps, memory errorAllowance) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.steps, s.errors = *work, memory
	err := sub.Validate(v)
	*work = s.steps
	for e, ok := errors.AsType[*jsonschema.ValidationError](err); ok && len(e.Causes) > 0; e = e.Causes[0] {
		err = e.Causes[0]
	}
	return err
}
