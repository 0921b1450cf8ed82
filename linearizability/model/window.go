package model

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/highwater-log/highwater/linearizability/history"
)

// Verdict is the outcome of a search.
type Verdict string

// Verdicts.
const (
	Legal   Verdict = "legal"
	Illegal Verdict = "illegal"
	Unknown Verdict = "unknown" // the search timed out
)

// Window is the result of checking offsets [From, To) of one log.
type Window struct {
	Topic     string  `json:"topic"`
	TopicID   string  `json:"topic_id"`
	Partition int32   `json:"partition"`
	From      int64   `json:"from"`
	To        int64   `json:"to"`
	Ops       int     `json:"ops"`
	Verdict   Verdict `json:"verdict"`

	start    state
	searched []porcupine.Operation // nil if no search was needed
}

// Search returns the model and a copy of the operations that were searched. There are no operations if the window is
// illegal because an append was acknowledged beyond the end of the final log.
func (w *Window) Search() (porcupine.Model, []porcupine.Operation) {
	return logModel(w.start), slices.Clone(w.searched)
}

// Options bound a search.
type Options struct {
	MaxOps  int           // maximum operations per window; 200 if 0
	Windows int           // maximum windows per log, evenly spaced; 1 if 0
	Timeout time.Duration // per window; 2 s if 0
	// LeaderChanged omits all reads except the final ones, because a deposed leader may return stale offsets.
	LeaderChanged bool
}

// Check searches windows of every log that has final reads in ops.
func Check(ops []*history.Op, opt Options) []Window {
	opt.MaxOps, opt.Windows = cmp.Or(opt.MaxOps, 200), cmp.Or(opt.Windows, 1)
	opt.Timeout = cmp.Or(opt.Timeout, 2*time.Second)
	var out []Window
	if opt.LeaderChanged {
		ops = slices.DeleteFunc(slices.Clone(ops), func(op *history.Op) bool {
			return op.Kind != history.Produce && !op.Final
		})
	}
	for _, l := range resolve(ops) {
		out = append(out, l.windows(opt)...)
	}
	return out
}

// resolved is a log whose operations all have known effects.
type resolved struct {
	topic, id     string
	partition     int32
	start         int64                 // start offset of the final log
	firstComplete int64                 // end of the append that straddles start, if any
	values        []history.Value       // the final log
	ops           []porcupine.Operation // appends by offset, then reads
	appends       int
	over          int64 // a time after all operations
}

type logKey struct {
	topic, id string
	partition int32
}

// resolve determines the effect of every operation from the final log. It omits logs without final reads, and
// operations below the log start offset, whose records may have been trimmed before they were read.
func resolve(ops []*history.Op) []*resolved {
	var logs []*resolved
	index := make(map[logKey]*resolved)
	end := uint64(1)
	for _, op := range ops {
		end = max(end, op.Invoke, op.Return)
		if op.Kind != history.Fetch || !op.Final {
			continue
		}
		k := logKey{op.Topic, op.TopicID, op.Partition}
		l := index[k]
		if l == nil {
			l = &resolved{topic: op.Topic, id: op.TopicID, partition: op.Partition}
			index[k] = l
			logs = append(logs, l)
		}
		if op.Outcome == history.OK && (len(l.values) == 0 || op.LogStart > l.end()) {
			l.start, l.values = op.LogStart, nil
		}
		for _, r := range op.Records {
			if next := l.start + int64(len(l.values)); len(l.values) == 0 || r.Offset > next {
				l.start, l.values = r.Offset, nil // the log start advanced since the previous read
			} else if r.Offset < next {
				continue
			}
			l.values = append(l.values, r.Value)
		}
	}
	where := make(map[logKey]map[history.Value]int64)
	for k, l := range index {
		where[k] = make(map[history.Value]int64, len(l.values))
		for i, v := range l.values {
			where[k][v] = l.start + int64(i)
		}
	}
	for _, op := range ops {
		k := logKey{op.Topic, op.TopicID, op.Partition}
		if l := index[k]; l != nil {
			l.add(op, where[k], int64(end)+1)
		}
	}
	for _, l := range logs {
		l.over = int64(end) + 2
		slices.SortStableFunc(l.ops, func(a, b porcupine.Operation) int {
			return cmp.Or(cmp.Compare(kindOf(a), kindOf(b)),
				cmp.Compare(a.Output.(output).offset, b.Output.(output).offset))
		})
	}
	return logs
}

func kindOf(op porcupine.Operation) int {
	if len(op.Input.(input).values) > 0 {
		return 0
	}
	return 1
}

// add converts op for porcupine, unless it has no effect and imposes no constraint.
func (l *resolved) add(op *history.Op, where map[history.Value]int64, end int64) {
	o := porcupine.Operation{ClientId: op.Client, Call: int64(op.Invoke), Return: int64(op.Return)}
	switch {
	case op.Kind == history.Produce && len(op.Values) > 0:
		offset, present := findBaseOffset(op.Values, where)
		if !present && !op.Acked() {
			return
		}
		if op.Acked() {
			offset = op.Offset
		}
		if !op.Acked() || op.Acks == 1 { // only acks=all guarantees visibility on return
			o.Return = end
		}
		if offset < l.start {
			l.firstComplete = max(l.firstComplete, offset+int64(len(op.Values)))
			return
		}
		o.Input, o.Output = input{op.Values}, output{offset: offset}
		l.appends++
	case op.Kind == history.ListOffsets && op.Outcome == history.OK && op.Timestamp == -1 && op.Code == 0:
		o.Input, o.Output = input{}, output{offset: op.Offset}
	case op.Kind == history.Fetch && op.Outcome == history.OK && op.Code == 0 && !op.Final:
		o.Input, o.Output = input{}, output{offset: op.HighWatermark, atMost: op.NewLeader}
	default:
		return
	}
	l.ops = append(l.ops, o)
}

// findBaseOffset locates an append from its first value that is still in the log. Earlier values may have been
// trimmed.
func findBaseOffset(values []history.Value, where map[history.Value]int64) (offset int64, present bool) {
	for i, v := range values {
		if at, ok := where[v]; ok {
			return at - int64(i), true
		}
	}
	return 0, false
}

// windows checks up to opt.Windows evenly spaced windows.
func (l *resolved) windows(opt Options) []Window {
	var out []Window
	for w := range opt.Windows {
		first := w * l.appends / opt.Windows
		if w > 0 && first == (w-1)*l.appends/opt.Windows {
			continue
		}
		out = append(out, l.window(first, opt))
	}
	return out
}

// window checks up to opt.MaxOps operations, starting at the append with index first.
func (l *resolved) window(first int, opt Options) Window {
	w := Window{
		Topic: l.topic, TopicID: l.id, Partition: l.partition, From: max(l.start, l.firstComplete), To: math.MaxInt64,
		Verdict: Legal,
	}
	appends := l.ops[:l.appends]
	if first < len(appends) {
		w.From = appends[first].Output.(output).offset
	}
	ops := slices.Clone(appends[first:min(first+opt.MaxOps/2, len(appends))])
	if rest := first + len(ops); rest < len(appends) {
		w.To = appends[rest].Output.(output).offset
	} else {
		w.To = l.end()
	}
	appended := w.From
	for _, op := range ops {
		appended = max(appended, op.Output.(output).offset+int64(len(op.Input.(input).values)))
	}
	for _, op := range l.ops[l.appends:] {
		if tail := op.Output.(output).offset; tail >= w.From && tail <= w.To && len(ops) < opt.MaxOps {
			ops = append(ops, op)
		}
	}
	w.Ops = len(ops)
	if w.From > l.end() {
		w.Verdict = Illegal // an acknowledged append beyond the end of the final log
		w.To = appended
		if w.From == w.To { // That append begins below the log start offset.
			w.From = l.end()
		}
		return w
	}
	w.start = state{tail: l.start}.append(l.values[:w.From-l.start])
	if w.To <= l.end() { // the final read must find the values in the order of the appends
		read := w.start.append(l.values[w.From-l.start : w.To-l.start])
		ops = append(ops, porcupine.Operation{
			Input: input{}, Output: output{offset: read.tail, chain: read.chain, chained: true},
			Call: l.over, Return: l.over + 1,
		})
	}
	w.To = max(w.To, appended) // The window includes the appends that the final log lacks.
	// Each operation gets its own client ID, because a client's pipelined calls overlap.
	for i := range ops {
		ops[i].ClientId = i
	}
	w.searched = ops
	w.Verdict = verdictOf(porcupine.CheckOperationsTimeout(logModel(w.start), ops, opt.Timeout))
	return w
}

func verdictOf(result porcupine.CheckResult) Verdict {
	switch result {
	case porcupine.Illegal:
		return Illegal
	case porcupine.Unknown:
		return Unknown
	}
	return Legal
}

// end returns the end offset of the final log.
func (l *resolved) end() int64 { return l.start + int64(len(l.values)) }
