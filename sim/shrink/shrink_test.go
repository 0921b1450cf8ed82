package shrink

import (
	"errors"
	"fmt"
	"testing"

	"github.com/highwater-log/highwater/linearizability/property"
	"github.com/highwater-log/highwater/sim/fault"
)

func plan(ops, faults int) *fault.Plan {
	p := &fault.Plan{Header: fault.Header{Format: fault.Format, Turn: 8, Store: fault.Store{InFlight: 4}}}
	for i := range ops {
		p.Ops = append(p.Ops, fault.Op{Variant: uint32(i), Do: "produce", Records: 9, Bytes: 100, Pause: 5})
	}
	for i := range faults {
		p.Faults = append(p.Faults, fault.Fault{ID: i, Family: fault.Crash, Do: fault.DoPowerLoss})
	}
	return p
}

// failsOn returns a Run that, given fault id, violates lost-record if the plan has both operations and
// durable-before-ack if it has one.
func failsOn(op1, op2, id int) Run {
	return func(p *fault.Plan) fault.Verdict {
		have := 0
		for _, op := range p.Ops {
			if int(op.Variant) == op1 || int(op.Variant) == op2 {
				have++
			}
		}
		crash := false
		for _, f := range p.Faults {
			crash = crash || f.ID == id
		}
		switch {
		case have == 2 && crash:
			return fault.Verdict{Verdict: "FAIL", Checker: property.LostRecord, Text: fmt.Sprintf("value %d is lost",
				len(p.Ops))}
		case have == 1 && crash:
			return fault.Verdict{Verdict: "FAIL", Checker: property.DurableBeforeAck, Text: "another bug"}
		}
		return fault.Verdict{Verdict: "ok"}
	}
}

func TestShrink_FindsMinimalPlan(t *testing.T) {
	got, stats, err := Shrink(plan(200, 30), Config{Run: failsOn(17, 133, 21)})
	if err != nil {
		t.Fatal(err)
	}
	if len(got.Ops) != 2 || got.Ops[0].Variant != 17 || got.Ops[1].Variant != 133 || len(got.Faults) != 1 ||
		got.Faults[0].ID != 21 {
		t.Fatalf("got %d ops %d faults: %+v %+v", len(got.Ops), len(got.Faults), got.Ops, got.Faults)
	}
	if got.Ops[0].Records != 1 || got.Ops[0].Bytes != 1 || got.Ops[0].Pause != 0 || got.Header.Turn != 1 ||
		got.Header.Store.InFlight != 1 {
		t.Errorf("plan was not simplified: operation %+v, header %+v", got.Ops[0], got.Header)
	}
	if got.Verdict == nil || got.Verdict.Checker != property.LostRecord {
		t.Errorf("got verdict %+v, want lost-record", got.Verdict)
	}
	if stats.Runs > 400 {
		t.Errorf("got %d runs, want at most 400", stats.Runs)
	}
}

func TestShrink_RejectsPassingOrUnstablePlan(t *testing.T) {
	if _, _, err := Shrink(plan(3, 1), Config{Run: func(*fault.Plan) fault.Verdict {
		return fault.Verdict{Verdict: "ok"}
	}}); !errors.Is(err, ErrPasses) {
		t.Errorf("got %v, want ErrPasses", err)
	}
	for checker, want := range map[property.Name]error{
		property.LostRecord: ErrUnstable, property.CPULimit: ErrLimit, property.MemoryLimit: ErrLimit,
	} {
		n := 0
		unstable := func(*fault.Plan) fault.Verdict {
			n++
			return fault.Verdict{Verdict: "FAIL", Checker: checker, Digest: fmt.Sprint(n)}
		}
		if _, _, err := Shrink(plan(3, 1), Config{Run: unstable}); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", checker, err, want)
		}
	}
}

func TestShrink_StopsEarly(t *testing.T) {
	left := 20
	got, stats, err := Shrink(plan(500, 5), Config{
		Run: failsOn(1, 2, 3), Continue: func() bool { left--; return left > 0 },
	})
	if err != nil || len(got.Ops) >= 500 || len(got.Ops) < 2 || !stats.Unfinished {
		t.Fatalf("got %d ops, %+v and error %v, want a partly shrunk plan", len(got.Ops), stats, err)
	}
}
