package torture

import (
	"fmt"

	"github.com/highwater-log/highwater/linearizability/check"
	"github.com/highwater-log/highwater/linearizability/history"
	"github.com/highwater-log/highwater/linearizability/model"
)

// Verdict is the result of checking a history.
type Verdict struct {
	Acked      int // records
	Lost       int // missing from the acknowledged offset in the final log
	Duplicated int // present more than once
	Violations []check.Violation
	Windows    []model.Window
}

// CheckHistory runs the checks of "highwater check --moved". It also requires that no log start offset advances,
// because the workload deletes nothing.
func CheckHistory(ops []*history.Op) *Verdict {
	all := func(string, int32) bool { return true }
	direct := check.Check(ops, check.Options{
		LeaderChanged: all, HasRetention: func(string, int32) bool { return false },
	})
	v := &Verdict{
		Violations: direct.Violations, Windows: model.Check(ops, model.Options{Windows: 4, LeaderChanged: true}),
	}
	v.count(ops)
	return v
}

// count compares the acknowledged records with the final reads.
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
			times[r.Value]++
			if times[r.Value] == 2 {
				v.Duplicated++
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

// Err describes the first violation, or returns nil.
func (v *Verdict) Err() error {
	if len(v.Violations) > 0 {
		return fmt.Errorf("%d violations, the first one: %s", len(v.Violations), v.Violations[0])
	}
	for _, w := range v.Windows {
		if w.Verdict == model.Illegal {
			return fmt.Errorf("%d operations on [%d, %d) of partition %d are not linearizable",
				w.Ops, w.From, w.To, w.Partition)
		}
	}
	if v.Lost+v.Duplicated > 0 {
		return fmt.Errorf("%d records lost, %d duplicated", v.Lost, v.Duplicated)
	}
	return nil
}
