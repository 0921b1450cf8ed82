package highwatertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/highwater-log/highwater/core/event"
)

// Assertion is a statement about the records in a cluster, for [Cluster.Check], [Cluster.Await] and [Cluster.Require].
// It sees what [Cluster.Records] returns. It is an immutable value.
//
// Assertions that compare records identify each by its value, unless ByKey, ByHeader or By says otherwise. An assertion
// does not hold if it has nothing to compare: if its first topic is empty, or has a record whose key, header or result
// of By is empty. One that compares two topics also fails if inputs with different keys or values share an identity,
// because a repeated output of one would hide the loss of another. Except with ByHeader and By, different
// headers count too. Equal inputs are counted.
type Assertion struct {
	kind     string
	names    []string // topics, after the group for CaughtUp
	by       string   // as in the text form
	identify func(Record) string
}

const (
	assertExactlyOnce  = "exactly-once"
	assertAtLeastOnce  = "at-least-once"
	assertOrder        = "order-per-key"
	assertNoDuplicates = "no-duplicates"
	assertNoOpen       = "no-open-transactions"
	assertCaughtUp     = "caught-up"
	assertFaultsEnded  = "faults-ended"
)

// assertionKind declares the form and the check of an assertion.
type assertionKind struct {
	name     string
	args     []string // the last may be repeated if it ends in "..."
	compares bool     // it identifies records
	check    func(c *Cluster, a Assertion) (*AssertionError, error)
}

var assertionKinds = []assertionKind{
	{assertExactlyOnce, []string{"INPUT", "OUTPUT"}, true, checkExactlyOnceAndCommits},
	{assertAtLeastOnce, []string{"INPUT", "OUTPUT"}, true, onRecords(checkAtLeastOnce)},
	{assertOrder, []string{"INPUT", "OUTPUT"}, true, onRecords(checkOrder)},
	{assertNoDuplicates, []string{"TOPIC"}, true, checkNoDuplicatesAndCommits},
	{assertNoOpen, nil, false, checkNoOpenTransactions},
	{assertCaughtUp, []string{"GROUP", "TOPIC..."}, false, checkCaughtUp},
	{assertFaultsEnded, nil, false, checkFaultsEnded},
}

// AssertionSyntax describes the text form of assertions, for help texts.
const AssertionSyntax = `  exactly-once|at-least-once|order-per-key INPUT OUTPUT [by=IDENTITY]
  no-duplicates TOPIC [by=IDENTITY]
  no-open-transactions
  caught-up GROUP TOPIC...
  faults-ended

  INPUT, OUTPUT  topics
  IDENTITY       what identifies a record: value (the default), key or header:NAME`

// ExactlyOnce states that the output topic has one record for each record of the input topic, and no others. For two
// minutes after a fault, the consumer groups of the input must also have committed it, or they might yet repeat it.
// With a share group or no group, it does not hold during that time.
func ExactlyOnce(input, output string) Assertion {
	return Assertion{kind: assertExactlyOnce, names: []string{input, output}}
}

// AtLeastOnce states that the output topic has one or more records for each record of the input topic.
func AtLeastOnce(input, output string) Assertion {
	return Assertion{kind: assertAtLeastOnce, names: []string{input, output}}
}

// OrderPerKey states that the input records of one key and partition have their first outputs in one partition, in the
// same order. It ignores missing and repeated outputs, and inputs without a key, but two inputs of some key must have
// outputs. Each of several equal inputs must have its output in its own place. Await it with AtLeastOnce or CaughtUp,
// so that it sees all outputs.
func OrderPerKey(input, output string) Assertion {
	return Assertion{kind: assertOrder, names: []string{input, output}}
}

// NoDuplicates states that no record is in a topic twice. For two minutes after a fault, the groups that read other
// topics must also have committed those, or they might yet repeat a record.
func NoDuplicates(topic string) Assertion {
	return Assertion{kind: assertNoDuplicates, names: []string{topic}}
}

// NoOpenTransactions states that every transaction that has written records or offsets has ended in all partitions.
// There must have been such a transaction.
func NoOpenTransactions() Assertion { return Assertion{kind: assertNoOpen} }

// CaughtUp states that a consumer group has committed offsets beyond all records of the topics, which must not all be
// empty.
func CaughtUp(group, topic string, more ...string) Assertion {
	return Assertion{kind: assertCaughtUp, names: append([]string{group, topic}, more...)}
}

// FaultsEnded states that no fault waits for its delay or its end, and that none has fired or ended for two seconds.
// Await it with the other assertions, so that they include what a zombie writes when it returns. It ignores faults that
// wait for a trigger, a target or another fault, or for Heal.
func FaultsEnded() Assertion { return Assertion{kind: assertFaultsEnded} }

// ByKey returns a as an assertion that identifies records by their keys.
func (a Assertion) ByKey() Assertion {
	a.by, a.identify = "key", func(r Record) string { return string(r.Key) }
	return a
}

// ByHeader returns a as an assertion that identifies records by the value of a header.
func (a Assertion) ByHeader(name string) Assertion {
	a.by, a.identify = "header:"+name, func(r Record) string { return string(r.Headers[name]) }
	return a
}

// By returns a as an assertion that identifies records by a function, which gets those of both topics. The function
// must not use the cluster. ParseAssertion cannot read such an assertion.
func (a Assertion) By(identify func(Record) string) Assertion {
	a.by, a.identify = "function", identify
	return a
}

// String formats a as ParseAssertion reads it.
func (a Assertion) String() string {
	text := strings.Join(append([]string{a.kind}, a.names...), " ")
	if a.by != "" {
		text += " by=" + a.by
	}
	return text
}

// ParseAssertion parses an assertion. [AssertionSyntax] has the forms. The error for an unknown word lists the valid
// ones.
func ParseAssertion(text string) (a Assertion, err error) {
	words := strings.Fields(text)
	if len(words) > 0 {
		a.kind, a.names = words[0], words[1:]
	}
	if n := len(a.names) - 1; n >= 0 && strings.HasPrefix(a.names[n], "by=") {
		by := strings.TrimPrefix(a.names[n], "by=")
		a.names = a.names[:n]
		switch header, isHeader := strings.CutPrefix(by, "header:"); {
		case by == "key":
			a = a.ByKey()
		case isHeader && header != "":
			a = a.ByHeader(header)
		case by != "value":
			err = fmt.Errorf("unknown identity %q: use value, key or header:NAME", by)
		}
	}
	if err == nil {
		_, err = a.describe()
	}
	if err != nil {
		return Assertion{}, fmt.Errorf("assertion %q: %w", text, err)
	}
	return a, nil
}

// describe returns the declaration of a's kind, or why a is invalid.
func (a Assertion) describe() (assertionKind, error) {
	var names []string
	for _, kind := range assertionKinds {
		repeats := slices.ContainsFunc(kind.args, func(arg string) bool { return strings.HasSuffix(arg, "...") })
		switch {
		case kind.name != a.kind:
			names = append(names, kind.name)
		case len(a.names) < len(kind.args) || len(a.names) > len(kind.args) && !repeats:
			return kind, fmt.Errorf("expected the form %q", strings.Join(append([]string{a.kind}, kind.args...), " "))
		case a.by != "" && !kind.compares:
			return kind, fmt.Errorf("%s compares no records, so it takes no identity", a.kind)
		case kind.compares && len(a.names) == 2 && a.names[0] == a.names[1]:
			return kind, errors.New("it compares a topic with itself: name the input and the output")
		case a.by != "" && a.identify == nil:
			return kind, errors.New("the function of By is nil")
		case a.by == "key" && a.kind == assertOrder:
			return kind, errors.New("the key cannot tell the records of one key apart: use the value or a header")
		default:
			return kind, nil
		}
	}
	return assertionKind{}, fmt.Errorf("unknown kind %q: use one of %s", a.kind, strings.Join(names, ", "))
}

// AssertionError reports that a valid assertion does not hold.
type AssertionError struct {
	Assertion Assertion
	Detail    string // names the first records at fault

	final   bool       // more records cannot make it hold
	missing bool       // the output has fewer records with that identity than the input
	id      string     // the identity that Detail names first, if any
	records []Record   // that Detail names
	expires event.Time // when it may hold without a change of the records, or 0
}

func (e *AssertionError) Error() string {
	return fmt.Sprintf("%q does not hold: %s", e.Assertion, e.Detail)
}

// Check returns nil if the assertions hold now. Otherwise it returns an *AssertionError, which the timeline also shows,
// or another error if there is no assertion, or one is invalid or names an unknown topic.
func (c *Cluster) Check(assertions ...Assertion) error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return c.Await(ctx, assertions...)
}

// awaitInterval is how often Await checks.
const awaitInterval = 100 * time.Millisecond

// Await waits until all assertions hold at the same time. It returns the result of Check if ctx ends or the cluster is
// closed first, or as soon as waiting cannot help, as with a duplicate.
func (c *Cluster) Await(ctx context.Context, assertions ...Assertion) error {
	if len(assertions) == 0 {
		return errors.New("there is nothing to check: pass at least one assertion")
	}
	results := make([]evaluation, len(assertions))
	for {
		failure, err := c.evaluate(assertions, results, ctx.Err() != nil)
		if err != nil || failure == nil {
			return err
		}
		select {
		case <-time.After(awaitInterval):
		case <-ctx.Done():
		case <-c.done:
		}
	}
}

// evaluation is the last result of an assertion.
type evaluation struct {
	failure   *AssertionError
	valid     bool
	version   int        // of the records
	lastFault event.Time // when a fault had last fired or ended
}

// isCurrent reports whether nothing has happened that could change the result.
func (r *evaluation) isCurrent(c *Cluster) bool {
	expired := r.failure != nil && r.failure.expires != 0 && c.sim.Now() >= r.failure.expires
	return r.valid && r.version == c.records.version && r.lastFault == c.faults.lastEnd && !expired
}

// evaluate updates results. It returns a failure as err if that is the outcome, and as pending if it may still pass.
func (c *Cluster) evaluate(assertions []Assertion, results []evaluation, last bool) (pending *AssertionError, _ error) {
	c.lock()
	defer c.unlock()
	for i, a := range assertions {
		r := &results[i]
		if !r.isCurrent(c) || a.kind == assertFaultsEnded {
			kind, err := a.describe()
			if err == nil {
				r.failure, err = kind.check(c, a)
			}
			if err != nil {
				return nil, fmt.Errorf("assertion %q: %w", a, err)
			}
			r.valid, r.version, r.lastFault = true, c.records.version, c.faults.lastEnd
		}
		if r.failure != nil && (pending == nil || r.failure.final && !pending.final) {
			pending = r.failure
			pending.Assertion = a
		}
	}
	if pending != nil && (last || pending.final || c.closed) {
		c.history.onFailure(pending)
		return nil, pending
	}
	return pending, nil
}
