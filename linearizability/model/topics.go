package model

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/highwater-log/highwater/linearizability/history"
)

// TopicResult is the result of checking one topic name.
type TopicResult struct {
	Topic   string
	Ops     int // operations with a known outcome
	Verdict Verdict
}

// tooFewBrokers is Kafka's INVALID_REPLICATION_FACTOR. Such a failure has no effect and does not reveal whether the
// topic exists.
const tooFewBrokers = 38

// CheckTopics checks that topic creations and deletions are linearizable across brokers, treating each name as a
// register. exists reports whether a topic exists at the end of the run. timeout applies per name; 0 means 2 s.
func CheckTopics(ops []*history.Op, exists func(topic string) bool, timeout time.Duration) []TopicResult {
	var names []string
	byName := make(map[string][]*history.Op)
	for _, op := range ops {
		if op.Kind != history.CreateTopic && op.Kind != history.DeleteTopic {
			continue
		}
		if byName[op.Topic] == nil {
			names = append(names, op.Topic)
		}
		byName[op.Topic] = append(byName[op.Topic], op)
	}
	var out []TopicResult
	for _, name := range names {
		list := topicOps(byName[name], exists(name))
		result := porcupine.CheckOperationsTimeout(topicModel, list, cmp.Or(timeout, 2*time.Second))
		out = append(out, TopicResult{Topic: name, Ops: len(list) - 1, Verdict: verdictOf(result)})
	}
	return out
}

// topicOp is an operation with a known outcome, and whether the topic existed before and after it. creates and
// deletes count the operations with unknown outcome that may have taken effect before it returned.
type topicOp struct {
	before, after    bool
	creates, deletes int
}

// topicOps converts the operations on one name, and appends a final read that observes exists.
func topicOps(ops []*history.Op, exists bool) (list []porcupine.Operation) {
	add := func(call, ret uint64, found, left bool) {
		in := topicOp{before: found, after: left}
		for _, other := range ops {
			switch {
			case other.Outcome != history.Unknown || other.Invoke >= ret:
			case other.Kind == history.CreateTopic:
				in.creates++
			default:
				in.deletes++
			}
		}
		list = append(list, porcupine.Operation{ClientId: len(list), Call: int64(call), Return: int64(ret), Input: in})
	}
	for _, op := range ops {
		if creates := op.Kind == history.CreateTopic; op.Outcome != history.Unknown && op.Code != tooFewBrokers {
			add(op.Invoke, op.Return, creates == (op.Outcome == history.Fail), creates)
		}
	}
	add(math.MaxInt64-1, math.MaxInt64, exists, exists)
	return list
}

// topicState is whether the topic exists, and how many operations with unknown outcome were needed to explain the
// history so far.
type topicState struct {
	exists           bool
	creates, deletes int
}

// topicModel is the sequential specification of a topic name.
var topicModel = porcupine.Model{
	Init: func() any { return topicState{} },
	Step: func(s, in, _ any) (bool, any) {
		st, op := s.(topicState), in.(topicOp)
		if st.exists != op.before {
			if op.before {
				st.creates++
			} else {
				st.deletes++
			}
		}
		st.exists = op.after
		return st.creates <= op.creates && st.deletes <= op.deletes, st
	},
	DescribeOperation: func(in, _ any) string {
		op := in.(topicOp)
		return fmt.Sprintf("exists: %t -> %t", op.before, op.after)
	},
}
