package highwatertest

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/ledger"
)

// identified is the records of a topic, by identity.
type identified struct {
	topic   string
	ids     []string // in the order of their first records
	records map[string][]Record
	order   []string // the identity of each record, by partition and offset
}

// onRecords adapts a check of the records of an assertion's first and last topics, which may be the same.
func onRecords(check func(in, out *identified) *AssertionError) func(*Cluster, Assertion) (*AssertionError, error) {
	return func(c *Cluster, a Assertion) (*AssertionError, error) {
		var topics []*identified
		for _, name := range a.names {
			records, err := c.records.ofTopic(c.sim.Ledger(), name)
			if err != nil {
				return nil, err
			}
			topics = append(topics, identify(name, records, a.identify))
		}
		if len(topics[0].ids) == 0 {
			return &AssertionError{Detail: topics[0].topic + " has no records"}, nil
		}
		if unnamed := topics[0].records[""]; a.by != "" && unnamed != nil {
			detail := fmt.Sprintf("%s has records without an identity by=%s (%s)", topics[0].topic, a.by,
				places(unnamed))
			return &AssertionError{Detail: detail, final: true, records: unnamed}, nil
		}
		if len(topics) == 1 {
			return check(topics[0], topics[0]), nil
		}
		if failure := checkUnambiguous(topics[0], a.by == "" || a.by == "key"); failure != nil {
			return failure, nil
		}
		return check(topics[0], topics[1]), nil
	}
}

// checkUnambiguous fails if different inputs share an identity. Counting their outputs would not do, because a failover
// can repeat one and lose another. Headers need not be compared if the identity may come from one, because the others
// can differ between the retries of one input.
func checkUnambiguous(in *identified, compareHeaders bool) *AssertionError {
	for _, id := range in.ids {
		first := in.records[id][0]
		for _, r := range in.records[id][1:] {
			if sameBytes(r.Key, first.Key) && sameBytes(r.Value, first.Value) &&
				(!compareHeaders || maps.EqualFunc(r.Headers, first.Headers, sameBytes)) {
				continue
			}
			pair := []Record{first, r}
			return &AssertionError{
				Detail: fmt.Sprintf("different records (%s) have the identity %s, so their outputs cannot be told "+
					"apart: identify them by a value, key or header that is unique", places(pair), quote(id)),
				final: true, records: pair,
			}
		}
	}
	return nil
}

// sameBytes is bytes.Equal, except that null differs from empty.
func sameBytes(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }

// nullValue is the identity of a tombstone, which differs from that of an empty value.
const nullValue = "\x00highwatertest: null\x00"

func identify(topic string, records []Record, identity func(Record) string) *identified {
	t := &identified{topic: topic, records: map[string][]Record{}}
	for _, r := range records {
		id := string(r.Value)
		if identity != nil {
			id = identity(r)
		} else if r.Value == nil {
			id = nullValue
		}
		if t.records[id] == nil {
			t.ids = append(t.ids, id)
		}
		t.records[id] = append(t.records[id], r)
		t.order = append(t.order, id)
	}
	return t
}

// listed is the number of records, or of places, that a message names.
const listed = 3

// quote returns the start of a key or value, for a message.
func quote(text string) string {
	const limit = 32
	if text == nullValue {
		return "null"
	}
	if len(text) > limit {
		return fmt.Sprintf("%q...", text[:limit])
	}
	return fmt.Sprintf("%q", text)
}

// places says where records are, and which clients wrote them.
func places(records []Record) string {
	var list []string
	for _, r := range records[:min(len(records), listed)] {
		text := fmt.Sprintf("%s at %d", partition{r.Topic, r.Partition}, r.Offset)
		if r.Client != "" {
			text += " by " + r.Client
		}
		list = append(list, text)
	}
	if len(records) > listed {
		list = append(list, "...")
	}
	return strings.Join(list, ", ")
}

// findFault returns a failure for the first of ids that explain describes, or nil if it returns "" for all.
func findFault(ids []string, in, out *identified, explain func(id string) string) (failure *AssertionError) {
	more := 0
	for _, id := range ids {
		switch text := explain(id); {
		case text == "":
		case failure == nil:
			failure = &AssertionError{Detail: text, id: id, records: slices.Concat(in.records[id], out.records[id])}
			failure.missing = len(out.records[id]) < len(in.records[id])
		default:
			more++
		}
	}
	if more > 0 {
		failure.Detail += fmt.Sprintf("; likewise %d more", more)
	}
	return failure
}

func checkAtLeastOnce(in, out *identified) *AssertionError {
	return findFault(in.ids, in, out, func(id string) string {
		switch inputs, outputs := in.records[id], out.records[id]; {
		case len(outputs) == 0:
			return fmt.Sprintf("%s (%s) is missing from %s", quote(id), places(inputs), out.topic)
		case len(outputs) < len(inputs):
			return fmt.Sprintf("%s has %s, and %s has %s", in.topic, count(id, inputs), out.topic, count(id, outputs))
		}
		return ""
	})
}

func checkExactlyOnce(in, out *identified) *AssertionError {
	compare := func(wrong func(inputs, outputs int) bool) func(string) string {
		return func(id string) string {
			inputs, outputs := in.records[id], out.records[id]
			if !wrong(len(inputs), len(outputs)) {
				return ""
			}
			return fmt.Sprintf("%s has %s, and %s has %s", in.topic, count(id, inputs), out.topic, count(id, outputs))
		}
	}
	surplus := findFault(out.ids, in, out, compare(func(i, o int) bool { return o > i }))
	missing := findFault(in.ids, in, out, compare(func(i, o int) bool { return o < i }))
	if surplus == nil {
		return missing
	}
	surplus.final = true
	if missing != nil && in.records[surplus.id] == nil { // the output may be a wrong one for that input
		surplus.Detail += "; " + missing.Detail
		surplus.records = append(surplus.records, missing.records...)
	}
	return surplus
}

func count(id string, records []Record) string {
	switch len(records) {
	case 0:
		return "no " + quote(id)
	case 1:
		return fmt.Sprintf("%s once (%s)", quote(id), places(records))
	}
	return fmt.Sprintf("%s %d times (%s)", quote(id), len(records), places(records))
}

func checkNoDuplicates(t, _ *identified) *AssertionError {
	failure := findFault(t.ids, t, t, func(id string) string {
		if len(t.records[id]) == 1 {
			return ""
		}
		return fmt.Sprintf("%s has %s", t.topic, count(id, t.records[id]))
	})
	if failure != nil {
		failure.final = true
	}
	return failure
}

// stream names the records of one key in one partition.
type stream struct {
	partition int32
	key       string
}

func checkOrder(in, out *identified) *AssertionError {
	if !slices.ContainsFunc(in.ids, func(id string) bool { return in.records[id][0].Key != nil }) {
		return &AssertionError{Detail: fmt.Sprintf("no record of %s has a key", in.topic)}
	}
	compared := false
	previous := map[stream]string{} // the identity of the last input that has an output
	for _, id := range in.ids {
		input := in.records[id][0]
		if input.Key == nil || out.records[id] == nil {
			continue
		}
		s := stream{input.Partition, string(input.Key)}
		before, ok := previous[s]
		previous[s] = id
		if !ok {
			continue
		}
		compared = true
		first, second := out.records[before][:1], out.records[id][:1]
		if first[0].Partition != second[0].Partition || first[0].Offset > second[0].Offset {
			return &AssertionError{
				Detail: fmt.Sprintf("for the key %s, %s has %s before %s, but their outputs are in %s and in %s",
					quote(s.key), in.topic, quote(before), quote(id), places(first), places(second)),
				final: true, records: slices.Concat(first, second, in.records[before], in.records[id]),
			}
		}
	}
	if !compared {
		detail := fmt.Sprintf("no two records of %s with the same key have outputs in %s", in.topic, out.topic)
		return &AssertionError{Detail: detail}
	}
	return checkOrderOfEqualInputs(in, out)
}

// checkOrderOfEqualInputs covers inputs such as "on, off, on", of whose last the first outputs say nothing. The inputs
// of a stream that have outputs must be a subsequence of those. A failure is not final, because what looks like an
// early output may be a repeated one.
func checkOrderOfEqualInputs(in, out *identified) *AssertionError {
	type match struct {
		id     string
		output Record
	}
	previous, seen := map[stream]match{}, map[string]int{}
	for _, id := range in.order {
		input, outputs := in.records[id][seen[id]], out.records[id]
		seen[id]++
		if input.Key == nil || len(outputs) < seen[id] {
			continue
		}
		s := stream{input.Partition, string(input.Key)}
		before, ok := previous[s]
		i := slices.IndexFunc(outputs, func(r Record) bool {
			return !ok || r.Partition == before.output.Partition && r.Offset > before.output.Offset
		})
		if i < 0 {
			records := []Record{input, before.output}
			return &AssertionError{
				Detail: fmt.Sprintf("for the key %s, %s has %s after %s (%s), but no output of it follows %s",
					quote(s.key), in.topic, quote(id), quote(before.id), places(records[:1]), places(records[1:])),
				records: records,
			}
		}
		previous[s] = match{id, outputs[i]}
	}
	return nil
}

// redeliveryTime is how long after a fault a group may take to read its uncommitted records again. It covers the usual
// session timeout and a rebalance.
const redeliveryTime = 120 * event.Second

// checkExactlyOnceAndCommits also waits for the groups that read the input. After a fault, the outputs can match for a
// whole session timeout before another member repeats one. The wait is bounded, because a group need not commit.
func checkExactlyOnceAndCommits(c *Cluster, a Assertion) (*AssertionError, error) {
	failure, err := onRecords(checkExactlyOnce)(c, a)
	if failure != nil || err != nil || !c.mayRedeliver() {
		return failure, err
	}
	readers := c.history.subscriptions(func(topic string) bool { return topic == a.names[0] })
	if len(readers) == 0 {
		return c.awaitRedelivery("no group shows how far " + a.names[0] + " has been processed"), nil
	}
	return checkCommitted(c, readers)
}

// checkNoDuplicatesAndCommits does the same for the groups of all other topics, any of which may be the input.
func checkNoDuplicatesAndCommits(c *Cluster, a Assertion) (*AssertionError, error) {
	failure, err := onRecords(checkNoDuplicates)(c, a)
	if failure != nil || err != nil || !c.mayRedeliver() {
		return failure, err
	}
	return checkCommitted(c, c.history.subscriptions(func(topic string) bool { return topic != a.names[0] }))
}

// checkCommitted fails while one of the groups may read records again.
func checkCommitted(c *Cluster, readers []subscription) (*AssertionError, error) {
	for _, r := range readers {
		if c.sim.Ledger().Image().TopicNamed(r.topic) == nil {
			continue
		}
		if records, err := c.records.ofTopic(c.sim.Ledger(), r.topic); err == nil && len(records) == 0 {
			continue
		}
		failure, err := checkCaughtUp(c, CaughtUp(r.group, r.topic))
		if err != nil {
			return nil, err
		}
		if failure != nil {
			return c.awaitRedelivery(failure.Detail), nil
		}
	}
	return nil, nil
}

func (c *Cluster) mayRedeliver() bool {
	return c.faults.lastEnd != 0 && c.sim.Now() < c.faults.lastEnd+redeliveryTime
}

// awaitRedelivery returns a failure that ends when mayRedeliver does.
func (c *Cluster) awaitRedelivery(reason string) *AssertionError {
	return &AssertionError{
		Detail: fmt.Sprintf("the records are right so far, but may still be repeated, because %s: wait until a "+
			"consumer group has committed the input, or for two minutes after the last fault", reason),
		expires: c.faults.lastEnd + redeliveryTime,
	}
}

func checkNoOpenTransactions(c *Cluster, _ Assertion) (*AssertionError, error) {
	l, found := c.sim.Ledger(), false
	for _, p := range l.Partitions() {
		var first *ledger.Batch
		walk(p, func(b, marker *ledger.Batch) {
			found = found || b.Header.Transactional()
			if b.Header.Transactional() && marker == nil {
				first = b
			}
		})
		if first == nil || l.Image().Topic(p.TP.Topic) == nil {
			continue
		}
		at := []Record{{
			Topic: p.Name, Partition: p.TP.Partition, Offset: first.Base, Client: c.records.batches[first].client,
		}}
		return &AssertionError{
			Detail:  fmt.Sprintf("producer %d has an open transaction in %s", first.Header.ProducerID(), places(at)),
			records: at,
		}, nil
	}
	if !found {
		return &AssertionError{Detail: "no transaction has written records or offsets"}, nil
	}
	return nil, nil
}

func checkCaughtUp(c *Cluster, a Assertion) (*AssertionError, error) {
	group := a.names[0]
	offsets, err := c.records.committedOffsets(c.sim.Ledger(), group)
	if err != nil {
		return nil, err
	}
	var behind []Record
	total := 0
	for _, topic := range a.names[1:] {
		records, err := c.records.ofTopic(c.sim.Ledger(), topic)
		if err != nil {
			return nil, err
		}
		total += len(records)
		behind = append(behind, slices.DeleteFunc(records, func(r Record) bool {
			return r.Offset < offsets[partition{r.Topic, r.Partition}]
		})...)
	}
	switch {
	case len(offsets) == 0:
		return &AssertionError{Detail: fmt.Sprintf("group %q has no committed offsets", group)}, nil
	case total == 0:
		return &AssertionError{Detail: "there are no records in " + strings.Join(a.names[1:], " or ")}, nil
	case len(behind) == 0:
		return nil, nil
	}
	return &AssertionError{
		Detail: fmt.Sprintf("group %q has not committed %d records, of which the first is in %s", group, len(behind),
			places(behind[:1])),
		records: behind[:1],
	}, nil
}

// quietTime is how long after the last change of a fault FaultsEnded holds.
const quietTime = 2 * event.Second

func checkFaultsEnded(c *Cluster, _ Assertion) (*AssertionError, error) {
	in, now := &c.faults, c.sim.Now()
	for _, j := range in.pending {
		if now < j.due && j.follows == nil {
			return &AssertionError{Detail: fmt.Sprintf("fault %q is not due yet", j.Fault)}, nil
		}
	}
	for _, j := range in.active {
		if j.until != event.Never || j.describe().lifetime == selfTimed {
			return &AssertionError{Detail: fmt.Sprintf("fault %q is in effect", j.Fault)}, nil
		}
	}
	if in.lastEnd != 0 && now < in.lastEnd+quietTime && !c.closed {
		return &AssertionError{Detail: "a fault fired or ended less than two seconds ago"}, nil
	}
	return nil, nil
}
