package model

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/anishathalye/porcupine"
)

// RegisterOp is a read or write of a register whose initial value is -1.
type RegisterOp struct {
	Write          bool
	Value          int64
	Invoke, Return uint64 // Return is 0 for a write with an unknown outcome
	Expires        uint64 // if not 0, a read that returns later may find the written value replaced by -1
}

type registerState struct {
	value   int64
	expires uint64
}

// RegisterLinearizable reports whether ops are linearizable.
func RegisterLinearizable(ops []RegisterOp) bool { return searchRegister(withoutNeedlessWrites(ops)) }

// withoutNeedlessWrites omits the writes with an unknown outcome that can be ordered last, because each of them would
// double the search. A write that no read returned can only explain a read of -1, by expiring. Each such read needs at
// most one, and an earlier write serves it as well as a later one.
func withoutNeedlessWrites(ops []RegisterOp) []RegisterOp {
	read := map[int64]bool{}
	var kept, unread, emptyReads []RegisterOp
	for _, op := range ops {
		read[op.Value] = read[op.Value] || !op.Write
		if !op.Write && op.Value == -1 {
			emptyReads = append(emptyReads, op)
		}
	}
	for _, op := range ops {
		if op.Return != 0 || read[op.Value] {
			kept = append(kept, op)
		} else if op.Expires != 0 {
			unread = append(unread, op)
		}
	}
	sort.SliceStable(unread, func(i, j int) bool { return unread[i].Invoke < unread[j].Invoke })
	candidates := make([]int, len(emptyReads)) // by read: the writes kept for it, which the other reads may use up
	for _, w := range unread {
		needed := false
		for i, r := range emptyReads {
			if w.Invoke <= r.Return && w.Expires <= r.Return && candidates[i] < len(emptyReads) {
				candidates[i]++
				needed = true
			}
		}
		if needed {
			kept = append(kept, w)
		}
	}
	return kept
}

func searchRegister(ops []RegisterOp) bool { return searchRegisterWithin(ops, 0) == Legal }

// searchRegisterWithin searches for at most timeout, or without a limit if that is 0.
func searchRegisterWithin(ops []RegisterOp, timeout time.Duration) Verdict {
	var calls []porcupine.Operation
	for _, op := range ops {
		op.Return = cmp.Or(op.Return, math.MaxInt64)
		calls = append(calls, porcupine.Operation{Input: op, Call: int64(op.Invoke), Return: int64(op.Return)})
	}
	return verdictOf(porcupine.CheckOperationsTimeout(porcupine.Model{
		Init: func() any { return registerState{value: -1} },
		Step: func(state, input, _ any) (bool, any) {
			switch s, op := state.(registerState), input.(RegisterOp); {
			case op.Write:
				return true, registerState{op.Value, op.Expires}
			case op.Value == -1 && s.expires != 0 && op.Return >= s.expires:
				return true, registerState{value: -1}
			default:
				return op.Value == s.value, s
			}
		},
	}, calls, timeout))
}

// ExplainRegister describes the first read of ops that is not linearizable, and the last write that had returned when
// it began. It calls the values offsets.
func ExplainRegister(ops []RegisterOp) string {
	reads := slices.DeleteFunc(slices.Clone(ops), func(op RegisterOp) bool { return op.Write })
	writes := slices.DeleteFunc(slices.Clone(ops), func(op RegisterOp) bool { return !op.Write })
	sort.SliceStable(reads, func(i, j int) bool { return reads[i].Return < reads[j].Return })
	first := sort.Search(len(reads), func(i int) bool {
		return !RegisterLinearizable(slices.Concat(writes, reads[:i+1]))
	})
	if first == len(reads) {
		return "every read can be explained"
	}
	read, last := reads[first], RegisterOp{}
	for _, w := range writes {
		if last.Return < w.Return && w.Return < read.Invoke {
			last = w
		}
	}
	text := fmt.Sprintf("a read returned offset %d (events %d-%d)", read.Value, read.Invoke, read.Return)
	if last.Write {
		text += fmt.Sprintf(" after a write of offset %d (events %d-%d)", last.Value, last.Invoke, last.Return)
	}
	return text + ", which no order of the writes and earlier reads explains"
}
