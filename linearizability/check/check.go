package check

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/property"
)

// Violation describes a violated property. Invariant is its name. Op is the operation that exposes it, or nil if no
// single operation does.
type Violation struct {
	Invariant property.Name `json:"invariant"`
	Log       string        `json:"log"` // topic and partition
	Op        *history.Op   `json:"op,omitempty"`
	Other     *history.Op   `json:"other,omitempty"` // the operation that Op contradicts, if any
	Text      string        `json:"text"`
}

// String renders v in one line.
func (v Violation) String() string { return string(v.Invariant) + " " + v.Detail() }

// Detail describes v and its operations, without the name of the property.
func (v Violation) Detail() string {
	switch {
	case v.Op == nil:
		return fmt.Sprintf("%s: %s", v.Log, v.Text)
	case v.Other == nil || v.Other == v.Op:
		return fmt.Sprintf("%s: %s; in %s", v.Log, v.Text, v.Op)
	}
	return fmt.Sprintf("%s: %s; %s conflicts with %s", v.Log, v.Text, v.Op, v.Other)
}

// Options relaxes the checks for behaviour that is expected in a run.
type Options struct {
	// ReportedLoss returns whether the broker reported a partition as damaged, and from which offset. Records from
	// there on may be missing, which relaxes the properties lost-record and no-gaps, and what append-order and
	// committed-reads say about the high watermark. Nil means that no loss was reported.
	ReportedLoss func(topicID string, partition int32) (from int64, lossReported bool)
	// HasRetention reports whether retention may advance a partition's log start offset without a DeleteRecords
	// request. Nil means true for all partitions.
	HasRetention func(topicID string, partition int32) bool
	// LeaderChanged reports whether a partition had more than one leader. A deposed leader may return a stale high
	// watermark or log start offset, so the properties append-order, committed-reads and log-start are relaxed, except
	// for final reads. A new leader may return an old high watermark even in those, so only a final ListOffsets must
	// show the current end. Nil means false for all partitions.
	LeaderChanged func(topicID string, partition int32) bool
	// OnTxnViolation, if not nil, is called for every violation by transactions, including those beyond the limit of a
	// Result.
	OnTxnViolation func(Violation)
}

// Result is the outcome of checking a history.
type Result struct {
	Violations []Violation
	Logs       int // partitions checked
	Acked      int // acknowledged appends and commits
	Read       int // records that reads returned
}

// maxViolations limits the size of a Result, because one bug can cause many violations.
const maxViolations = 50

// Check checks a history. ops may be in any order.
func Check(ops []*history.Op, opt Options) Result {
	var res Result
	for _, group := range byLog(ops) {
		l := newPartition(group)
		l.leaderChanged = opt.LeaderChanged != nil && opt.LeaderChanged(group[0].TopicID, group[0].Partition)
		res.Logs++
		l.checkBindings()
		l.checkValues()
		intactEnd, lossReported := int64(math.MaxInt64), false // the log must be intact below intactEnd
		if opt.ReportedLoss != nil {
			if from, is := opt.ReportedLoss(group[0].TopicID, group[0].Partition); is {
				intactEnd, lossReported = from, true
			}
		}
		l.checkOrder(intactEnd)
		l.checkReads()
		hasRetention := opt.HasRetention == nil || opt.HasRetention(group[0].TopicID, group[0].Partition)
		l.checkStart(lossReported, hasRetention)
		l.checkFinal(intactEnd)
		res.Acked += l.acked
		res.Read += l.read
		res.Violations = append(res.Violations, l.violations...)
	}
	checkTransactions(ops, &res, opt.OnTxnViolation)
	res.Violations = res.Violations[:min(len(res.Violations), maxViolations)]
	return res
}

// partition is the checker's state for one partition.
type partition struct {
	name          string
	ops           []*history.Op           // sorted by Invoke
	valueAt       map[int64]history.Value // from acknowledgements and reads
	offsetOf      map[history.Value]int64 // inverse of valueAt
	writer        map[history.Value]*history.Op
	leaderChanged bool // see Options
	acked         int
	read          int
	violations    []Violation
}

func newPartition(ops []*history.Op) *partition {
	slices.SortStableFunc(ops, func(a, b *history.Op) int { return cmp.Compare(a.Invoke, b.Invoke) })
	return &partition{
		name:     fmt.Sprintf("%s-%d", ops[0].Topic, ops[0].Partition),
		ops:      ops,
		valueAt:  make(map[int64]history.Value),
		offsetOf: make(map[history.Value]int64),
		writer:   make(map[history.Value]*history.Op),
	}
}

func (l *partition) violated(name property.Name, op *history.Op, format string, args ...any) {
	l.conflict(name, op, nil, format, args...)
}

// conflict reports that op contradicts other.
func (l *partition) conflict(name property.Name, op, other *history.Op, format string, args ...any) {
	if len(l.violations) < maxViolations {
		l.violations = append(l.violations, Violation{
			Invariant: name, Log: l.name, Op: op, Other: other, Text: fmt.Sprintf(format, args...),
		})
	}
}

// byLog groups operations by partition, in a stable order. It omits topic-level operations.
func byLog(ops []*history.Op) [][]*history.Op {
	type key struct {
		topic, id string
		partition int32
	}
	index := make(map[key]int)
	var groups [][]*history.Op
	for _, op := range ops {
		if op.Kind != history.Produce && op.Kind != history.Fetch && op.Kind != history.ListOffsets &&
			op.Kind != history.DeleteRecords {
			continue
		}
		k := key{op.Topic, op.TopicID, op.Partition}
		i, ok := index[k]
		if !ok {
			i = len(groups)
			index[k] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], op)
	}
	return groups
}
