package torture

import (
	"fmt"

	"github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/model"
)

// Verdict is what a history says of the brokers.
type Verdict struct {
	Acked   int // records
	Lost    int // acknowledged, and not there at the end, or not there
	Doubled int // there more than once
	Broken  []check.Violation
	Windows []model.Window
}

// Judge holds a history to all laws, as highwater check --moved does, and to one more: nobody deleted anything, so no log may begin later.
func Judge(ops []*history.Op) *Verdict {
	all := func(string, int32) bool { return true }
	direct := check.Check(ops, check.Options{Moved: all, Forgets: func(string, int32) bool { return false }})
	v := &Verdict{Broken: direct.Violations, Windows: model.Check(ops, model.Options{Windows: 4, Moved: true})}
	v.count(ops)
	return v
}

// count counts records of what was read at the end.
func (v *Verdict) count(ops []*history.Op) {
	type place struct {
		partition int32
		offset    int64
	}
	there, times := map[place]history.Value{}, map[history.Value]int{}
	for _, op := range ops {
		if !op.Final {
			continue
		}
		for _, r := range op.Records {
			there[place{op.Partition, r.Offset}] = r.Value
			if times[r.Value]++; times[r.Value] == 2 {
				v.Doubled++
			}
		}
	}
	for _, op := range ops {
		if !op.Acked() {
			continue
		}
		for i, value := range op.Values {
			v.Acked++
			if there[place{op.Partition, op.Offset + int64(i)}] != value {
				v.Lost++
			}
		}
	}
}

// Err is the first thing that is wrong, and how many there are.
func (v *Verdict) Err() error {
	if len(v.Broken) > 0 {
		return fmt.Errorf("%d violations, the first one: %s", len(v.Broken), v.Broken[0])
	}
	for _, w := range v.Windows {
		if w.Verdict == model.Illegal {
			return fmt.Errorf("no order of %d operations on [%d, %d) of partition %d explains what was seen", w.Ops, w.From, w.To, w.Partition)
		}
	}
	if v.Lost+v.Doubled > 0 {
		return fmt.Errorf("%d records are lost, %d are there more than once", v.Lost, v.Doubled)
	}
	return nil
}
