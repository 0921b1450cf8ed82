package check_test

import (
	"reflect"
	"testing"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/sim/cluster"
	"github.com/highwater-log/highwater/sim/fault"
	"github.com/highwater-log/highwater/sim/scenario"
	"github.com/highwater-log/highwater/sim/world"
)

type stepCounter struct {
	cluster.NopObserver
	steps int
}

func (c *stepCounter) Stepped(*event.Event, []event.Effect) { c.steps++ }

// briefOperator reports one command.
type briefOperator struct{ scenario.Base }

func (briefOperator) StartFinalClients(r *scenario.Run) { r.NoteCommand("a command begins") }

// Reflection makes the test cover hooks that are added later.
func TestRun_CallsEveryHookOfTheCaller(t *testing.T) {
	var hooks cluster.Hooks
	calls := map[string]int{}
	for field, v := range reflect.ValueOf(&hooks).Elem().Fields() {
		if v.Kind() == reflect.Func {
			calls[field.Name] = 0
			v.Set(reflect.MakeFunc(field.Type, func([]reflect.Value) []reflect.Value {
				calls[field.Name]++
				return nil
			}))
		}
	}
	observer := &stepCounter{}
	hooks.Observer = observer
	p := fault.Cluster(3)
	fault.DrawTiering(&p.Header)                              // for OnObject
	p.Ops = []fault.Op{{Do: "produce", Acks: -1, Records: 1}} // for OnAppend
	p.AddFaults(fault.Fault{Do: fault.DoKill, On: fault.Trigger{Point: fault.AtEvent, Nth: 5}})
	p.Header.Budgets = &fault.Budgets{Free: 1 << 10, Receive: 1 << 20, Requests: 1 << 20, Responses: 1 << 20}
	r := world.Run(p, world.Options{Hooks: hooks, Scenarios: []scenario.Scenario{briefOperator{}}})
	if r.Verdict != world.VerdictOK {
		t.Fatal(r.Text)
	}
	calls["Observer"] = observer.steps
	for name, n := range calls {
		if n == 0 {
			t.Errorf("%s was never called", name)
		}
	}
}
