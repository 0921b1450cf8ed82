package check

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

// txnChecker checks transactions against read_committed reads. Its maps are never iterated.
type txnChecker struct {
	res     *Result
	notify  func(Violation) // may be nil
	logs    []*txnLog
	byName  map[string]*txnLog
	writes  map[history.Value]*txnWrite
	visible map[*history.Op]bool // transactions of which some effect was observed
}

// txnLog is what a history says about one partition.
type txnLog struct {
	name    string
	writes  []*txnWrite
	reads   []*history.Op
	valueAt map[int64]history.Value
}

// txnWrite is a write whose Offset is filled in from reads.
type txnWrite struct {
	history.TxnWrite
	txn *history.Op
}

func checkTransactions(ops []*history.Op, res *Result, notify func(Violation)) {
	c := &txnChecker{
		res: res, notify: notify,
		byName: map[string]*txnLog{}, writes: map[history.Value]*txnWrite{}, visible: map[*history.Op]bool{},
	}
	for _, op := range ops {
		for _, w := range op.Writes {
			l := c.log(w.Topic, w.Partition)
			c.writes[w.Value] = &txnWrite{w, op}
			l.writes = append(l.writes, c.writes[w.Value])
		}
		if op.Outcome == history.OK && op.Kind == history.ReadCommitted {
			l := c.log(op.Topic, op.Partition)
			l.reads = append(l.reads, op)
		} else if op.Outcome == history.OK && op.Kind == history.Transaction {
			res.Acked++
		}
	}
	res.Logs += len(c.logs)
	for _, l := range c.logs {
		for _, op := range l.reads {
			c.checkRead(l, op)
		}
	}
	c.checkConsumed(ops)
	for _, l := range c.logs {
		c.checkComplete(l)
	}
}

func (c *txnChecker) log(topic string, partition int32) *txnLog {
	name := fmt.Sprintf("%s-%d", topic, partition)
	if c.byName[name] == nil {
		c.byName[name] = &txnLog{name: name, valueAt: map[int64]history.Value{}}
		c.logs = append(c.logs, c.byName[name])
	}
	return c.byName[name]
}

func (c *txnChecker) violated(name property.Name, log string, op *history.Op, format string, args ...any) {
	c.add(Violation{Invariant: name, Log: log, Op: op, Text: fmt.Sprintf(format, args...)})
}

func (c *txnChecker) add(v Violation) {
	if c.notify != nil {
		c.notify(v)
	}
	if len(c.res.Violations) < maxViolations {
		c.res.Violations = append(c.res.Violations, v)
	}
}

func (c *txnChecker) committed(txn *history.Op) bool {
	return txn.Outcome == history.OK || c.visible[txn]
}

func txnName(op *history.Op) string {
	return fmt.Sprintf("transaction %d of client %d", op.N, op.Client)
}

// checkRead checks the records that a read returned.
func (c *txnChecker) checkRead(l *txnLog, op *history.Op) {
	c.res.Read += len(op.Records)
	next := op.Offset
	for _, r := range op.Records {
		other, taken := l.valueAt[r.Offset]
		switch w := c.writes[r.Value]; {
		case w == nil || w.Topic != op.Topic || w.Partition != op.Partition:
			c.violated(property.CommittedReads, l.name, op, "offset %d has %s, which no transaction wrote there",
				r.Offset, r.Value)
		case r.Offset < next:
			c.violated(property.CommittedReads, l.name, op, "read returned offset %d, expected at least %d",
				r.Offset, next)
		case r.Offset >= op.End:
			c.violated(property.CommittedReads, l.name, op, "read returned offset %d, expected less than its end %d",
				r.Offset, op.End)
		case w.txn.Outcome == history.Fail:
			c.violated(property.AbortedRead, l.name, op, "aborted read: offset %d has %s of %s", r.Offset, r.Value,
				txnName(w.txn))
		case op.Return != 0 && op.Return < w.txn.Commit:
			c.violated(property.AbortedRead, l.name, op, "offset %d was read while %s was still open", r.Offset,
				txnName(w.txn))
		case w.Offset >= 0 && w.Offset != r.Offset:
			c.violated(property.TransactionDuplicate, l.name, op, "duplicate: %s is at offsets %d and %d", r.Value,
				w.Offset, r.Offset)
		case taken && other != r.Value:
			c.violated(property.TransactionDuplicate, l.name, op, "offset %d has both %s and %s", r.Offset, other,
				r.Value)
		default:
			w.Offset, l.valueAt[r.Offset], c.visible[w.txn] = r.Offset, r.Value, true
		}
		next = r.Offset + 1
	}
}

// required returns, in offset order, the committed writes of l that compaction cannot have removed.
func (c *txnChecker) required(l *txnLog) []*txnWrite {
	latest := map[string]int64{}
	for _, w := range l.writes {
		if w.txn.Outcome != history.Fail && w.Offset < 0 {
			latest[w.Key] = math.MaxInt64
		} else if w.txn.Outcome != history.Fail {
			latest[w.Key] = max(latest[w.Key], w.Offset)
		}
	}
	list := slices.DeleteFunc(slices.Clone(l.writes), func(w *txnWrite) bool {
		return !c.committed(w.txn) || w.Key != "" && w.Offset < latest[w.Key]
	})
	slices.SortStableFunc(list, func(a, b *txnWrite) int { return cmp.Compare(a.Offset, b.Offset) })
	return list
}

// checkComplete checks that no read skips a committed write, and that the final reads reach the last one.
func (c *txnChecker) checkComplete(l *txnLog) {
	list := c.required(l)
	from := func(offset int64) int {
		i, _ := slices.BinarySearchFunc(list, offset, func(w *txnWrite, at int64) int {
			return cmp.Compare(w.Offset, at)
		})
		return i
	}
	finalStart, finalEnd := int64(math.MaxInt64), int64(-1)
	for _, op := range l.reads {
		for _, w := range list[from(op.Offset):from(max(op.Offset, op.End))] {
			i, found := slices.BinarySearchFunc(op.Records, w.Offset, func(r history.Record, at int64) int {
				return cmp.Compare(r.Offset, at)
			})
			if !found || op.Records[i].Value != w.Value {
				c.missing(l, w, op, fmt.Sprintf("a read of [%d, %d) by client %d", op.Offset, op.End, op.Client))
			}
		}
		if op.Final {
			finalStart, finalEnd = min(finalStart, op.Offset), max(finalEnd, op.End)
		}
	}
	for _, w := range list {
		if finalEnd >= 0 && w.Offset >= finalEnd || finalStart == 0 && w.Offset < 0 {
			c.missing(l, w, nil, fmt.Sprintf("the final read up to offset %d", finalEnd))
		}
	}
}

// missing reports that read lacks w. read is nil for the final reads as a whole.
func (c *txnChecker) missing(l *txnLog, w *txnWrite, read *history.Op, where string) {
	violation, anomaly := property.LostTransaction, "lost write"
	if c.visible[w.txn] {
		violation, anomaly = property.PartialTransaction, "partial transaction"
	}
	text := fmt.Sprintf("%s: %s lacks %s (offset %d) of %s", anomaly, where, w.Value, w.Offset, txnName(w.txn))
	c.add(Violation{Invariant: violation, Log: l.name, Op: w.txn, Other: read, Text: text})
}

// txnInput is a range that a transaction consumed.
type txnInput struct {
	history.Consumed
	txn *history.Op
}

func (c *txnChecker) checkConsumed(ops []*history.Op) {
	var names []string
	inputs := map[string][]txnInput{}
	for _, op := range ops {
		for _, x := range op.Consumed {
			name := fmt.Sprintf("%s-%d in group %s", x.Topic, x.Partition, x.Group)
			inputs[name] = append(inputs[name], txnInput{x, op})
			if len(inputs[name]) == 1 {
				names = append(names, name)
			}
		}
	}
	for _, name := range names {
		c.checkInputs(name, inputs[name])
	}
}

// checkInputs checks that the committed ranges of one group and partition form a chain. An empty range only observes
// the committed offset.
func (c *txnChecker) checkInputs(name string, list []txnInput) {
	slices.SortStableFunc(list, func(a, b txnInput) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(b.To, a.To))
	})
	endingAt := map[int64][]*history.Op{}
	for _, x := range list {
		if x.From < x.To && x.txn.Outcome != history.Fail {
			endingAt[x.To] = append(endingAt[x.To], x.txn)
		}
	}
	for _, x := range slices.Backward(list) {
		switch before := endingAt[x.From]; {
		case !c.committed(x.txn) || x.From == list[0].From:
		case len(before) == 0:
			c.violated(property.ExactlyOnce, name, x.txn, "%s starts at offset %d, which no transaction committed",
				txnName(x.txn), x.From)
		case len(before) == 1:
			c.visible[before[0]] = true
		}
	}
	var last txnInput
	for _, x := range list {
		if !c.committed(x.txn) || x.From == x.To && !x.txn.Final {
			continue
		}
		if last.txn != nil && x.From < last.To {
			c.violated(property.ExactlyOnce, name, x.txn, "%s starts at offset %d, but %s has consumed [%d, %d)",
				txnName(x.txn), x.From, txnName(last.txn), last.From, last.To)
		}
		last = x
	}
}
